//! The pending calls of this node. Each is retried until it has an outcome; the shards' sessions ensure that
//! it is applied only once.

use std::{
    collections::BTreeMap,
    hash::{Hash, Hasher},
    mem,
    time::Duration,
};

use quorate_machine::{NodeId, OutboxOf, Rng, Tag, Time, pacer::Sent};
use quorate_raft::ClusterVersion;

use super::{
    Event, Node, Reply,
    command::Call,
    encoded::Form,
    full_logs::FullLogs,
    retransmit::{Flows, InFlight, Kind},
    retry_queue::RetryQueue,
    timers::Timers,
    view::View,
};
use crate::{
    Error, Settings,
    directory::Table,
    export::Export,
    id::{CallId, DIRECTORY, GroupId},
    queue_map::QueueMap,
    request::{Answer, Change, LOG_FULL, Outcome, Read, Request, Share},
    small_bytes::SmallBytes,
    state::decode,
};

/// The backoff before a retry starts at this fraction of a heartbeat, and doubles with each attempt.
const BACKOFF_DIVISOR: u32 = 64;
const BACKOFF_DOUBLINGS_MAX: u32 = 8;

#[derive(Clone)]
pub(super) struct Calls {
    node: NodeId,
    /// How many times this node has started. It is `None` until that is durable, and no call is sent
    /// meanwhile, because a crash could cause call ids to be reused.
    pub(super) start: Option<u64>,
    next_number: u64,
    /// The pending calls, by number.
    waiting: QueueMap<u64, PendingCall>,
    timers: Timers,
    /// Two queues, indexed by [`PendingCall::queue`].
    retry_queues: [RetryQueue; 2],
    pub(super) flows: Flows,
    full_logs: FullLogs,
    rng: Rng,
    /// The load of all pending calls, and of those that are stalled.
    pending: Load,
    stalled: Load,
    started_at: Time,
}

#[derive(Clone, Copy, Default)]
struct Load {
    calls: usize,
    bytes: usize,
}

#[derive(Clone)]
struct PendingCall {
    tag: Tag,
    call: Call,
    form: Form,
    attempts: u32,
    /// The attempt that awaits a response. `None` before the first attempt, and after a request to retry.
    in_flight: Option<InFlight>,
    /// Whether a leader has asked for a retry that has not been sent yet.
    is_rejected: bool,
    /// Whether a leader has reported that the call needs a stale lock.
    needs_stale_lock: bool,
    /// Whether the call needed a stale lock or an unavailable shard when it was last due.
    is_stalled: bool,
    /// The size of the call as it was submitted.
    bytes: usize,
    due_at: Time,
    expires_at: Time,
    /// The outcome of each change of a transaction. Other calls end with their first outcome.
    outcomes: Vec<Option<Outcome>>,
}

