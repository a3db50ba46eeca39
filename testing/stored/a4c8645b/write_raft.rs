//! Wrote the three files beside it into the current directory. Each has the checkpoints of the nodes 1 to 3, as one
//! `Vec` of lists of records in postcard.

use std::{error::Error, fs, time::Duration};

use quorate_raft::node::{Builder, Change, Command, Durable, Image, Lab, NodeId, RaftNode};

type Outcome = Result<(), Box<dyn Error>>;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Outcome {
    write_first_start()?;
    write_replacement("raft.records", &Image::default())?;
    write_replacement("raft-upgraded.records", &Image { incarnation: 1, ..Image::default() })
}

/// Node 1 has pledged, node 2 has only been asked for a new cluster, and node 3 has only drawn its id.
fn write_first_start() -> Outcome {
    let mut lab = Lab::new();
    lab.lose(|_, to, _| to != NODES[0]);
    for id in NODES {
        start(&mut lab, id, &Image::default())?;
    }
    for id in &NODES[..2] {
        run(&mut lab, *id, Command::NewCluster);
    }
    write("raft-first-start.records", &lab)
}

/// Node 3 has been replaced, and the learner 4 has never responded. Node 1 has that membership in a snapshot.
fn write_replacement(file: &str, first_disk: &Image) -> Outcome {
    let mut lab = Lab::new();
    for id in NODES {
        start(&mut lab, id, first_disk)?;
    }
    run(&mut lab, NODES[0], Command::NewCluster);
    run(&mut lab, NODES[0], Command::Propose("first".into()));

    start(&mut lab, NODES[2], &Image::default())?;
    for change in [
        Change::Remove { id: NODES[2] },
        Change::AddVoter { id: NODES[2], address: "three".into() },
        Change::AddLearner { id: NodeId(4), address: "four".into() },
    ] {
        lab.run(Duration::from_secs(2));
        run(&mut lab, NODES[0], Command::ChangeMembership(vec![change]));
    }

    let upto = lab.node(NODES[0]).ok_or("node 1 is down")?.status().delivered;
    run(&mut lab, NODES[0], Command::Compact { upto, state: "first".into() });
    run(&mut lab, NODES[0], Command::Propose("second".into()));
    write(file, &lab)
}

fn start(lab: &mut Lab<RaftNode>, id: NodeId, disk: &Image) -> Outcome {
    lab.replace_disk(id, disk.clone());
    lab.start(id, Builder::new(id, NODES.map(|id| (id, "initial")))?)?;
    Ok(())
}

fn run(lab: &mut Lab<RaftNode>, id: NodeId, command: Command) {
    lab.submit(id, command);
    lab.run(Duration::from_secs(2));
}

fn write(file: &str, lab: &Lab<RaftNode>) -> Outcome {
    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("a node is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write(file, postcard::to_vec(&checkpoints)?)?;
    Ok(())
}
