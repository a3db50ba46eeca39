//! An idle group quiesces: its clock stops, so it neither sends heartbeats nor misses them. The heartbeats
//! between nodes take their place.
//!
//! Raft's safety does not depend on clocks, so a replica that quiesces at the wrong time only delays an
//! election. A replica that stays awake soon requests votes, which wakes the others.

use std::{sync::Arc, time::Duration};

use quorate_machine::Time;
use quorate_raft::{Body, LogId, Role};

use super::{Event, Group, Message, Out};
use crate::{
    id::{DIRECTORY, Member},
    machine::view::View,
};

/// For how many heartbeats a leader is idle before it quiesces. By then its followers know the commit index.
const IDLE_HEARTBEATS: u8 = 3;

/// The clock of a group. It runs with the node's clock, except while the group is quiescent.
#[derive(Clone)]
pub(super) struct Clock {
    now: Time,
    /// The node's time that corresponds to `now`.
    node_now: Time,
    is_quiescent: bool,
    idle_heartbeats: u8,
}

impl Clock {
    pub(super) const fn new(now: Time) -> Self {
        Self { now, node_now: now, is_quiescent: false, idle_heartbeats: 0 }
    }

    pub(super) const fn now(&self) -> Time {
        self.now
    }

    pub(super) const fn node_now(&self) -> Time {
        self.node_now
    }

    /// Converts a deadline of the group to the node's time. `None` while the clock is stopped.
    pub(super) fn on_node_clock(&self, at: Time) -> Option<Time> {
        (!self.is_quiescent).then(|| self.node_now + at.since(self.now))
    }

    pub(super) fn advance(&mut self, node_now: Time) {
        if !self.is_quiescent {
            self.skip(node_now.since(self.node_now));
        }
        self.node_now = node_now;
    }

    pub(super) fn skip(&mut self, duration: Duration) {
        self.now += duration;
    }

    pub(super) const fn halt(&mut self) {
        self.is_quiescent = true;
    }

    pub(super) const fn resume(&mut self) {
        self.is_quiescent = false;
        self.idle_heartbeats = 0;
    }
}

impl Group {
    pub(crate) const fn is_quiescent(&self) -> bool {
        self.clock.is_quiescent
    }

    /// Called at each heartbeat of a leader that has nothing to reconcile.
    pub(super) fn quiesce_if_idle(&mut self, out: &mut Out) {
        if !self.is_idle() {
            self.clock.resume();
            return;
        }

        // After one idle heartbeat, the participants may forget this shard's transactions. If there were any,
        // the count of idle heartbeats starts again.
        if self.clock.idle_heartbeats > 0 {
            let has_announced = self.announce_ended(out);
            if has_announced {
                self.clock.resume();
                return;
            }
        }

        let Some(leader) = &mut self.leader else { return };
        self.clock.idle_heartbeats += 1;
        if self.clock.idle_heartbeats < IDLE_HEARTBEATS {
            return;
        }

        // A leader that has served requests may first append an entry that drops their outcomes. The
        // directory always does, because its commit index reaches the disk only with the next entry, and a
        // node should restart with the complete table.
        let has_served = leader.shrink();
        if has_served && (self.id == DIRECTORY || self.replicated.sessions.are_large()) {
            out.emit(Event::WantsForget);
            return;
        }

        for other in self.others() {
            out.send(other.in_raft(), Message::Rest(self.raft.status().last));
        }
        self.clock.halt();
        self.shrink();
    }

    fn is_idle(&self) -> bool {
        self.leader.as_ref().is_some_and(|leader| leader.is_idle())
            && self.replicated.locks.is_empty()
            && self.applied == self.raft.status().last.index
            && self.raft.are_members_settled()
            // Until then, the directory's leader asks the nodes for their releases.
            && (self.id != DIRECTORY || self.raft.is_upgraded())
            && !self.raft.status().is_transferring
            && self.are_all_caught_up()
            && self.raft.members().voters().has_quorum(|id| self.view.reaches(Member::from_raft(id).node))
    }

    /// The leader has quiesced with this last entry. A follower does the same if it has applied that entry.
    pub(super) fn on_quiesce(&mut self, last: LogId) {
        let status = self.raft.status();
        let is_caught_up = status.term == last.term && status.last == last && self.applied == last.index;
        if is_caught_up
            && status.role == Role::Follower
            && self.reaches_leader()
            && !self.has_leader_restarted()
        {
            self.clock.halt();
            self.shrink();
        }
    }

    /// Heartbeats and their responses do not wake a replica: [`Message::Rest`] may overtake the last ones.
    /// But a replica that lacks entries needs its clock, because Raft waits a little before it reports that.
    /// A node that waits to be added keeps asking for identities, which needs no clock either.
    pub(super) fn resume_for(&mut self, message: &quorate_raft::Message) {
        let wakes = if let Body::Append { prev, entries, .. } = &message.body {
            !entries.is_empty() || (self.is_quiescent() && prev.index > self.raft.status().last.index)
        } else {
            !matches!(message.body, Body::Appended { .. } | Body::Hello(_))
        };
        if wakes {
            self.clock.resume();
        }
    }

    /// Stores a new view of the cluster, and wakes the replica if that requires an election or other work.
    pub(super) fn on_view(&mut self, view: Arc<View>) {
        self.replicated.set_upgraded(view.is_upgraded());
        self.backoff.follow_version(view.is_upgraded());
        self.view = view;
        if !self.is_quiescent() {
            return;
        }

        if !self.reaches_leader() {
            // The leader's node has already been unresponsive for this long.
            self.clock.skip(self.view.config.settings.election_timeout);
            self.clock.resume();
        } else if self.has_leader_restarted() || self.has_work_as_leader() {
            self.clock.resume();
        }
    }

    fn has_work_as_leader(&self) -> bool {
        self.leader.is_some() && (!self.is_idle() || !self.actions().is_empty())
    }

    /// Whether the leader has restarted, which ends its leadership. A node that is still the preferred leader
    /// does not count, because it requests votes itself.
    fn has_leader_restarted(&self) -> bool {
        let leader = self.leader_node();
        leader.is_some_and(|node| self.view.has_restarted(node)) && leader != self.view.leader_of(self.id)
    }

    fn reaches_leader(&self) -> bool {
        self.leader_node().is_some_and(|leader| self.view.reaches(leader))
    }
}
