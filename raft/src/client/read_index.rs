//! Linearizable reads by `ReadIndex` (thesis §6.4), on any node. The node requests an index from the leader.
//! The leader responds once a quorum has confirmed, after the request, that it still leads. The node may
//! serve the read when it has delivered the entries up to that index.

use alloc::{collections::VecDeque, vec::Vec};
use core::hash::{Hash, Hasher};

use quorate_machine::{Aside, NodeId, Tag, Time};

use crate::{
    effects::Effects,
    event::{Command, Event, Refusal},
    id::{Index, LogId},
    message::{Body, Message},
    shared::timeout::{Retry, oldest, pop_front_if},
    state::{Raft, State},
};

/// The reads that wait on this node. Reads that arrive together share one request to the leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reads {
    /// The reads of the next request.
    pending: Vec<Tag>,
    /// When the first of these was submitted.
    since: Time,
    /// Oldest first. They survive a leader change: they are resent to the next leader, which is harmless.
    requests: VecDeque<Request>,
    /// The number of the latest request.
    sequence: u64,
    /// Whether some request was not sent to the current leader yet.
    has_unsent: bool,
    /// How many reads wait, over all requests.
    waiting: usize,
}

#[derive(Clone, Debug)]
struct Request {
    sequence: u64,
    tags: Vec<Tag>,
    since: Time,
    /// When to retransmit the request; `None` if it was not sent to the current leader yet.
    retry: Option<Retry>,
    read_index: Option<Index>,
}

/// A leader's confirmation rounds. Every message to a follower carries the latest round's number, and every
/// response echoes it. A round is confirmed when a quorum has echoed its number or a higher one, which proves
/// that they responded to messages sent after the round began.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rounds {
    /// The latest round's number.
    current: u64,
    /// The requests for the next round.
    pending: Vec<Requester>,
    /// The rounds that are not confirmed yet, oldest first.
    open: VecDeque<Round>,
    /// When the latest confirmed round began.
    confirmed_at: Aside<Option<Time>>,
}

#[derive(Clone, Debug)]
struct Round {
    number: u64,
    /// Every write acknowledged before the round began is at or below this index.
    index: Index,
    requesters: Vec<Requester>,
    begun_at: Time,
}

/// Identifies a read request: the node, its incarnation, and the sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Requester {
    node: NodeId,
    incarnation: u64,
    sequence: u64,
}

impl Reads {
    pub(crate) fn has_read_index(&self, tag: Tag) -> bool {
        self.requests.iter().any(|request| request.read_index.is_some() && request.tags.contains(&tag))
    }

    pub(crate) const fn len(&self) -> usize {
        self.waiting
    }

    pub(crate) fn oldest(&self) -> Time {
        let pending = if self.pending.is_empty() { Time::MAX } else { self.since };
        oldest(&self.requests, |request| request.since).min(pending)
    }

    /// Whether no request is open.
    pub(crate) fn have_no_requests(&self) -> bool {
        self.requests.is_empty()
    }

    /// The leader has changed: marks the requests without a response to be sent again.
    pub(crate) fn on_leader_change(&mut self) {
        for request in self.requests.iter_mut().filter(|request| request.read_index.is_none()) {
            request.retry = None;
            self.has_unsent = true;
        }
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.pending.len(), self.sequence).hash(&mut hasher);
        for request in &self.requests {
            (request.sequence, request.tags.len(), request.retry.is_some(), request.read_index)
                .hash(&mut hasher);
        }
    }
}

impl Rounds {
    pub(crate) const fn current(&self) -> u64 {
        self.current
    }

    pub(crate) fn confirmed_at(&self) -> Option<Time> {
        *self.confirmed_at
    }

    pub(crate) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.current, &self.pending).hash(&mut hasher);
        for round in &self.open {
            (round.number, round.index, &round.requesters).hash(&mut hasher);
        }
    }
}

impl Raft {
    /// Requests a linearizable read (ReadIndex). The outcome is an event with this tag.
    ///
    /// # Errors
    /// If too much is outstanding. Nothing has changed, and the error returns the command.
    pub fn read(&mut self, now: Time, tag: Tag) -> Result<(), (Command, Refusal)> {
        if self.outstanding() >= self.config.outstanding_max {
            return Err((Command::Read, Refusal::Busy));
        }

        self.start_command_timer(now);
        if self.reads.pending.is_empty() {
            self.reads.since = now;
        }
        self.reads.pending.push(tag);
        self.reads.waiting += 1;
        self.flush_soon(now);
        Ok(())
    }

