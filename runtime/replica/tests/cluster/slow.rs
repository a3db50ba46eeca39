//! Combines a detached node and its slow applier into one state machine, which the simulator can run.

use core::{fmt::Debug, hash::Hasher, mem};
use std::collections::VecDeque;

use quorate_machine::{
    Aside, Clock, Durable, Effect, Input, InputOf, Machine, OutboxOf, Rng, Seed, Tag, Time,
};
use quorate_raft::{Image, Record, Role};
use quorate_replica::{
    RecoverError, Replicated,
    detached::{Command, Completions, Detached, Done, Event, Job},
};

use super::mailbox::Mailbox;

pub(crate) type SumQuery<S> = fn(&<S as Replicated>::State) -> i64;
pub(super) type Inner<S> = Detached<S, SumQuery<S>>;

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
    done: VecDeque<(Time, Done<S::Reply, i64>)>,
    /// With a mailbox, the results take the same path as in a service. Otherwise each is submitted immediately.
    mailbox: Option<Mailbox<S::Reply>>,
    /// The results that the node takes after a wake can make it due again, but only for the next turn.
    next_turn_at: Time,
    /// Whether a read waits for the next wake, in which the node submits it to Raft.
    has_new_read: bool,
    /// Whether the node has served a read under its lease, without a quorum round trip.
    pub(super) has_read_by_lease: bool,
    pub(super) replay: Replay,
    inner_outbox: Aside<OutboxOf<Inner<S>>>,
}

impl<S: Replicated<Message: Clone + Debug, Reply: Clone> + Clone, W: Worker<S>> Slow<S, W> {
    pub(crate) fn enable_mailbox(&mut self) {
        self.mailbox = Some(Mailbox::new());
    }

    /// Whether the applier has results that the node has not taken.
    pub(super) fn has_results(&self) -> bool {
        !self.done.is_empty() || self.mailbox.as_ref().is_some_and(|mailbox| mailbox.has_results)
    }

    /// Steps the node. Its jobs go to the applier, and its other effects go to `out`.
    fn step_node(&mut self, now: Time, input: InputOf<Inner<S>>, out: &mut OutboxOf<Self>) {
        out.embed(
            &mut self.inner_outbox,
            |inner_outbox| self.inner.step(now, input, inner_outbox),
            |effect, out| match effect {
                Effect::Send { to, message } => out.send(to, message),
                Effect::Persist { ticket, record } => out.place_record(ticket, record),
                Effect::Emit(Event::Tell(event)) => {
                    let is_awaited = match (&mut self.mailbox, event.tag()) {
                        (Some(mailbox), Some(tag)) => mailbox.remove_caller(tag),
                        _ => true,
                    };
                    if is_awaited {
                        out.emit(event);
                    }
                }
                Effect::Emit(Event::Work(job)) => self.worker.push(now, job),
            },
        );
    }

    fn due_result(&mut self, now: Time) -> Option<Done<S::Reply, i64>> {
        self.done.pop_front_if(|(at, _)| *at <= now).map(|(_, done)| done)
    }

    fn submit_result(&mut self, now: Time, done: Done<S::Reply, i64>, out: &mut OutboxOf<Self>) {
        self.step_node(now, Input::Submit { tag: Tag(0), command: Command::Done(done) }, out);
    }

    fn pass_input(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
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
    }

    /// Posts the results that are due. The node then gets a turn only if it has an input, or a result is urgent.
    fn step_as_service(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let mut has_posted = false;
        while let Some(done) = self.due_result(now) {
            has_posted = true;
            if let Some(reply) = self.mailbox().post(done) {
                out.emit(reply);
            }
        }

        if matches!(input, Input::Wake) {
            self.next_turn_at = now.next();
        }

        // A caller's command follows the results. Messages, tickets and wakes overtake them.
        if let Input::Submit { tag, command } = &input {
            self.mailbox().add_caller(*tag, command);
            self.take_results(now, out);
        }

        let has_input = !matches!(input, Input::Wake) || self.inner.deadline().is_some_and(|at| at <= now);
        if has_input {
            self.pass_input(now, input, out);
        } else if self.mailbox().is_urgent() {
            self.submit_result(now, Completions::wake_up(), out);
        } else {
            if has_posted {
                self.mailbox.as_ref().unwrap().assert_nothing_waits(now, &self.inner);
            }
            return;
        }

        self.take_results(now, out);
        self.mailbox.as_mut().unwrap().follow(&self.inner);
    }

    fn take_results(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        while let Some(done) = self.mailbox().pop() {
            self.submit_result(now, done, out);
        }
    }

    const fn mailbox(&mut self) -> &mut Mailbox<S::Reply> {
        self.mailbox.as_mut().unwrap()
    }

    /// Whether the node leads other voters, and Raft has no command that waits for them.
    fn is_idle_leader(&self) -> bool {
        let status = self.inner.raft().status();
        let voters = self.inner.raft().members().voters();
        status.role == Role::Leader && status.outstanding == 0 && !voters.has_quorum(|id| id == status.id)
    }
}

impl<S: Replicated<Message: Clone + Debug, Reply: Clone> + Clone, W: Worker<S>> Machine for Slow<S, W> {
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

        let now = self.clock.advance(now);
        if self.mailbox.is_some() {
            self.step_as_service(now, input, out);
        } else {
            while let Some(done) = self.due_result(now) {
                self.submit_result(now, done, out);
            }
            self.pass_input(now, input, out);
        }

        // Let the applier work. Its results reach the node in the order in which they were produced.
        self.worker.work(now, |at, done| {
            let at = self.done.back().map_or(at, |(last, _)| at.max(*last));
            self.done.push_back((at, done));
        });
    }

    fn deadline(&self) -> Option<Time> {
        let reported_at = self.done.front().map(|(at, _)| *at);
        let node_at = self.inner.deadline().map(|at| at.max(self.next_turn_at));
        [node_at, self.worker.deadline(), reported_at].into_iter().flatten().min()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.inner.digest(hasher);
        hasher.write_usize(self.done.len());
        self.worker.digest(hasher);
    }
}

impl<S: Replicated<Message: Clone + Debug, Reply: Clone> + Clone, W: Worker<S>> Durable for Slow<S, W> {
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
            mailbox: None,
            next_turn_at: Time::ZERO,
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