impl Calls {
    pub(super) fn new(node: NodeId, rng: Rng, now: Time) -> Self {
        Self {
            node,
            start: None,
            next_number: 0,
            waiting: QueueMap::default(),
            timers: Timers::default(),
            retry_queues: Default::default(),
            flows: Flows::default(),
            full_logs: FullLogs::default(),
            rng,
            pending: Load::default(),
            stalled: Load::default(),
            started_at: now,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) const fn are_full(&self, settings: &Settings) -> bool {
        self.pending.calls >= settings.calls_max || self.pending.bytes >= settings.calls_bytes_max
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.timers.deadline()
    }

    pub(super) fn oldest(&self) -> Option<CallId> {
        let number = self.waiting.first_key().unwrap_or(self.next_number);
        Some(CallId { node: self.node, start: self.start?, number })
    }

    pub(super) fn begin(&mut self, now: Time, tag: Tag, call: Call, form: Form, timeout: Duration) {
        let pending = PendingCall::new(now, tag, call, form, timeout);
        self.pending.add(pending.bytes);
        self.waiting.insert(self.next_number, pending);
        self.timers.add_new(now, self.next_number);
        self.next_number += 1;
    }

    /// The next request to send. Also fails the calls that have timed out.
    pub(super) fn next_due(
        &mut self,
        now: Time,
        view: &View,
        out: &mut OutboxOf<Node>,
    ) -> Option<(GroupId, Request)> {
        let settings = &view.config.settings;
        // After a start, it takes a few heartbeats until the other nodes count as reachable.
        let knows_health = now.since(self.started_at) >= settings.election_timeout;

        loop {
            let number = self.timers.pop_due(now)?;
            let oldest = self.oldest();
            let waiting = self.waiting.get_mut(number)?;
            if waiting.expires_at <= now {
                self.remove(now, number)?.give_up(Error::Unavailable, out);
                continue;
            }

            if let Err(error) = waiting.adapt_encoding(view) {
                self.remove(now, number)?.give_up(error, out);
                continue;
            }

            let mut request = oldest.and_then(|oldest| waiting.request(number, oldest, &view.table));
            if let Some(error) =
                request.as_ref().and_then(|(group, due)| self.full_logs.check(now, *group, due))
            {
                self.remove(now, number)?.give_up(error, out);
                continue;
            }

            let is_unavailable = knows_health
                && request
                    .as_ref()
                    .is_some_and(|(group, request)| needs_unavailable_shard(*group, request, view));

            // Stalled calls may take half of the limits. The other half is for the shards that work.
            let is_stalled = is_unavailable || waiting.needs_stale_lock;
            if is_stalled && !waiting.is_stalled {
                if self.stalled.is_half_of(settings) {
                    self.remove(now, number)?.give_up(Error::Unavailable, out);
                    continue;
                }
                self.stalled.add(waiting.bytes);
            } else if waiting.is_stalled && !is_stalled {
                self.stalled.subtract(waiting.bytes);
            }
            waiting.is_stalled = is_stalled;

            // After a conflict, a transaction waits until older ones on its keys have left the retry queue.
            let queue = &self.retry_queues[waiting.queue()];
            if !is_unavailable && waiting.is_rejected && queue.must_wait(number, &waiting.call) {
                waiting.due_at = waiting.expires_at;
                self.timers.add(waiting.due_at, number);
                continue;
            }

            if request.is_some()
                && let Err(error) = waiting.form.check_version(&waiting.call, view.is_upgraded())
            {
                if view.version == ClusterVersion::Previous {
                    self.remove(now, number)?.give_up(error, out);
                    continue;
                }
                request = None;
            }

            // A transaction that cannot commit would only lock keys in its other shards.
            if is_unavailable && matches!(request, Some((_, Request::Transact(_)))) {
                request = None;
            }
            if let Some((group, due)) = &request
                && !waiting.should_send(now, *group, due, &mut self.flows, view)
            {
                request = None;
            }

            if request.is_some() {
                waiting.attempts = waiting.attempts.saturating_add(1);
            }
            waiting.due_at = waiting.next_attempt_at(now, is_unavailable, settings);
            self.timers.add(waiting.due_at, number);

            // If the previous attempt got no response, a shard may be down. The call then leaves the retry
            // queue, so that it does not hold up others.
            let was_rejected = mem::take(&mut waiting.is_rejected);
            if !was_rejected || is_unavailable {
                self.leave_retry_queue(now, number);
            }
            if request.is_some() {
                return request;
            }
        }
    }

    pub(super) fn on_answer(
        &mut self,
        now: Time,
        call: CallId,
        answer: Answer,
        view: &View,
        out: &mut OutboxOf<Node>,
    ) {
        let is_from_this_start = call.node == self.node && Some(call.start) == self.start;
        if !is_from_this_start {
            return;
        }

        let Some(waiting) = self.waiting.get_mut(call.number) else { return };
        match answer {
            _ if answer == Answer::STALE_LOCK => self.on_stale_lock(now, call.number),
            Answer::Outcome(LOG_FULL, outcome) => {
                if let (Some(in_flight), Err(Error::Invalid(why))) = (waiting.in_flight, outcome) {
                    self.full_logs.insert(in_flight.group, now + view.config.settings.call_timeout, why);
                }
            }
            Answer::Outcome(index, outcome) if !waiting.is_ahead_of(&view.table, &outcome) => {
                let Some(result) = waiting.complete(index, outcome) else { return };
                if let Some(in_flight) = waiting.in_flight {
                    let replies = result.as_deref().unwrap_or_default();
                    let reply_bytes = replies.iter().map(|reply| reply.bytes.len()).sum();
                    self.flows.on_response(now, in_flight, reply_bytes, view);
                }

                out.emit(Event::Done { tag: waiting.tag, result });
                self.timers.cancel(waiting.due_at, call.number);
                self.remove(now, call.number);
            }
            Answer::Outcome(..) | Answer::Again => self.retry_after_backoff(now, call.number, view),
        }
    }

    /// A random backoff keeps conflicting transactions from colliding again.
    fn retry_after_backoff(&mut self, now: Time, number: u64, view: &View) {
        let Some(waiting) = self.waiting.get_mut(number) else { return };
        if let Some(in_flight) = waiting.in_flight.take() {
            self.flows.on_response(now, in_flight, 0, view);
        }
        waiting.is_rejected = true;
        self.retry_queues[waiting.queue()].join(number, &waiting.call);

        let doublings = waiting.attempts.min(BACKOFF_DOUBLINGS_MAX);
        let backoff_max = view.config.settings.heartbeat / BACKOFF_DIVISOR * (1 << doublings);
        let retry_at = now + self.rng.span(backoff_max / 4..backoff_max);
        self.advance_retry(retry_at, number);
    }

    /// Moves a call to the queue of those that need a stale lock.
    fn on_stale_lock(&mut self, now: Time, number: u64) {
        if self.waiting.get(number).is_some_and(|waiting| waiting.needs_stale_lock) {
            return;
        }
        self.leave_retry_queue(now, number);
        let Some(waiting) = self.waiting.get_mut(number) else { return };
        waiting.needs_stale_lock = true;
        if waiting.is_rejected {
            self.retry_queues[waiting.queue()].join(number, &waiting.call);
            self.advance_retry(now, number);
        }
    }

    fn remove(&mut self, now: Time, number: u64) -> Option<PendingCall> {
        self.leave_retry_queue(now, number);
        let waiting = self.waiting.remove(number)?;
        self.pending.subtract(waiting.bytes);
        if waiting.is_stalled {
            self.stalled.subtract(waiting.bytes);
        }
        Some(waiting)
    }

    fn leave_retry_queue(&mut self, now: Time, number: u64) {
        if self.retry_queues.iter().all(RetryQueue::is_empty) {
            return;
        }
        let Some(waiting) = self.waiting.get(number) else { return };
        for next in self.retry_queues[waiting.queue()].leave(number, &waiting.call) {
            self.advance_retry(now, next);
        }
    }

    /// If a leader has rejected the call, makes its retry due at this time, unless it is due earlier.
    fn advance_retry(&mut self, at: Time, number: u64) {
        let Some(waiting) = self.waiting.get_mut(number) else { return };
        if waiting.is_rejected && at < waiting.due_at {
            self.timers.cancel(waiting.due_at, number);
            waiting.due_at = at;
            self.timers.add(at, number);
        }
    }

    /// Frees the memory that a burst of calls has left.
    pub(super) fn shrink_if_idle(&mut self) {
        if self.waiting.is_empty() {
            self.waiting = QueueMap::default();
            self.timers = Timers::default();
        }
    }

    pub(super) fn give_up(&mut self, out: &mut OutboxOf<Node>) {
        self.timers = Timers::default();
        self.pending = Load::default();
        self.stalled = Load::default();
        for (_, waiting) in mem::take(&mut self.waiting).iter() {
            waiting.give_up(Error::Stopped, out);
        }
    }

    pub(super) fn digest(&self, mut hasher: &mut dyn Hasher) {
        (self.start, self.next_number, &self.retry_queues).hash(&mut hasher);
        for (number, PendingCall { call, attempts, outcomes, .. }) in self.waiting.iter() {
            (number, call, attempts, outcomes).hash(&mut hasher);
        }
    }
}

impl Load {
    const fn add(&mut self, bytes: usize) {
        self.calls += 1;
        self.bytes += bytes;
    }

