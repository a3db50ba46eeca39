//! Wrote three files into the current directory. Each has the checkpoints of three nodes, as a `Vec` of `Vec`s in postcard.
//!
//! | file | contents |
//! |---|---|
//! | `paxos.records` | a new log with `first`. Node 3 was then replaced with a new WAL, and wrote `second`. Node 1 has a snapshot |
//! | `paxos-upgraded.records` | the same, if 0.1.13 has begun the first WALs |
//! | `registers.records` | new registers, with `green` under the key `color` |

use std::{error::Error, fs, time::Duration};

use quorate_paxos::{
    Durable, Lab, NodeId, Voters,
    log::{Command, Config, Image, Log},
    registers::{self, Registers},
};
use serde::Serialize;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const WAIT: Duration = Duration::from_secs(3);

fn main() -> Result<(), Box<dyn Error>> {
    write_log("paxos.records", Image::default())?;
    write_log("paxos-upgraded.records", Image { incarnation: 1, ..Image::default() })?;

    let mut lab = Lab::<Registers>::new();
    for id in NODES {
        lab.start(id, registers::Config::new(id, Voters::majority(NODES)?))?;
    }
    lab.submit(NODES[0], registers::Command::NewCluster);
    lab.run(WAIT);
    lab.submit(
        NODES[0],
        registers::Command::Swap { key: "color".into(), version: 0, value: Some("green".into()) },
    );
    lab.run(WAIT);
    write_checkpoints("registers.records", &lab)
}

fn write_log(file: &str, first: Image) -> Result<(), Box<dyn Error>> {
    let all = Voters::majority(NODES)?;
    let mut lab = Lab::<Log>::new();
    for id in NODES {
        lab.replace_disk(id, first.clone());
        lab.start(id, Config::new(id, all.clone()))?;
    }
    run(&mut lab, NODES[0], Command::NewCluster);
    run(&mut lab, NODES[0], Command::Propose("first".into()));

    lab.replace_disk(NODES[2], Image::default());
    lab.start(NODES[2], Config::new(NODES[2], all.clone()))?;
    run(&mut lab, NODES[0], Command::ChangeVoters(Voters::majority([NODES[0], NODES[1]])?));
    run(&mut lab, NODES[0], Command::ChangeVoters(all));
    run(&mut lab, NODES[2], Command::Propose("second".into()));

    let upto = lab.node(NODES[0]).ok_or("it is down")?.status().delivered;
    run(&mut lab, NODES[0], Command::Compact { upto, state: "firstsecond".into() });
    write_checkpoints(file, &lab)
}

fn run(lab: &mut Lab<Log>, id: NodeId, command: Command) {
    lab.submit(id, command);
    lab.run(WAIT);
}

fn write_checkpoints<M: Durable<Record: Serialize>>(file: &str, lab: &Lab<M>) -> Result<(), Box<dyn Error>> {
    let mut checkpoints = Vec::new();
    for id in NODES {
        let mut records = Vec::new();
        lab.node(id).ok_or("it is down")?.checkpoint(&mut |record| records.push(record));
        checkpoints.push(records);
    }
    Ok(fs::write(file, postcard::to_vec(&checkpoints)?)?)
}
