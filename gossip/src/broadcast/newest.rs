//! The members that have joined last. A relay may not know them yet, nor they the others. So a broadcast is
//! sent directly to the last few, and is [confirmed](super::confirmation) with other recent ones.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::{Aside, NodeId, Time};

use crate::membership::Channel;

/// How many members get a subrange of their own. In a group of up to this many other members, that is all.
pub(super) const NEWEST_MAX: usize = 64;
/// The maximum number of recent members: those of which this node has only just learned.
const RECENT_MAX: usize = 256;
/// How many of those may be rows that a joining node has fetched. Such members can be of any age, so they must
/// leave space for those that are known to be new.
const FETCHED_MAX: usize = RECENT_MAX - NEWEST_MAX;
/// For how many probe intervals a member is recent. By then, gossip has nearly always reached the relays too.
const RECENT_INTERVALS: u32 = 2;

/// Two overlapping lists of live members, each in the order in which this node has learned of them.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Newest {
    /// The last [`NEWEST_MAX`] members, however long ago they joined.
    last: Vec<NodeId>,
    recent: Vec<Recent>,
}

#[derive(Clone, Debug, Hash)]
struct Recent {
    id: NodeId,
    since: Aside<Time>,
    is_fetched: bool,
}

impl Newest {
    /// Records a member that has just come up.
    pub(super) fn insert(&mut self, now: Time, id: NodeId, channel: Channel) {
        debug_assert!(!self.last.contains(&id), "a member has come up twice without going");

        if self.last.len() == NEWEST_MAX {
            self.last.remove(0);
        }
        self.last.push(id);

        let is_fetched = channel == Channel::AntiEntropy;
        if is_fetched {
            self.make_space_for_fetched();
        }
        if self.recent.len() == RECENT_MAX {
            self.recent.remove(0);
        }
        self.recent.push(Recent { id, since: Aside::new(now), is_fetched });
    }

    fn make_space_for_fetched(&mut self) {
        let fetched = self.recent.iter().filter(|member| member.is_fetched).count();
        if fetched < FETCHED_MAX {
            return;
        }
        if let Some(first) = self.recent.iter().position(|member| member.is_fetched) {
            self.recent.remove(first);
        }
    }

    pub(super) fn remove(&mut self, id: NodeId) {
        self.last.retain(|known| *known != id);
        self.recent.retain(|member| member.id != id);
    }

    /// Drops the members that are no longer recent, and frees their memory.
    pub(super) fn expire(&mut self, now: Time, probe_every: Duration) {
        let age_max = probe_every.saturating_mul(RECENT_INTERVALS);
        self.recent.retain(|member| now.since(*member.since) < age_max);
        if self.recent.is_empty() {
            self.recent = Vec::new();
        }
    }

    pub(super) fn last(&self) -> impl Iterator<Item = NodeId> {
        self.last.iter().copied()
    }

    /// The recent members that are not among the [last](Self::last).
    pub(super) fn other_recent(&self) -> impl Iterator<Item = NodeId> {
        self.recent.iter().map(|member| member.id).filter(|id| !self.last.contains(id))
    }
}
