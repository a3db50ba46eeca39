//! Stable storage. A record is durable once the disk has acknowledged its ticket or a later one. A crash
//! loses any suffix of the others.

use std::collections::VecDeque;

use quorate_machine::Ticket;
use quorate_paxos::{
    log::{Image, Index, Log, LogId, Vote},
    synod::Ballot,
};

use super::{Checked, Node, NodeStep, rule};

/// What a node's records add up to.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct State {
    pub(super) incarnation: u64,
    pub(super) promised: Ballot,
    pub(super) vote: Vote,
    pub(super) log: LogId,
    pub(super) committed: Index,
    /// The last index in the snapshot.
    pub(super) snapshot: Index,
    /// The last index that was removed from the start of the log.
    pub(super) base: Index,
}

#[derive(Default)]
pub(super) struct Storage {
    /// The state after all records.
    pub(super) state: State,
    /// The state after the durable records.
    disk: State,
    pending: VecDeque<Pending>,
    /// The last index up to which the log is unchanged since the node's latest promise.
    pub(super) promised_log: Index,
    /// The commit index with which the node started. The application's own disk may contribute to it.
    pub(super) recovered: Index,
}

/// A record that is not durable yet.
struct Pending {
    ticket: Option<Ticket>,
    /// The state after this record.
    after: State,
    /// The last index up to which the record leaves the log unchanged.
    kept: Index,
}

impl Storage {
    /// Notes the record that has led to the current state, and that leaves the log unchanged up to `kept`.
    pub(super) fn issue(&mut self, ticket: Option<Ticket>, kept: Index) {
        self.promised_log = self.promised_log.min(kept);
        self.pending.push_back(Pending { ticket, after: self.state, kept });
    }

    pub(super) fn acknowledge(&mut self, upto: Ticket) {
        let last = self.pending.iter().rposition(|record| record.ticket.is_some_and(|ticket| ticket <= upto));
        let Some(last) = last else { return };
        self.disk = self.pending[last].after;
        self.pending.drain(..=last);
    }
}

impl NodeStep<'_> {
    pub(super) const fn state(&self) -> State {
        self.node.storage.state
    }

    pub(super) const fn disk(&self) -> State {
        self.node.storage.disk
    }

    /// The last index up to which the current log survives any crash.
    pub(super) fn durable(&self) -> Index {
        self.node.storage.pending.iter().map(|record| record.kept).fold(self.disk().log.index, Index::min)
    }

    /// The entry at `index` of this node's log.
    pub(super) fn entry(&self, index: Index) -> Option<LogId> {
        self.history.prefix(self.state().log, index)
    }

    pub(super) fn holds(&self, id: LogId) -> bool {
        self.entry(id.index) == Some(id)
    }

    /// The node starts from `image`, which must be the result of a prefix of its records.
    pub(super) fn recover(&mut self, log: &Log, image: &Image) -> Checked {
        let ballot = image.entries.back().map_or(image.base.ballot, |entry| entry.ballot);
        let state = State {
            incarnation: crate::paxos::log::starts(image.incarnation),
            promised: image.promised,
            vote: image.vote,
            log: LogId { ballot, index: image.last() },
            committed: image.committed,
            snapshot: image.snapshot.as_ref().map_or(Index::ZERO, |snapshot| snapshot.last.index),
            base: image.base.index,
        };

        let is_recorded =
            self.disk() == state || self.node.storage.pending.iter().any(|record| record.after == state);
        let is_first_start = self.node.stage.is_none();
        rule(
            is_first_start || is_recorded,
            "a node recovers its durable records, and a prefix of the others",
        )?;

        let pending = VecDeque::new();
        let promised_log = state.log.index;
        let recovered = self.committed;
        *self.node = Node {
            stage: Some((self.identity.stage, self.identity.cluster)),
            storage: Storage { state, disk: state, pending, promised_log, recovered },
            epoch: self.history.epoch_after(self.committed),
            committed: state.committed,
            delivered: log.status().delivered,
            leads: None,
        };

        self.forget_reads();
        Ok(())
    }

    pub(super) fn begin_incarnation(&mut self, number: u64) -> Checked {
        rule(number > self.state().incarnation, "each start has a new incarnation")?;
        self.node.storage.state.incarnation = number;
        Ok(())
    }

    pub(super) const fn repeat_incarnation(&self, number: u64) -> Checked {
        rule(number == self.state().incarnation, "only a start changes the incarnation")
    }

    /// Checks that the incarnation in a request is durable. Otherwise the node could reuse it after a
    /// restart, and mistake an old response for a new one.
    pub(super) const fn use_incarnation(&self, number: u64) -> Checked {
        let is_durable = number == self.state().incarnation && number == self.disk().incarnation;
        rule(is_durable, "a request names the current incarnation, once that is durable")
    }
}
