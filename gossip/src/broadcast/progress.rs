//! Whether an unacknowledged broadcast of this node is lost, or only queued.
//!
//! It is probably queued if acknowledgements of earlier broadcasts are still arriving, and none of a later one
//! has. A retransmission would then only keep a full link full.

use alloc::collections::BTreeMap;

use quorate_machine::{Aside, NodeId, Time};

use crate::context::Context;

/// How far each member has acknowledged this node's own broadcasts.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Progress {
    by_member: BTreeMap<NodeId, Acks>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Acks {
    /// The highest acknowledged number.
    highest: u64,
    last_at: Aside<Time>,
}

impl Progress {
    pub(super) fn note_ack(&mut self, now: Time, from: NodeId, number: u64) {
        let acks = self.by_member.entry(from).or_default();
        acks.highest = acks.highest.max(number);
        *acks.last_at = now;
    }

    pub(super) fn remove(&mut self, id: NodeId) {
        self.by_member.remove(&id);
    }

    /// Whether a broadcast seems to be queued on the link to this member.
    pub(super) fn is_queued_for(&self, cx: &Context<'_>, id: NodeId, number: u64) -> bool {
        self.by_member.get(&id).is_some_and(|acks| acks.are_approaching(cx, number))
    }

    /// Whether it seems to be queued on this node's own link. Each member alone then responds rarely, so they
    /// count together.
    pub(super) fn is_queued_for_all(&self, cx: &Context<'_>, number: u64) -> bool {
        let Some(highest) = self.by_member.values().map(|acks| acks.highest).max() else { return false };
        let Some(last_at) = self.by_member.values().map(|acks| *acks.last_at).max() else { return false };
        Acks { highest, last_at: Aside::new(last_at) }.are_approaching(cx, number)
    }
}

impl Acks {
    fn are_approaching(&self, cx: &Context<'_>, number: u64) -> bool {
        self.highest < number && cx.now.since(*self.last_at) < cx.config.probe_timeout
    }
}
