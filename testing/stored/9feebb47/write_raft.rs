//! Wrote the files of this directory into the current one. Each has the checkpoints of the nodes 1 to 3, as one `Vec` of
//! lists of records in postcard.
//!
//! - `raft-version-pledged.records`: a new cluster that is upgraded, and has no entry yet.
//! - `raft-version-recorded.records`: a cluster whose node 3 was upgraded after the first write.

use std::{error::Error, fs, time::Duration};

use quorate_raft::{Builder, Command, Durable, Lab, NodeId, RaftNode};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn start(lab: &mut Lab<RaftNode>, id: NodeId, is_upgraded: bool) -> Result<(), Box<dyn Error>> {
    lab.start(id, Builder::new(id, NODES.map(|id| (id, "initial")))?)?;
    if is_upgraded {
        lab.node_mut(id).ok_or("a node is down")?.keep_cluster_version();
    }
    Ok(())
}

fn save(lab: &Lab<RaftNode>, path: &str) -> Result<(), Box<dyn Error>> {
    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("a node is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write(path, postcard::to_vec(&checkpoints)?)?;
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut lab = Lab::new();
    for id in NODES {
        start(&mut lab, id, true)?;
    }
    lab.submit(NODES[0], Command::NewCluster);
    lab.run(Duration::from_millis(250));
    save(&lab, "raft-version-pledged.records")?;

    let mut lab = Lab::new();
    for id in NODES {
        start(&mut lab, id, id != NODES[2])?;
    }
    lab.submit(NODES[0], Command::NewCluster);
    lab.submit(NODES[0], Command::Propose("first".into()));
    lab.run(Duration::from_secs(3));
    start(&mut lab, NODES[2], true)?;
    lab.run(Duration::from_secs(3));
    save(&lab, "raft-version-recorded.records")
}
