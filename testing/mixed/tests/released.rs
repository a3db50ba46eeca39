//! The nodes of the last release.

#[path = "both/driver.rs"]
mod driver;
mod fixed_raft;
mod names;
mod paxos;
#[path = "both/raft.rs"]
mod raft;

use quorate_machine::Time;
use released_machine as machine;
use released_raft::node as raft_node;

use crate::{
    messages::Description,
    node::{Process, Start},
    settings::Protocol,
};

/// The last release takes a number.
type Seed = u64;

pub fn start(start: &Start, wal: &[Vec<u8>], seed: u64, now: Time) -> Box<dyn Process> {
    match start.settings.protocol {
        Protocol::Raft => driver::start::<raft_node::RaftNode>(start, wal, seed, now),
        Protocol::FixedRaft => driver::start::<released_raft::Raft>(start, wal, seed, now),
        Protocol::Paxos => driver::start::<released_paxos::log::Log>(start, wal, seed, now),
    }
}

pub fn describe(protocol: Protocol, bytes: &[u8]) -> Description {
    match protocol {
        Protocol::Raft | Protocol::FixedRaft => names::raft(&driver::decode(bytes)),
        Protocol::Paxos => names::paxos(&driver::decode(bytes)),
    }
}

pub fn reads_raft_record(bytes: &[u8]) -> bool {
    driver::try_decode::<released_raft::Record>(bytes).is_some()
}

pub fn reads_paxos_record(bytes: &[u8]) -> bool {
    driver::try_decode::<released_paxos::log::Record>(bytes).is_some()
}

const fn prepare_raft(node: raft_node::RaftNode, _: &Start) -> raft_node::RaftNode {
    node
}
