//! What a debug build checks after each step, whatever the input: each field that repeats other state equals its
//! recount, and nothing waits that could go on, unless a flush is scheduled. Long queues are not scanned.

use quorate_machine::Time;
use quorate_quorum::Outcome;

use super::{
    id::Index,
    leader::LeaderState,
    propose::entries_of,
    quorum_read::Reads,
    state::{Log, State},
};
use crate::shared::may_scan;

impl Log {
    #[inline]
    pub(crate) fn debug_assert_invariants(&self) {
        if !cfg!(debug_assertions) {
            return;
        }

        self.check_log();
        self.check_disk();
        self.check_proposals();
        self.check_reads();
        match &self.state {
            State::Leader(leading) => self.check_leader(leading),
            State::Follower(following) => following.early.check(),
            State::PreCandidate(_) | State::Candidate(_) => {}
        }

        if self.flush_at == Time::MAX && !self.has_seen_end_of_time() {
            self.check_commands_are_flushed();
            self.check_entries_are_flushed();
        }
    }

    fn check_log(&self) {
        let last = self.slots.last_index();
        assert!(self.delivered <= self.committed, "an uncommitted entry was delivered");
        assert!(self.committed <= last, "more is committed than the log holds");
        assert!(self.disk.log <= last, "the durable index is beyond the log");
        assert_eq!(self.leader == Some(self.config.id), matches!(self.state, State::Leader(_)));
        assert_eq!(self.epochs.own_slot(), self.members().slot_of_peer(self.admission.own()));

        self.ballots.check();
        self.slots.check();
        self.capacity.check(&self.slots, self.snapshots.last().index, self.delivered);
        self.download.check(self.committed);
        self.serving.check(self.slots.base().index);

        if usize::try_from(last.distance_from(self.committed)).is_ok_and(may_scan) {
            let first = self.committed.next();
            let change = self.slots.entries_from(first).position(|entry| entry.payload.voters().is_some());
            let next = change.map_or(Index::END, |nth| first.plus(nth as u64));
            assert_eq!(self.epochs.next(), next, "the beginning of the next epoch");
        }
    }

    /// Nothing waits for an idle disk.
    fn check_disk(&self) {
        self.disk.check();
        if self.disk.unsynced().len() > 0 {
            return;
        }

        assert_eq!(self.disk.log, self.slots.last_sealed(), "the durable log");
        assert!(self.epochs.is_durable(), "the epoch waits for an idle disk");
        self.snapshots.check_with_idle_disk();
        assert!(self.proposals.readiness.probed_by.is_none(), "a probe waits for an idle disk");
        if matches!(&self.state, State::Follower(following) if following.owes_ack) {
            let is_awaited = self.leader.is_some() && self.epochs.is_voter() && self.has_voted();
            assert!(!is_awaited, "an acknowledgement waits for an idle disk");
        }
    }

    fn check_proposals(&self) {
        self.proposals.queued.check();
        let appended = &self.proposals.appended;
        assert!(appended.first().is_none_or(|first| first.at.index > self.delivered), "an outcome waits");
        if may_scan(appended.len()) {
            assert!(appended.is_sorted_by_key(|proposal| proposal.at.index), "proposals are out of order");
        }

        if let Some(batch) = &self.proposals.forwards.sent {
            let now = self.clock.latest();
            let is_abandoned = batch.lost_at <= now + self.config.heartbeat.saturating_mul(2);
            assert!(
                batch.ballot == self.ballots.promised() || is_abandoned,
                "a batch waits for a former leader"
            );
            assert!(self.expire_at <= batch.lost_at.max(now), "an abandoned batch has no timer");
            if may_scan(batch.commands.len()) {
                let entries: usize = batch.commands.iter().map(|queued| entries_of(&queued.command)).sum();
                assert_eq!(batch.entries.len(), entries, "the entries of the forwarded batch");
            }
        }
        if let Some(change) = &self.proposals.change {
            assert!(self.expire_at <= change.retry.at(), "a membership change has no timer");
        }
    }

