//! The events that any step can make due: the outcome of a leadership transfer, a request for a snapshot, and this
//! node's removal. No rule needs to think of them, because each step ends with [`RaftNode::follow_up`].

use core::hash::{Hash, Hasher};

use quorate_machine::{NodeId, Tag, Time};

use crate::{
    event::Event,
    id::Index,
    state::{Out, RaftNode},
};

/// What the application waits for, and what it has been asked or told already.
#[derive(Clone, Debug)]
pub(crate) struct FollowUp {
    transfer: Option<Transfer>,
    request: Option<SnapshotRequest>,
    removal: Removal,
    /// When this node started, or last followed a leader although it may have been removed.
    leader_seen_at: Time,
    /// When the transfer or the request expires, whichever is first.
    deadline: Time,
    /// A step needs a follow-up once this many bytes of log are delivered. Zero while a transfer or a request is open.
    due_bytes: usize,
}

/// A [`Command::TransferLeadership`](crate::Command::TransferLeadership) without an outcome.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    tag: Tag,
    to: Option<NodeId>,
    until: Time,
}

/// The application has been asked for a snapshot.
#[derive(Clone, Copy, Debug)]
struct SnapshotRequest {
    /// The last index of the node's snapshot at the time of the request. Any newer snapshot ends the request.
    replaces: Index,
    /// When to ask again. Not immediately after a rejected snapshot: a driver that answers every request
    /// would never leave its loop.
    repeat_at: Time,
}

/// How far a node is on its way to [`Event::Removed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Removal {
    /// The node may be joining, or has had no reason to check.
    NotExpected,
    /// The node has been a member. A compaction may since have removed the evidence.
    Possible,
    Reported,
}

impl FollowUp {
    pub(crate) const fn new(now: Time) -> Self {
        Self {
            transfer: None,
            request: None,
            removal: Removal::NotExpected,
            leader_seen_at: now,
            deadline: Time::MAX,
            due_bytes: 0,
        }
    }

    pub(crate) const fn deadline(&self) -> Time {
        self.deadline
    }

    pub(crate) const fn expect_transfer(&mut self, tag: Tag, to: Option<NodeId>, until: Time) {
        self.transfer = Some(Transfer { tag, to, until });
        self.due_bytes = 0;
    }

    pub(crate) const fn expects_transfer(&self) -> bool {
        self.transfer.is_some()
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.transfer.map(|transfer| transfer.to), self.request.is_some()).hash(&mut hasher);
        (self.removal == Removal::Reported).hash(&mut hasher);
    }

    const fn is_waiting(&self) -> bool {
        self.transfer.is_some() || self.request.is_some()
    }

    fn earliest_expiry(&self) -> Time {
        let transfer = self.transfer.map_or(Time::MAX, |transfer| transfer.until);
        let request = self.request.map_or(Time::MAX, |request| request.repeat_at);
        transfer.min(request)
    }
}

impl RaftNode {
    /// Most steps make nothing due.
    #[inline]
    pub(crate) fn follow_up(&mut self, out: &mut Out) {
        if self.capacity.has_reached(self.follow_up.due_bytes) || self.membership.may_be_removed() {
            self.emit_due_events(out);
        }
    }

    #[cold]
    fn emit_due_events(&mut self, out: &mut Out) {
        self.complete_transfer(out);
        self.request_snapshot(out);
        self.report_own_removal(out);

        let follow_up = &mut self.follow_up;
        follow_up.deadline = follow_up.earliest_expiry();
        follow_up.due_bytes =
            if follow_up.is_waiting() { 0 } else { self.capacity.compaction_bytes(self.config.id) };
    }

    #[cold]
    pub(crate) fn expire_follow_up(&mut self, now: Time, out: &mut Out) {
        let follow_up = &mut self.follow_up;
        if let Some(transfer) = follow_up.transfer.take_if(|transfer| transfer.until <= now) {
            out.emit(Event::Unknown { tag: transfer.tag });
        }
        if follow_up.request.is_some_and(|request| request.repeat_at <= now) {
            follow_up.request = None;
        }
    }

    fn complete_transfer(&mut self, out: &mut Out) {
        if let Some(outcome) = self.transfer_outcome() {
            self.follow_up.transfer = None;
            out.emit(outcome);
        }
    }

    /// A transfer has succeeded if this node follows the successor. It has ended too if this node leads without it:
    /// no successor was ready in time, or the node has been elected again.
    fn transfer_outcome(&self) -> Option<Event> {
        let Transfer { tag, to, .. } = self.follow_up.transfer?;
        let leader = self.leader()?;
        if leader == self.config.id {
            return (!self.is_transferring()).then_some(Event::Unknown { tag });
        }
        to.is_none_or(|to| to == leader).then_some(Event::Done { tag })
    }

    fn request_snapshot(&mut self, out: &mut Out) {
        let replaces = self.snapshots.last().index;
        if self.follow_up.request.is_some_and(|request| request.replaces != replaces) {
            self.follow_up.request = None;
        }

        if self.follow_up.request.is_none() && self.should_compact() {
            let repeat_at = self.clock.latest() + self.config.outcome_timeout;
            self.follow_up.request = Some(SnapshotRequest { replaces, repeat_at });
            out.emit(Event::SnapshotNeeded { upto: self.delivered });
        }
    }

    fn report_own_removal(&mut self, out: &mut Out) {
        if self.following().is_some() && self.leader().is_some() {
            self.follow_up.leader_seen_at = self.clock.latest();
        }

        if self.follow_up.removal == Removal::NotExpected && self.has_been_member() {
            self.follow_up.removal = Removal::Possible;
        }
        let is_possible = self.follow_up.removal == Removal::Possible && self.started;
        if is_possible && self.has_left(self.follow_up.leader_seen_at) {
            self.follow_up.removal = Removal::Reported;
            out.emit(Event::Removed);
        }
    }

    /// No timer is late, and no transfer or request for a snapshot waits without a reason.
    #[cfg(debug_assertions)]
    pub(crate) fn check_follow_up(&self) {
        /// With less log, the threshold of a compaction does not depend on the snapshot, which `due_bytes` may predate.
        const SHORT_LOG_BYTES: usize = 32 << 20;

        let follow_up = &self.follow_up;
        assert_eq!(follow_up.deadline, follow_up.earliest_expiry(), "the timer is outdated");
        assert!(!follow_up.is_waiting() || follow_up.due_bytes == 0, "the next step would get no follow-up");
        assert!(self.transfer_outcome().is_none(), "a complete transfer waits");
        if follow_up.request.is_none() && self.log.bytes() < SHORT_LOG_BYTES {
            assert!(!self.should_compact() || !self.is_idle(), "no snapshot is requested");
        }
    }
}
