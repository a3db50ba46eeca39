//! Wrote `paxos.records` into the current directory: the checkpoints of three voters, as a `Vec` of `Vec`s in postcard.
//!
//! Each has imported a log without a snapshot that begins after index 5. Then they have committed one more entry.

use std::{error::Error, fs, time::Duration};

use quorate_machine::{Durable, Lab, NodeId};
use quorate_paxos::{
    Voters,
    log::{Command, Config, Entry, Image, Index, Log, LogId, Payload, Vote},
    synod::Ballot,
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Result<(), Box<dyn Error>> {
    let ballot = Ballot { round: 7, node: NodeId(9) };
    let imported = Image {
        promised: ballot,
        vote: Vote { epoch: Index::ZERO, ballot },
        base: LogId { ballot, index: Index(5) },
        entries: [Entry { ballot, payload: Payload::Data("imported".into()) }].into(),
        ..Image::default()
    };

    let mut lab = Lab::<Log>::new();
    for id in NODES {
        lab.replace_disk(id, imported.clone());
        lab.start(id, Config { applied: Index(5), ..Config::new(id, Voters::majority(NODES)?) })?;
    }
    lab.run(Duration::from_secs(5));
    lab.submit(NODES[0], Command::Propose("first".into()));
    lab.run(Duration::from_secs(1));

    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("it is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write("paxos.records", postcard::to_vec(&checkpoints)?)?;
    Ok(())
}