    const fn subtract(&mut self, bytes: usize) {
        self.calls -= 1;
        self.bytes -= bytes;
    }

    const fn is_half_of(self, settings: &Settings) -> bool {
        self.calls >= settings.calls_max.div_ceil(2) || self.bytes >= settings.calls_bytes_max.div_ceil(2)
    }
}

/// Whether this request needs a shard of which this node reaches no majority.
fn needs_unavailable_shard(group: GroupId, request: &Request, view: &View) -> bool {
    let is_unavailable = |group: GroupId| {
        view.table.parts.get(&group).is_some_and(|shard| {
            // During a move, the voters may still be fewer than the target.
            let voters = if shard.outgoing.is_some() {
                shard.target.len().min(shard.founders.len())
            } else {
                shard.target.len()
            };
            let reachable = shard.replicas().filter(|replica| view.reaches(replica.node)).count();
            2 * reachable <= voters
        })
    };
    let Request::Transact(shares) = request else { return is_unavailable(group) };
    shares.iter().any(|(group, _)| is_unavailable(*group))
}

impl PendingCall {
    fn new(now: Time, tag: Tag, call: Call, form: Form, timeout: Duration) -> Self {
        let outcomes = match &call {
            Call::Write(changes) if changes.len() > 1 => vec![None; changes.len()],
            Call::Write(_) | Call::Read { .. } | Call::Edit(_) | Call::Refresh | Call::Export(..) => {
                Vec::new()
            }
        };
        let bytes = match &call {
            Call::Read { key, query } => key.len() + query.len(),
            Call::Write(changes) => changes.iter().map(Change::bytes).sum(),
            Call::Edit(edit) => edit.len(),
            Call::Refresh | Call::Export(..) => 0,
        };

        Self {
            tag,
            call,
            form,
            attempts: 0,
            in_flight: None,
            is_rejected: false,
            needs_stale_lock: false,
            is_stalled: false,
            bytes,
            due_at: now,
            expires_at: now + timeout,
            outcomes,
        }
    }