    /// Combines the reads submitted since the last flush into one request, and sends the unsent requests to
    /// the leader. A leader queues them for its own next round.
    pub(crate) fn request_read_index(&mut self, now: Time, out: &mut impl Effects) {
        if !self.reads.pending.is_empty() {
            if let Some(refusal) = self.lasting_refusal() {
                let tags = core::mem::take(&mut self.reads.pending);
                self.reject_reads(tags, refusal, out);
                return;
            }

            self.reads.sequence += 1;
            let request = Request {
                sequence: self.reads.sequence,
                tags: core::mem::take(&mut self.reads.pending),
                since: self.reads.since,
                retry: None,
                read_index: None,
            };
            self.reads.requests.push_back(request);
            self.reads.has_unsent = true;
        }

        if self.reads.has_unsent && self.disk.is_incarnation_durable {
            self.send_read_requests(now, out);
        }
    }

    fn send_read_requests(&mut self, now: Time, out: &mut impl Effects) {
        let Some(leader) = self.leader() else { return };
        self.reads.has_unsent = false;

        let own = self.config.id;
        let incarnation = self.incarnation;
        let mut requests = core::mem::take(&mut self.reads.requests);
        for request in requests.iter_mut().filter(|request| request.retry.is_none()) {
            request.retry = Some(Retry::new(now, self.config.heartbeat));
            let sequence = request.sequence;
            if leader == own {
                self.add_requester(Requester { node: own, incarnation, sequence });
            } else {
                self.send(leader, Body::AskRead { incarnation, sequence }, out);
            }
        }
        self.reads.requests = requests;
    }

    /// Retransmits requests without a response. Called when a message from the leader arrives, which shows
    /// that it is reachable.
    pub(crate) fn retransmit_reads(&mut self, now: Time, leader: NodeId, out: &mut impl Effects) {
        let term = self.term();
        let incarnation = self.incarnation;
        for request in self.reads.requests.iter_mut().filter(|request| request.read_index.is_none()) {
            let Some(retry) = &mut request.retry else { continue };
            if retry.is_due(now) {
                let body = Body::AskRead { incarnation, sequence: request.sequence };
                out.send(leader, Message { term, body });
            }
        }
    }

    pub(crate) fn on_ask_read(&mut self, now: Time, from: NodeId, incarnation: u64, sequence: u64) {
        self.on_follower_command(now);
        let max = self.config.outstanding_max;
        let Some(leading) = self.leading() else { return };

        let held = leading.rounds.open.iter().map(|round| round.requesters.len()).sum::<usize>();
        if held + leading.rounds.pending.len() < max {
            self.add_requester(Requester { node: from, incarnation, sequence });
            self.flush_soon(now);
        }
    }

    fn add_requester(&mut self, requester: Requester) {
        if let Some(leading) = self.leading_mut() {
            leading.rounds.pending.push(requester);
        }
    }

    pub(crate) fn round(&self) -> u64 {
        self.leading().map_or(0, |leading| leading.rounds.current)
    }

    /// Begins a round for the requests that have arrived. Returns whether there are any.
    pub(crate) fn open_round(&mut self, now: Time) -> bool {
        let has_requests = self.leading().is_some_and(|leading| !leading.rounds.pending.is_empty());
        if has_requests {
            self.begin_round(now);
        }
        has_requests
    }

    pub(crate) fn begin_round(&mut self, now: Time) {
        let (requesters, index) = self.take_requesters();
        let Some(leading) = self.leading_mut() else { return };
        leading.rounds.current += 1;
        leading.rounds.open.push_back(Round {
            number: leading.rounds.current,
            index,
            requesters,
            begun_at: now,
        });
    }

    /// The requests that have arrived, and their read index.
    ///
    /// That is the commit index, but at least the leader's no-op: before that is committed, the leader does
    /// not know which earlier entries are (§6.4, step 1).
    pub(crate) fn take_requesters(&mut self) -> (Vec<Requester>, Index) {
        let committed = self.committed;
        let Some(leading) = self.leading_mut() else { return (Vec::new(), committed) };
        (core::mem::take(&mut leading.rounds.pending), committed.max(leading.noop))
    }

