//! Wrote `raft-leases.records` into the current directory. It has the checkpoints of the nodes 1 to 3, as one `Vec` of
//! lists of records in postcard. Both followers have promised two seconds.

use std::{error::Error, fs, time::Duration};

use quorate_raft::node::{Builder, Command, Durable, Lab, NodeId, RaftNode};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Result<(), Box<dyn Error>> {
    let mut lab: Lab<RaftNode> = Lab::new();
    for id in NODES {
        let builder = Builder::new(id, NODES.map(|id| (id, "initial")))?;
        lab.start(id, builder.election_timeout(Duration::from_secs(2)).lease_reads(true))?;
    }
    lab.submit(NODES[0], Command::NewCluster);
    lab.submit(NODES[0], Command::Propose("first".into()));
    lab.run(Duration::from_secs(10));

    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("a node is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write("raft-leases.records", postcard::to_vec(&checkpoints)?)?;
    Ok(())
}
