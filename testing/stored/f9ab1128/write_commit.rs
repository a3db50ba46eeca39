//! Wrote `commit.records` into the current directory: the checkpoints of three nodes of two-phase commit, as a `Vec` of `Vec`s
//! in postcard.
//!
//! All have WALs with the id zero, which have recorded their owners. Node 1 has committed a transaction, and nodes 2 and 3 are in
//! doubt about it.

use std::{error::Error, fs, time::Duration};

use quorate_txn::commit::{Body, Command, Commit, Config, Event, Image, Vote};
use quorate_txn::{Durable, Lab, NodeId};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Result<(), Box<dyn Error>> {
    let mut lab = Lab::<Commit>::with_seed(0x9e37_79b9);
    for id in NODES {
        lab.replace_disk(id, Image { starts: 1, ..Image::default() });
        lab.start(id, Config::new(id))?;
    }

    lab.lose(|_, _, message| matches!(message.body, Body::Finish(_)));
    lab.submit(NODES[0], Command::Begin { shares: vec![(NODES[1], "two".into()), (NODES[2], "three".into())] });
    while let Some((id, event)) = lab.next_event(Duration::from_secs(1)) {
        if let Event::Prepare { txn, .. } = event {
            lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
        }
    }

    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("it is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    fs::write("commit.records", postcard::to_vec(&checkpoints)?)?;
    Ok(())
}
