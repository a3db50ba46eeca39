//! The nodes of one version. The parent module names the crates of that version.

mod driver;
mod paxos_log;
mod raft_node;

use quorate_machine::{Seed, Time};

use super::{machine, paxos, raft};
use crate::{
    messages::Description,
    node::{Process, Start},
    settings::Protocol,
};

pub fn start(start: &Start, wal: &[Vec<u8>], seed: &Seed, now: Time) -> Box<dyn Process> {
    match start.settings.protocol {
        Protocol::Raft | Protocol::FixedRaft => driver::start::<raft::RaftNode>(start, wal, seed, now),
        Protocol::Paxos => driver::start::<paxos::log::Log>(start, wal, seed, now),
    }
}

pub fn describe(protocol: Protocol, bytes: &[u8]) -> Description {
    if protocol == Protocol::Paxos {
        let paxos::log::Message { envelope, epoch, ballot, committed, body } = driver::decode(bytes);
        let has_ids = envelope != paxos::identity::Envelope::ZERO;
        Description {
            has_ids,
            header: format!("{:?}", (envelope, epoch, ballot, committed)),
            body: format!("{body:?}"),
        }
    } else {
        let raft::Message { envelope, term, body } = driver::decode(bytes);
        let has_ids = envelope != raft::Envelope::ZERO;
        Description { has_ids, header: format!("{:?}", (envelope, term)), body: format!("{body:?}") }
    }
}
