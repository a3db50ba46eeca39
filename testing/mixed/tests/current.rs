//! The nodes of the current code.
#![expect(clippy::duplicate_mod, reason = "the files in `both` are compiled against each version")]

#[path = "both/driver.rs"]
mod driver;
mod paxos;
#[path = "both/raft.rs"]
mod raft;

use quorate_machine::{self as machine, Seed, Time};
use quorate_raft::node as raft_node;

use crate::{
    messages::Description,
    node::{Process, Start},
    settings::Protocol,
};

pub fn start(start: &Start, wal: &[Vec<u8>], seed: Seed, now: Time) -> Box<dyn Process> {
    match start.settings.protocol {
        Protocol::Raft | Protocol::FixedRaft => driver::start::<raft_node::RaftNode>(start, wal, seed, now),
        Protocol::Paxos => driver::start::<quorate_paxos::log::Log>(start, wal, seed, now),
    }
}

pub fn describe(protocol: Protocol, bytes: &[u8]) -> Description {
    if protocol == Protocol::Paxos {
        return paxos::describe(bytes);
    }

    let quorate_raft::Message { term, body, .. } = driver::decode(bytes);
    Description { header: format!("{term:?}"), body: format!("{body:?}") }
}

/// A cluster with fixed voters stands for one under `on_leader`.
fn prepare_raft(mut node: raft_node::RaftNode, start: &Start) -> raft_node::RaftNode {
    if start.settings.protocol == Protocol::FixedRaft {
        node.leave_members_unrecorded();
    }
    node
}