    /// No request is sent before this node has a table, so each has the cluster's encoding.
    fn adapt_encoding(&mut self, view: &View) -> Result<(), Error> {
        let Some(encoding) = view.table.encoding() else { return Ok(()) };
        self.form.adapt(&mut self.call, encoding, &view.config)
    }

    /// The pause grows by a heartbeat with each attempt, up to half an election timeout.
    fn next_attempt_at(&self, now: Time, is_unavailable: bool, settings: &Settings) -> Time {
        let pause_max = settings.election_timeout / 2;
        let pause = if is_unavailable {
            pause_max
        } else {
            settings.heartbeat.saturating_mul(self.attempts.saturating_add(1)).min(pause_max)
        };
        self.expires_at.min(now + pause)
    }

    /// Calls that need a stale lock have their own queue. They may retry until they time out, and other calls
    /// on their keys must not wait for that.
    fn queue(&self) -> usize {
        usize::from(self.needs_stale_lock)
    }

    /// Whether to send this request of the call now. If so, it counts as sent.
    fn should_send(
        &mut self,
        now: Time,
        group: GroupId,
        request: &Request,
        flows: &mut Flows,
        view: &View,
    ) -> bool {
        let kind = match self.call {
            // An operator's calls are few, and must not wait for the others.
            Call::Edit(_) | Call::Refresh | Call::Export(..) => return true,
            _ if self.is_stalled => Kind::Stalled,
            Call::Read { .. } => Kind::Read,
            Call::Write(_) if matches!(request, Request::Transact(_)) => Kind::Transaction,
            Call::Write(_) => Kind::Write,
        };

        match &mut self.in_flight {
            Some(in_flight) if in_flight.group == group => {
                in_flight.kind = kind;
                flows.should_resend(now, in_flight, self.bytes, view)
            }
            _ => {
                self.in_flight = Some(InFlight { group, kind, sent: Sent::at(now) });
                true
            }
        }
    }