    /// Responds to the requests of every round that a quorum has confirmed (§6.4, step 3).
    #[inline]
    pub(crate) fn confirm_reads(&mut self, out: &mut impl Effects) {
        if self.leading().is_some_and(|leading| !leading.rounds.open.is_empty()) {
            self.confirm_open_rounds(out);
        }
    }

    fn confirm_open_rounds(&mut self, out: &mut impl Effects) {
        let own = self.membership.own_slot();
        let State::Leader(leading) = &mut self.state else { return };
        let current = leading.rounds.current;
        let peers = &leading.peers;
        let echoed =
            |slot: usize| if slot == own { current } else { peers.get(slot).map_or(0, |peer| peer.round) };
        let confirmed = self.membership.voters().committed_by_slot(echoed);

        while let Some(round) = self.pop_confirmed(confirmed) {
            if let Some(leading) = self.leading_mut() {
                *leading.rounds.confirmed_at = Some(round.begun_at);
            }
            for requester in round.requesters {
                self.send_read_index(requester, round.index, out);
            }
        }
        self.complete_reads(out);
    }

    fn pop_confirmed(&mut self, confirmed: u64) -> Option<Round> {
        pop_front_if(&mut self.leading_mut()?.rounds.open, |round| round.number <= confirmed)
    }

    pub(crate) fn send_read_index(&mut self, requester: Requester, index: Index, out: &mut impl Effects) {
        let Requester { node, incarnation, sequence } = requester;
        if node == self.config.id {
            self.on_answered_read(incarnation, sequence, index, out);
        } else {
            self.send(node, Body::AnsweredRead { incarnation, sequence, index }, out);
        }
    }

    /// The leader's entry at a read index is of its own term. If this node has committed another one there, its
    /// state is not the leader's, although it has reached the index. The append that shows this may come later.
    pub(crate) fn on_leaders_read_index(
        &mut self,
        from: NodeId,
        incarnation: u64,
        sequence: u64,
        index: Index,
        out: &mut impl Effects,
    ) {
        if !self.contradicts_committed(LogId { term: self.term(), index }) {
            self.on_answered_read(incarnation, sequence, index, out);
        } else if incarnation == self.incarnation && self.leader() == Some(from) {
            self.on_conflict(from, index, index, out);
        }
    }

    fn on_answered_read(&mut self, incarnation: u64, sequence: u64, index: Index, out: &mut impl Effects) {
        if incarnation != self.incarnation {
            return;
        }

        let is_meant = |request: &&mut Request| request.sequence == sequence && request.read_index.is_none();
        if let Some(request) = self.reads.requests.iter_mut().find(is_meant) {
            request.read_index = Some(index);
            self.complete_reads(out);
        }
    }

    /// Reports the reads whose index was delivered.
    #[inline]
    pub(crate) fn complete_reads(&mut self, out: &mut impl Effects) {
        if !self.reads.have_no_requests() {
            self.complete_waiting_reads(out);
        }
    }

    fn complete_waiting_reads(&mut self, out: &mut impl Effects) {
        let delivered = self.delivered;
        let reads = &mut self.reads;
        reads.requests.retain(|request| {
            let Some(index) = request.read_index.filter(|index| *index <= delivered) else { return true };
            reads.waiting -= request.tags.len();
            for tag in &request.tags {
                out.emit(Event::Readable { tag: *tag, index });
            }
            false
        });
    }

    pub(crate) fn expire_reads(&mut self, now: Time, out: &mut impl Effects) {
        let timeout = self.config.outcome_timeout;
        let is_due = |request: &Request| request.since + timeout <= now;
        while let Some(request) = pop_front_if(&mut self.reads.requests, is_due) {
            self.reject_reads(request.tags, self.timeout_reason(Refusal::Unconfirmed), out);
        }
    }

    /// Rejects the reads of all requests, even of those that have their read index.
    pub(crate) fn reject_all_reads(&mut self, refusal: Refusal, out: &mut impl Effects) {
        while let Some(request) = self.reads.requests.pop_front() {
            self.reject_reads(request.tags, refusal, out);
        }
    }

    #[cold]
    fn reject_reads(&mut self, tags: Vec<Tag>, refusal: Refusal, out: &mut impl Effects) {
        self.reads.waiting -= tags.len();
        for tag in tags {
            out.emit(Event::Refused { tag, command: Command::Read, refusal });
        }
    }
}
