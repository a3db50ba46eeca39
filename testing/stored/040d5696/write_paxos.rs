//! Wrote `paxos.records` into the current directory: the checkpoints of three voters, as a `Vec` of `Vec`s in postcard.
//!
//! Each has started from the checkpoint in `2226cb42/paxos.records`, whose path is the argument. Node 1 was configured with
//! nodes 1 and 2, so it is in doubt. The others have confirmed their voters. All have committed one more entry, and compacted their logs.

use std::{env, error::Error, fs, time::Duration};

use quorate_paxos::log::{Command, Config, Durable, Image, Index, Lab, Log, NodeId, Record, Voters};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn main() -> Result<(), Box<dyn Error>> {
    let path = env::args().nth(1).ok_or("the path is missing")?;
    let stored: Vec<Vec<Record>> = postcard::from_bytes(&fs::read(path)?)?;

    let mut lab = Lab::<Log>::new();
    for (id, records) in NODES.into_iter().zip(stored) {
        let mut image = Image::default();
        for record in records {
            Log::absorb(&mut image, record)?;
        }
        lab.replace_disk(id, image);

        let list = if id == NODES[0] { &NODES[..2] } else { &NODES };
        lab.start(
            id,
            Config { applied: Index(5), ..Config::new(id, Voters::majority(list.iter().copied())?) },
        )?;
    }
    lab.run(Duration::from_secs(5));
    lab.submit(NODES[0], Command::Propose("second".into()));
    lab.run(Duration::from_secs(1));

    for id in NODES {
        lab.submit(id, Command::Compact { upto: Index(8), state: "three lines".into() });
    }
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
