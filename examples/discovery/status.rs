//! What a node knows about its cluster, for the command `members` and for the log.

use std::time::Duration;

use quorate_gossip as gossip;
use quorate_machine::{Either::First, NodeId};
use quorate_raft::RaftNode;

use super::log::explain;
use super::recipe::{Command, Node};

/// A node publishes this key by gossip while it runs, but cannot take part in Raft.
const WAITING: &str = "waiting";

/// After a start, Raft may find a leader before gossip finds the voters. This is enough for a few elections.
pub(crate) const ELECTION_WAIT: Duration = Duration::from_secs(5);

/// The voters, the leader, and the voters on which the cluster cannot count.
pub(super) fn describe(node: &Node) -> String {
    let raft = node.second();
    if let Some(waiting) = raft.waiting() {
        return explain(waiting);
    }

    let voters = raft.members().voters().ids();
    let mut parts = vec![voters_and_leader(raft)];

    let unreachable: Vec<_> = voters.iter().filter(|id| !is_reachable(node, **id)).collect();
    if !unreachable.is_empty() {
        parts.push(format!("unreachable {unreachable:?}"));
    }
    let waiting: Vec<_> = voters.iter().filter(|id| is_waiting(node, **id)).collect();
    if !waiting.is_empty() {
        parts.push(format!("waiting {waiting:?}"));
    }
    parts.join(", ")
}

pub(super) fn voters_and_leader(raft: &RaftNode) -> String {
    let state = match raft.leader() {
        None => "no leader".into(),
        Some(leader) if raft.are_members_settled() => format!("leader {leader}"),
        Some(leader) => format!("changing to {:?}, leader {leader}", raft.members().target()),
    };
    format!("voters {:?}, {state}", raft.members().voters().ids())
}

/// Whether this node has a leader, and is a voter of a committed membership.
pub(super) fn has_joined(node: &Node) -> bool {
    let raft = node.second();
    let is_voter = raft.members().voters().contains(raft.status().id);
    is_voter && raft.are_members_settled() && raft.leader().is_some()
}

/// Whether there is no leader, and too few voters are available to elect one.
pub(super) fn lacks_majority(node: &Node) -> bool {
    let raft = node.second();
    let is_available = |id| is_reachable(node, id) && !is_waiting(node, id);
    raft.leader().is_none() && !raft.members().voters().has_quorum(is_available)
}

/// The command that tells the other nodes whether this one waits, if that has changed.
pub(super) fn publish(node: &Node) -> Option<Command> {
    let raft = node.second();
    let waits = raft.waiting().is_some();
    if waits == is_waiting(node, raft.status().id) {
        return None;
    }
    Some(First(gossip::Command::Set { key: WAITING.into(), value: waits.then(|| "true".into()) }))
}

fn is_reachable(node: &Node, id: NodeId) -> bool {
    let raft = node.second();
    id == raft.status().id || raft.leader() == Some(id) || node.first().member(id).is_some()
}

fn is_waiting(node: &Node, id: NodeId) -> bool {
    node.first().published_value(id, WAITING).is_some()
}
