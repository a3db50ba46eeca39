//! Combines a detached node and its slow applier into one state machine, which the simulator can run.

use core::{fmt::Debug, hash::Hasher, mem};
use std::collections::VecDeque;

use quorate_machine::{
    Aside, Clock, Durable, Effect, Input, InputOf, Machine, OutboxOf, Rng, Seed, Tag, Time,
};
use quorate_raft::{Image, Record, Role};
use quorate_replica::{
    RecoverError, Replicated,
    detached::{Command, Detached, Done, Event, Job},
};

pub(crate) type SumQuery<S> = fn(&<S as Replicated>::State) -> i64;
type Inner<S> = Detached<S, SumQuery<S>>;

/// An applier, and the time that its work takes.
pub(crate) trait Worker<S: Replicated>: Sized {
    type Config;

    /// Also returns the configuration of the node.
    fn start(config: Self::Config, rng: Rng) -> (Self, S::Config);
    fn replay_long_log(&mut self, _: &mut Inner<S>) {}
    fn push(&mut self, now: Time, job: Job<SumQuery<S>>);
    /// Does work that is due. Reports each result, and when it may reach the node.
    fn work(&mut self, now: Time, report: impl FnMut(Time, Done<S::Reply, i64>));
    fn deadline(&self) -> Option<Time>;
    fn digest(&self, _: &mut dyn Hasher) {}
}

/// The progress of replaying a long log after a restart. The replay happens in the first step and not in
/// `recover`, because the simulator expects `recover` to leave the image unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replay {
    Skipped,
    Pending,
    Done,
}

#[derive(Clone, Debug)]
pub(crate) struct Slow<S: Replicated<Message: Clone + Debug>, W> {
    clock: Clock,
    pub(crate) inner: Inner<S>,
    pub(super) worker: W,
    /// The applier's results, and when they reach the node.
    pub(super) done: VecDeque<(Time, Done<S::Reply, i64>)>,
    /// Whether a read waits for the next wake, in which the node submits it to Raft.
    has_new_read: bool,
    /// Whether the node has served a read under its lease, without a quorum round trip.
    pub(super) has_read_by_lease: bool,
    pub(super) replay: Replay,
    inner_outbox: Aside<OutboxOf<Inner<S>>>,
}

impl<S: Replicated<Message: Clone + Debug>, W: Worker<S>> Slow<S, W> {
    /// Steps the node. Its jobs go to the applier, and its other effects go to `out`.
    fn step_node(&mut self, now: Time, input: InputOf<Inner<S>>, out: &mut OutboxOf<Self>) {
        out.embed(
            &mut self.inner_outbox,
            |inner_outbox| self.inner.step(now, input, inner_outbox),
            |effect, out| match effect {
                Effect::Send { to, message } => out.send(to, message),
                Effect::Persist { ticket, record } => out.place_record(ticket, record),
                Effect::Emit(Event::Tell(event)) => out.emit(event),
                Effect::Emit(Event::Work(job)) => self.worker.push(now, job),
            },
        );
    }

    /// Whether the node leads other voters, and Raft has no command that waits for them.
    fn is_idle_leader(&self) -> bool {
        let status = self.inner.raft().status();
        let voters = self.inner.raft().members().voters();
        status.role == Role::Leader && status.outstanding == 0 && !voters.has_quorum(|id| id == status.id)
    }
}

impl<S: Replicated<Message: Clone + Debug>, W: Worker<S>> Machine for Slow<S, W> {
    type Message = S::Message;
    type Command = quorate_replica::Command<S::Command, SumQuery<S>>;
    type Record = Record;
    type Event = quorate_replica::Event<S::Reply, i64>;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        if self.replay == Replay::Pending {
            self.worker.replay_long_log(&mut self.inner);
            let was_long = self.inner.counters().compactions > 0;
            self.replay = if was_long { Replay::Done } else { Replay::Skipped };
        }

        // Deliver the applier's results that are due.
        let now = self.clock.advance(now);
        while self.done.front().is_some_and(|(at, _)| *at <= now) {
            let Some((_, done)) = self.done.pop_front() else { break };
            self.step_node(now, Input::Submit { tag: Tag(0), command: Command::Done(done) }, out);
        }

        let is_read = matches!(input, Input::Submit { command: quorate_replica::Command::Read(_), .. });
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Submit { tag, command } => Input::Submit { tag, command: Command::Ask(command) },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
        };

        let submits_read = matches!(input, Input::Wake) && mem::take(&mut self.has_new_read);
        let outstanding_before = self.inner.outstanding();
        self.step_node(now, input, out);
        self.has_new_read |= is_read && self.inner.outstanding() > outstanding_before;

        // If Raft has completed a read in the same wake that submitted it, the read has needed no quorum, so
        // it has used the lease. The node still counts it as outstanding until the applier has executed it.
        self.has_read_by_lease |=
            submits_read && self.inner.outstanding() == outstanding_before && self.is_idle_leader();

        // Let the applier work. Its results reach the node in the order in which they were produced.
        self.worker.work(now, |at, done| {
            let at = self.done.back().map_or(at, |(last, _)| at.max(*last));
            self.done.push_back((at, done));
        });
    }

    fn deadline(&self) -> Option<Time> {
        let reported_at = self.done.front().map(|(at, _)| *at);
        [self.inner.deadline(), self.worker.deadline(), reported_at].into_iter().flatten().min()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.inner.digest(hasher);
        hasher.write_usize(self.done.len());
        self.worker.digest(hasher);
    }
}

impl<S: Replicated<Message: Clone + Debug>, W: Worker<S>> Durable for Slow<S, W> {
    type Config = W::Config;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Inner::<S>::absorb(image, record)
    }

    fn recover(config: W::Config, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        let (worker, config) = W::start(config, Rng::new(seed.number()).fork(1));
        Ok(Self {
            clock: Clock::starting(now),
            inner: Inner::recover(config, image, seed, now)?,
            worker,
            done: VecDeque::new(),
            has_new_read: false,
            has_read_by_lease: false,
            replay: Replay::Skipped,
            inner_outbox: Aside::default(),
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        self.inner.checkpoint(record);
    }

    fn expect_checkpoints(&mut self) {
        self.inner.expect_checkpoints();
    }
}
