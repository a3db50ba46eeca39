//! A node with a slow applier.

use core::{hash::Hasher, mem, time::Duration};
use std::collections::VecDeque;

use quorate_machine::{Aside, Clock, Durable, Effect, Input, InputOf, Machine, OutboxOf, Rng, Tag, Time};
use quorate_raft::{Index, Raft, Role};
use quorate_replica::{
    Config, RecoverError, Response, Seen,
    detached::{Applier, Command, Detached, Done, Event},
};

use super::{Counters, Kind, Look, NodeCommand, NodeEvent, look};

type Inner = Detached<Counters, Look>;

/// A [`Detached`] node and its applier, which needs up to a second for each unit of work. The results are
/// delayed further.
#[derive(Clone, Debug)]
pub(crate) struct Late {
    clock: Clock,
    node: Inner,
    state: Applier<Counters, Look>,
    /// When the state does the next part of its work.
    works_at: Option<Time>,
    /// The applier's results, and when they reach the node.
    done: VecDeque<(Time, Done<Response<i64>, i64>)>,
    rng: Rng,
    /// Whether a read waits for the next wake, in which the node asks Raft.
    has_new_read: bool,
    has_read_by_lease: bool,
    out: Aside<OutboxOf<Inner>>,
}

impl Late {
    fn feed(&mut self, now: Time, input: InputOf<Inner>, out: &mut OutboxOf<Self>) {
        let Self { node, state, works_at, out: scratch, .. } = self;
        out.embed(
            scratch,
            |inner| node.step(now, input, inner),
            |effect, out| match effect {
                Effect::Send { to, message } => out.send(to, message),
                Effect::Persist { ticket, record } => out.place_record(ticket, record),
                Effect::Emit(Event::Tell(event)) => out.emit(event),
                Effect::Emit(Event::Work(job)) => {
                    state.push(job);
                    works_at.get_or_insert(now.next());
                }
            },
        );
    }

    /// Whether the node leads other voters, and Raft has no command that waits for them.
    fn is_idle_leader(&self) -> bool {
        let (status, voters) = (self.node.raft().status(), self.node.raft().members().voters());
        status.role == Role::Leader && status.outstanding == 0 && !voters.has_quorum(|id| id == status.id)
    }

    fn work(&mut self, now: Time) {
        if self.works_at.is_none_or(|at| now < at) {
            return;
        }
        let Some(done) = self.state.work(now) else {
            self.works_at = self.state.deadline();
            return;
        };
        self.works_at = Some(now + self.pause());
        let reported_at = now + self.pause();
        let last = self.done.back().map_or(reported_at, |(at, _)| *at);
        self.done.push_back((reported_at.max(last), done));
    }

    fn pause(&mut self) -> Duration {
        let micros_max = match self.rng.below(100) {
            0 => 1_000_000,
            1..=9 => 50_000,
            10..=49 => 1_000,
            _ => 0,
        };
        Duration::from_nanos(1 + self.rng.below(1 + 1_000 * micros_max))
    }
}

impl Machine for Late {
    type Message = quorate_raft::Message;
    type Command = NodeCommand;
    type Record = quorate_raft::Record;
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
        let is_read = matches!(input, Input::Submit { command: Command::Ask(NodeCommand::Read(_)), .. });
        let asks = matches!(input, Input::Wake) && mem::take(&mut self.has_new_read);
        let outstanding = self.node.outstanding();
        self.feed(now, input, out);
        self.has_new_read |= is_read && self.node.outstanding() > outstanding;
        self.has_read_by_lease |= asks && self.node.outstanding() == outstanding && self.is_idle_leader();
        self.work(now);
    }

    fn deadline(&self) -> Option<Time> {
        let reported_at = self.done.front().map(|(at, _)| *at);
        [self.node.deadline(), self.works_at, reported_at].into_iter().flatten().min()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.node.digest(hasher);
        hasher.write_usize(self.done.len());
        hasher.write_i64(look(self.state.state()));
        hasher.write_u8(u8::from(self.works_at.is_some()));
    }
}

impl Durable for Late {
    type Config = (Config, Counters);
    type Image = quorate_raft::Image;
    type Error = RecoverError;

    fn absorb(image: &mut Self::Image, record: Self::Record) -> Result<(), RecoverError> {
        Inner::absorb(image, record)
    }

    fn recover(
        (config, counters): Self::Config,
        image: Self::Image,
        seed: u64,
        now: Time,
    ) -> Result<Self, RecoverError> {
        let state = Applier::new(counters, &config);
        let node = Inner::recover(config, image, seed, now)?;
        let (clock, rng, out) = (Clock::starting(now), Rng::new(seed).fork(1), Aside::default());
        let (works_at, done) = (None, VecDeque::new());
        Ok(Self {
            clock,
            node,
            state,
            works_at,
            done,
            rng,
            has_new_read: false,
            has_read_by_lease: false,
            out,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Self::Record)) {
        self.node.checkpoint(record);
    }

    fn expect_checkpoints(&mut self) {
        self.node.expect_checkpoints();
    }
}

impl Kind for Late {
    fn use_leases(&mut self, now: Time) {
        self.node.use_leases(now);
    }

    fn has_read_by_lease(&self) -> bool {
        self.has_read_by_lease
    }

    fn raft(&self) -> &Raft {
        self.node.raft()
    }

    fn counters(&self) -> quorate_replica::Counters {
        self.node.counters()
    }

    fn applied(&self) -> Index {
        self.node.applied()
    }

    fn sum(&self) -> Option<i64> {
        // Otherwise the state is ahead of what the node knows.
        self.done.is_empty().then(|| look(self.state.state()))
    }

    fn sum_with(&self, seen: Seen) -> Option<i64> {
        self.state.state_with(seen).map(look)
    }

    fn seen(&self) -> Seen {
        self.state.seen()
    }
}
