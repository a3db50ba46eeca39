//! A detached node and its applier as one machine.

use core::{hash::Hasher, time::Duration};
use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use quorate_machine::{Aside, Clock, Durable, Effect, Input, InputOf, Machine, OutboxOf, Rng, Tag, Time};
use quorate_raft::{Image, Record};
use quorate_replica::{
    RecoverError,
    detached::{Command, Detached, Done, Event},
    persistent::{Applier, Message, Persistent},
};

use super::database::Database;

type Look = fn(&Database) -> i64;
type Reply = (u64, i64);
type Inner = Detached<Persistent<Database>, Look>;
pub(crate) type NodeCommand = quorate_replica::Command<i64, Look>;
pub(crate) type NodeEvent = quorate_replica::Event<Reply, i64>;

/// Each unit of the applier's work takes some time, and its result is delayed further.
///
/// Clones share the applier and its database, so this machine is for random runs, not for the explorer.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    clock: Clock,
    pub(crate) inner: Inner,
    applier: Rc<RefCell<Applier<Database, Look>>>,
    works_at: Option<Time>,
    is_idle: bool,
    done: VecDeque<(Time, Done<Reply, i64>)>,
    /// The longest time for a part of the work. Most take far less.
    pause_max: Duration,
    rng: Rng,
    out: Aside<OutboxOf<Inner>>,
}

impl Node {
    fn feed(&mut self, now: Time, input: InputOf<Inner>, out: &mut OutboxOf<Self>) {
        let Self { inner, applier, works_at, is_idle, out: scratch, .. } = self;
        out.embed(
            scratch,
            |out| inner.step(now, input, out),
            |effect, out| match effect {
                Effect::Send { to, message } => out.send(to, message),
                Effect::Persist { ticket, record } => out.place_record(ticket, record),
                Effect::Emit(Event::Tell(event)) => out.emit(event),
                Effect::Emit(Event::Work(job)) => {
                    applier.borrow_mut().push(job);
                    if *is_idle {
                        (*works_at, *is_idle) = (Some(now), false);
                    }
                }
            },
        );
    }

    /// Does all work that is due. A late wake finds several parts.
    fn work(&mut self, now: Time) {
        while let Some(at) = self.works_at.filter(|at| *at <= now) {
            let done = self.applier.borrow_mut().work(now);
            self.is_idle = done.is_none();
            let Some(done) = done else {
                self.works_at = self.applier.borrow().deadline();
                return;
            };
            self.works_at = Some(at + self.pause());
            let reported_at = now + self.pause();
            self.done.push_back((self.done.back().map_or(reported_at, |(at, _)| reported_at.max(*at)), done));
        }
    }

    fn pause(&mut self) -> Duration {
        let shorter = match self.rng.below(100) {
            0 => 1,
            1..=9 => 20,
            _ => 1_000,
        };
        self.rng.span(Duration::from_nanos(1)..self.pause_max / shorter)
    }
}

impl Machine for Node {
    type Message = Message;
    type Command = NodeCommand;
    type Record = Record;
    type Event = NodeEvent;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let now = self.clock.advance(now);
        while self.done.front().is_some_and(|(at, _)| *at <= now) {
            let Some((_, done)) = self.done.pop_front() else { break };
            self.feed(now, Input::Submit { tag: Tag(0), command: Command::Done(done) }, out);
        }
        let input = match input {
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Submit { tag, command } => Input::Submit { tag, command: Command::Ask(command) },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
        };
        self.feed(now, input, out);
        self.work(now);
    }

    fn deadline(&self) -> Option<Time> {
        let reported_at = self.done.front().map(|(at, _)| *at);
        [self.inner.deadline(), self.works_at, reported_at].into_iter().flatten().min()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.inner.digest(hasher);
        hasher.write_usize(self.done.len());
    }
}

impl Durable for Node {
    /// With the longest time for a part of the applier's work.
    type Config = (Applier<Database, Look>, Duration);
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Inner::absorb(image, record)
    }

    fn recover(
        (applier, pause_max): Self::Config,
        image: Image,
        seed: u64,
        now: Time,
    ) -> Result<Self, RecoverError> {
        Ok(Self {
            clock: Clock::starting(now),
            inner: Inner::recover(applier.setup(), image, seed, now)?,
            applier: Rc::new(RefCell::new(applier)),
            works_at: None,
            is_idle: true,
            done: VecDeque::new(),
            pause_max,
            rng: Rng::new(seed).fork(1),
            out: Aside::default(),
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        self.inner.checkpoint(record);
    }

    fn expect_checkpoints(&mut self) {
        self.inner.expect_checkpoints();
    }
}