    /// Builds the request for the next attempt. It looks up the shards each time, since ranges split. Returns
    /// `None` while this node has no table.
    fn request(&self, number: u64, oldest: CallId, table: &Table) -> Option<(GroupId, Request)> {
        table.layout?; // the cluster is not bootstrapped yet

        let call = CallId { number, ..oldest };
        let share = |changes| Share { call, oldest: oldest.number, attempt: self.attempts, changes };
        let read = |key, query| Request::Read(Read { call, key, query });

        Some(match self.call.clone() {
            Call::Read { key, query } => (table.part_of(&key)?, read(key, query)),
            Call::Export(group, step) => (group, Request::Export(Export { call, step })),
            Call::Refresh => (DIRECTORY, read(SmallBytes::default(), SmallBytes::default())),
            Call::Edit(edit) => {
                let change = Change { index: 0, key: SmallBytes::default(), encoded: edit.into() };
                (DIRECTORY, Request::Write(share(vec![change])))
            }
            Call::Write(changes) => {
                let first = table.part_of(&changes.first()?.key)?;
                if changes.iter().skip(1).all(|change| table.part_of(&change.key) == Some(first)) {
                    return Some((first, Request::Write(share(changes))));
                }

                let mut by_shard = BTreeMap::<_, Vec<_>>::new();
                for change in changes {
                    by_shard.entry(table.part_of(&change.key)?).or_default().push(change);
                }
                let shares = by_shard.into_iter().map(|(group, changes)| (group, share(changes))).collect();
                (first, Request::Transact(shares))
            }
        })
    }

    /// The directory replies with its version. The call stays pending until this node has that version, so
    /// that its status shows the effect.
    fn is_ahead_of(&self, table: &Table, outcome: &Outcome) -> bool {
        let is_later = |reply: &SmallBytes| decode(reply).is_ok_and(|version: u64| version > table.version);
        self.is_for_directory() && outcome.as_ref().is_ok_and(is_later)
    }

    const fn is_for_directory(&self) -> bool {
        matches!(self.call, Call::Edit(_) | Call::Refresh)
    }

    /// Stores an outcome. Returns the result of the call if that was the last one, or a rejection.
    fn complete(&mut self, index: usize, outcome: Outcome) -> Option<Result<Vec<Reply>, Error>> {
        if self.is_for_directory() || matches!(outcome, Err(Error::Rejected { .. })) {
            return Some(outcome.map(|_| Vec::new()));
        }

        let encoding = self.form.encoding;
        let reply = |bytes| Reply { bytes, encoding };
        if self.outcomes.is_empty() {
            return (index == 0).then(|| outcome.map(|bytes| vec![reply(bytes)]));
        }

        *self.outcomes.get_mut(index)? = Some(outcome);
        let is_complete = self.outcomes.iter().all(Option::is_some);
        is_complete.then(|| self.outcomes.drain(..).flatten().map(|outcome| outcome.map(reply)).collect())
    }

    /// Fails the call. A write that was sent may still be applied.
    fn give_up(&self, without_effect: Error, out: &mut OutboxOf<Node>) {
        let may_apply = self.attempts > 0 && matches!(self.call, Call::Write(_) | Call::Edit(_));
        let error = if may_apply { Error::Unknown } else { without_effect };
        out.emit(Event::Done { tag: self.tag, result: Err(error) });
    }
}
