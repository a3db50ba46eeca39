//! The Paxos log, which is compacted while a node is down, and the registers.

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_paxos::{
    Voters,
    log::{self, Log},
    registers::{self, Registers},
};

use crate::{
    cluster::{self, Application, IDS, Image, payload},
    digest::Digest,
};

pub(crate) fn log(digest: &mut Digest) {
    let tally = cluster::run::<Writer>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Proposed");
    tally.assert_at_least(10, "Readable");
    tally.assert_at_least(1, "Restore");
}

pub(crate) fn registers(digest: &mut Digest) {
    let tally = cluster::run::<Swapper>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Value");
    tally.assert_at_least(10, "Stale");
}

#[derive(Default)]
struct Writer;

impl Application for Writer {
    type Machine = Log;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Log {
        let defaults = log::Config::new(id, Voters::majority(IDS).unwrap());
        let config = log::Config {
            log_bytes_max: 1_500,
            log_keep_entries: 4,
            snapshot_part_bytes_max: 16,
            ..defaults
        };
        Log::recover(config, image, seed, now).unwrap()
    }

    fn new_cluster() -> Option<log::Command> {
        Some(log::Command::NewCluster)
    }

    fn command(number: u64) -> log::Command {
        if number.is_multiple_of(5) { log::Command::Read } else { log::Command::Propose(payload(number)) }
    }

    fn digest(event: &log::Event, digest: &mut Digest) {
        match event {
            log::Event::Committed { entries, .. } => drop(digest.encode(entries)),
            log::Event::Restore { snapshot } => drop(digest.encode(&snapshot.parts().to_vec())),
            _ => {}
        }
    }

    fn react(&mut self, event: log::Event) -> Option<log::Command> {
        match event {
            log::Event::Committed { first, .. } if first.0 % 4 == 0 => {
                Some(log::Command::Compact { upto: first, state: payload(first.0).repeat(3).into() })
            }
            _ => None,
        }
    }
}

#[derive(Default)]
struct Swapper;

impl Application for Swapper {
    type Machine = Registers;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Registers {
        let config = registers::Config::new(id, Voters::majority(IDS).unwrap());
        Registers::recover(config, image, seed, now).unwrap()
    }

    fn new_cluster() -> Option<registers::Command> {
        Some(registers::Command::NewCluster)
    }

    fn command(number: u64) -> registers::Command {
        let key = payload(number % 16);
        match number % 3 {
            0 => registers::Command::Read { key },
            _ => registers::Command::Swap { key, version: number / 32, value: Some(payload(number)) },
        }
    }
}
