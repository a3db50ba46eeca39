//! What the tests that Raft shares with the Paxos log need to know about Raft.

use quorate_machine::NodeId;
use quorate_raft::Builder;
pub(crate) use quorate_raft::{Command, Event, Message, RaftNode as Node, Role};

pub(crate) use crate::overload::Proposals;

/// The default settings, with lease reads.
pub(crate) fn config(id: NodeId, voters: [NodeId; 3]) -> Builder {
    Builder::new(id, voters.map(|id| (id, ""))).expect("distinct ids").lease_reads(true)
}