    fn check_reads(&self) {
        let Reads { waiting, confirmed, query, .. } = &self.reads;
        if let Some(query) = query {
            assert!(confirmed + query.reads <= waiting.len(), "a query counts reads that have ended");
            assert!(query.responses.outcome(self.voters()) != Outcome::Won, "a query waits with a quorum");
        }
        if !may_scan(waiting.len()) {
            return;
        }

        let indices = waiting.iter().map_while(|read| read.index);
        assert_eq!(*confirmed, indices.clone().count(), "the number of confirmed reads");
        assert!(waiting.range(confirmed..).all(|read| read.index.is_none()), "a read has a stale index");
        assert!(indices.clone().all(|index| index > self.delivered), "a read waits for delivered entries");
        assert!(indices.is_sorted(), "a read waits for more than a later one");
    }

    fn check_leader(&self, leading: &LeaderState) {
        for (slot, peer) in leading.peers.iter().enumerate() {
            peer.inflight.check();
            if peer.inflight.count() > 0 {
                let sent = peer.next.previous();
                assert!(peer.accepted < sent, "acknowledged entries occupy a window");
                assert!(peer.inflight.contains(sent), "a window lacks the last entry that was sent");
                assert!(!peer.inflight.contains(peer.next), "unsent entries occupy a window");
            }
            if Some(slot) == self.epochs.own_slot() && self.disk.votes_are_durable() {
                assert_eq!(peer.accepted, self.disk.log, "the leader's own vote");
            }
        }

        let reached = self.voters().committed_by_slot(|slot| leading.peers[slot].accepted);
        assert!(reached <= self.committed || reached < leading.found, "a commit waits with a quorum");
    }

    fn check_commands_are_flushed(&self) {
        let may_send = self.disk.is_incarnation_durable;
        if !self.proposals.queued.is_empty() {
            let may_append = matches!(self.state, State::Leader(_)) && !self.epochs.is_changing();
            let follows = self.leader.is_some_and(|leader| leader != self.config.id);
            let may_forward = follows && may_send && self.proposals.forwards.sent.is_none();
            assert!(!may_append && !may_forward, "a proposal waits without a reason");
        }
        if may_send && self.epochs.is_voter() && self.reads.confirmed < self.reads.len() {
            let is_asking = self.reads.query.as_ref().is_some_and(|query| query.reads > 0);
            assert!(is_asking, "a read waits without a query");
        }
        if !self.epochs.is_voter() && self.was_initial_voter() {
            let unsent = self.proposals.queued.len() + self.proposals.readiness.len() + self.reads.len();
            assert_eq!(unsent, 0, "commands wait on a removed node");
        }
    }

    fn check_entries_are_flushed(&self) {
        let base = self.slots.base().index;
        let is_delivered = self.delivered >= self.committed.min(self.disk.log);
        assert!(is_delivered || self.is_installing(), "committed entries wait for their delivery");
        assert!(!self.slots.has_unsealed(), "entries wait for their record");
        if let State::Follower(following) = &self.state {
            let due_at = following.early.due_at(self.config.heartbeat);
            assert!(due_at.is_none_or(|at| at == Time::MAX), "the report of a gap has no timer");
        }

        let State::Leader(leading) = &self.state else { return };
        let broadcasts = self.clock.latest() < leading.broadcast_commits_until;
        for (slot, peer) in leading.peers.iter().enumerate() {
            if Some(slot) != self.epochs.own_slot() {
                let has_next = base < peer.next && peer.next <= self.slots.last_index();
                let is_full = peer.inflight.bytes() >= self.config.inflight_bytes_max;
                assert!(!has_next || is_full, "entries wait although the window is open");
                assert!(!broadcasts || peer.commit_sent == self.committed, "a commit is not broadcast");
            }
        }
    }

    /// No flush can be scheduled at [`Time::MAX`].
    fn has_seen_end_of_time(&self) -> bool {
        self.clock.latest().next() == Time::MAX
    }
}
