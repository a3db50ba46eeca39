//! The rules that connect gossip and Raft. They do no I/O, so the tests also run them in simulated time.

use std::collections::{BTreeMap, BTreeSet};

use quorate_gossip::{self as gossip, Gossip};
use quorate_machine::Either::{self, First, Second};
use quorate_machine::{NodeId, Pair};
use quorate_raft::{self as raft, Bytes, Change, Members, RaftNode, Term};

pub(crate) type Node = Pair<Gossip, RaftNode>;
pub(crate) type Command = Either<gossip::Command, raft::Command>;
pub(crate) type Event = Either<gossip::Event, raft::Event>;

/// Where to send Raft's messages for a node.
pub(crate) fn address(node: &Node, id: NodeId) -> Option<Bytes> {
    match node.first().member(id) {
        Some(member) => Some(member.address),
        None => node.second().address(id).cloned(),
    }
}

/// Makes the voters follow the members of gossip. Each process passes all its events to one.
pub(crate) struct Discovery {
    own_id: NodeId,
    /// The addresses of this node, and of the members that gossip considers alive.
    alive: BTreeMap<NodeId, Bytes>,
    /// The latest committed membership.
    members: Option<Members>,
    /// The term in which this node leads, if it does.
    leading_term: Option<Term>,
    applied_term: Option<Term>,
    /// Whether a leader has reported that this node's removal is complete.
    pub(crate) may_exit: bool,
}

impl Discovery {
    pub(crate) fn new(own_id: NodeId, address: Bytes) -> Self {
        let alive = BTreeMap::from([(own_id, address)]);
        Self { own_id, alive, members: None, leading_term: None, applied_term: None, may_exit: false }
    }

    pub(crate) fn observe(&mut self, event: &Event) {
        match event {
            First(gossip::Event::Up(member)) => _ = self.alive.insert(member.id, member.address.clone()),
            First(gossip::Event::Gone { id, .. }) => _ = self.alive.remove(id),
            First(gossip::Event::Told { message, .. }) => self.may_exit |= *message == dismissal(self.own_id),
            Second(raft::Event::Membership(members)) => self.members = Some(members.clone()),
            Second(raft::Event::Role { role, term, .. }) => {
                self.leading_term = (*role == raft::Role::Leader).then_some(*term);
            }
            Second(raft::Event::Committed { entries, .. }) => {
                self.applied_term = entries.iter().last().map(|entry| entry.term);
            }
            First(_) | Second(_) => {}
        }
    }

    /// Call this a few times a second, and submit the result. `removed` is part of the replicated state.
    pub(crate) fn next_commands(&self, removed: &BTreeSet<NodeId>) -> Vec<Command> {
        // A leader knows all earlier removals only once it has applied an entry of its own term.
        if self.leading_term.is_none() || self.leading_term != self.applied_term {
            return Vec::new();
        }
        let Some(members) = &self.members else { return Vec::new() };

        let mut commands = Vec::new();
        if let Some(change) = self.next_change(members, removed) {
            commands.push(Second(raft::Command::ChangeMembership(vec![change])));
        }
        for id in self.alive.keys() {
            if removed.contains(id) && !members.addresses().contains_key(id) {
                commands.push(First(gossip::Command::Tell(dismissal(*id))));
            }
        }
        commands
    }

    fn next_change(&self, members: &Members, removed: &BTreeSet<NodeId>) -> Option<Change> {
        let target = members.target();
        for id in &target {
            // An unresponsive voter stays. But a node that dies while it joins would block later changes.
            let cannot_join = !members.voters().contains(*id) && !self.alive.contains_key(id);
            if target.len() > 1 && (removed.contains(id) || cannot_join) {
                return Some(Change::Remove { id: *id });
            }
        }

        for (id, address) in &self.alive {
            // An addition would cancel the removal of a node that is being replaced.
            if removed.contains(id) || (members.voters().contains(*id) && !target.contains(id)) {
                continue;
            }

            // The node is new, or has a new address. A member keeps its WAL either way.
            if members.addresses().get(id) != Some(address) {
                return Some(Change::AddVoter { id: *id, address: address.clone() });
            }
        }
        None
    }
}

/// The broadcast that lets a removed node exit.
fn dismissal(id: NodeId) -> Bytes {
    format!("removed {id}").into()
}
