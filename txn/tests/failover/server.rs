//! One node: Raft, the log that it replicates, the runner's driver, and the clients.

use std::{collections::BTreeMap, hash::Hasher, time::Duration};

use bytes::Bytes;
use quorate_machine::{Clock, Durable, Effect, Input, InputOf, Machine, OutboxOf, Rng, Seed, Tag, Time};
use quorate_raft::{self as raft, Index, RaftNode, Role};
use quorate_txn::saga::{
    Refusal,
    executor::Run,
    replicated::{Entry, Log, RequestState, Runner, Standing},
};

use super::{
    asks::{Ask, Visit},
    driver::Driver,
    encoding::{Content, content, decode, encode, restore, snapshot},
    setup::{Setup, millis},
};

/// The wait before a write is retried.
pub(super) const PAUSE: Duration = Duration::from_millis(30);

/// How often a client tries to write its request.
const ATTEMPTS_MAX: u32 = 12;

#[derive(Clone, Debug)]
pub(crate) enum Event {
    Visited(Tag),
    Elected,
    Applied { index: Index, data: Bytes, before_claim: Option<Box<Log>> },
    Restored,
    Asked(Ask),
    Answered { token: u64, answer: Result<(), Refusal>, is_from_snapshot: bool },
    Called { run: Run, has_acted: bool },
    // The runner has seen the log up to `seen`.
    Wrote { data: Bytes, standing: Standing, seen: Index },
    TookOver { standing: Standing, is_ok: bool },
    GaveUp(Standing),
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    setup: Setup,
    clock: Clock,
    rng: Rng,
    raft: RaftNode,
    raft_outbox: OutboxOf<RaftNode>,
    pub(super) log: Log,
    pub(super) applied: Index,
    compacted: Index,
    driver: Option<Driver>,
    /// The requests without an answer, by token.
    clients: BTreeMap<u64, Client>,
    /// Who waits for each proposal.
    writers: BTreeMap<Tag, Writer>,
    timers: BTreeMap<(Time, u64), Timer>,
    /// Numbers the timers and the commands of Raft.
    counter: u64,
}

#[derive(Clone, Debug)]
struct Client {
    entry: Bytes,
    attempts: u32,
}

#[derive(Clone, Copy, Debug)]
enum Writer {
    Driver,
    Client(u64),
}

#[derive(Clone, Debug)]
enum Timer {
    Ask(Ask),
    Retry(u64),
    /// An entry arrives that no writer waits for.
    Late(Bytes),
}

impl Durable for Server {
    type Config = Setup;
    type Image = raft::Image;
    type Error = raft::RecoverError;

    fn absorb(image: &mut raft::Image, record: raft::Record) -> Result<(), Self::Error> {
        RaftNode::absorb(image, record)
    }

    fn recover(setup: Setup, image: raft::Image, mut seed: Seed, now: Time) -> Result<Self, Self::Error> {
        let rng = Rng::new(seed.derive().number());
        let driver = setup.config.clone().map(|config| {
            let runner = Runner::new(config, setup.limits, seed.derive(), now).expect("valid settings");
            Driver::new(runner, setup.clone(), rng.fork(1), now)
        });

        Ok(Self {
            raft: setup.raft.clone().start(image, seed, now)?,
            raft_outbox: OutboxOf::<RaftNode>::new(),
            setup,
            clock: Clock::starting(now),
            rng,
            log: Log::default(),
            applied: Index::ZERO,
            compacted: Index::ZERO,
            driver,
            clients: BTreeMap::new(),
            writers: BTreeMap::new(),
            timers: BTreeMap::new(),
            counter: 0,
        })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(raft::Record)) {
        self.raft.checkpoint(record);
    }
}

impl Machine for Server {
    type Message = raft::Message;
    type Command = Visit;
    type Record = raft::Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        self.clock.advance(now);
        match input {
            Input::Receive { from, message } => self.step_raft(Input::Receive { from, message }, out),
            Input::Persisted(ticket) => self.step_raft(Input::Persisted(ticket), out),
            Input::Submit { tag, command } => {
                self.visit(command);
                out.emit(Event::Visited(tag));
            }
            Input::Wake => {
                while self.deadline().is_some_and(|at| at <= self.clock.latest()) {
                    self.wake(out);
                }
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        let timer = self.timers.keys().next().map(|(at, _)| *at);
        let driver = self.driver.as_ref().and_then(Driver::deadline);
        [self.raft.deadline(), timer, driver].into_iter().flatten().min()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.raft.digest(hasher);
    }
}

impl Server {
    /// Whether it will write nothing more.
    pub(super) fn is_at_rest(&self) -> bool {
        self.clients.is_empty()
            && self.timers.is_empty()
            && self.driver.as_ref().is_none_or(Driver::is_at_rest)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.raft.role() == Role::Leader
    }

    fn visit(&mut self, visit: Visit) {
        for (delay, ask) in visit.asks(&self.setup) {
            self.set_timer(delay, Timer::Ask(ask));
        }

        if let (Some(driver), 0) = (&mut self.driver, self.rng.below(10)) {
            driver.block(self.clock.latest());
        }
    }

    fn set_timer(&mut self, delay: Duration, timer: Timer) {
        self.counter += 1;
        self.timers.insert((self.clock.latest() + delay, self.counter), timer);
    }

    fn wake(&mut self, out: &mut OutboxOf<Self>) {
        let now = self.clock.latest();
        if self.raft.deadline().is_some_and(|at| at <= now) {
            self.step_raft(Input::Wake, out);
        }

        while let Some(due) = self.timers.first_entry().filter(|timer| timer.key().0 <= now) {
            match due.remove() {
                Timer::Ask(ask) => self.ask(ask, out),
                Timer::Retry(token) => self.write_request(token, out),
                Timer::Late(data) => self.submit(raft::Command::Propose(data), None, out),
            }
        }

        if self.applied.distance_from(self.compacted) >= self.setup.snapshot_every {
            self.compact(out);
        }

        let standing = self.standing();
        let Some(driver) = &mut self.driver else { return };
        if let Some(data) = driver.poll(now, (&self.log, self.applied), standing, out) {
            self.write(data, Writer::Driver, out);
        }
    }

    fn standing(&self) -> Standing {
        match (self.raft.role(), self.raft.leader()) {
            (Role::Leader, _) => Standing::Leader { term: self.raft.status().term.0 },
            (_, Some(_)) => Standing::Follower,
            (_, None) => Standing::Disconnected,
        }
    }

    fn ask(&mut self, ask: Ask, out: &mut OutboxOf<Self>) {
        let token = ask.token;
        let entry = Entry::request(token, self.log.cursor().answered, ask.request()).expect("a valid id");
        self.clients.insert(token, Client { entry: encode(&entry), attempts: 0 });
        out.emit(Event::Asked(ask));
        self.write_request(token, out);
    }

    fn write_request(&mut self, token: u64, out: &mut OutboxOf<Self>) {
        let Some(client) = self.clients.get_mut(&token) else { return };
        client.attempts += 1;
        if client.attempts > ATTEMPTS_MAX {
            self.clients.remove(&token);
            return;
        }

        let data = client.entry.clone();
        self.write(data, Writer::Client(token), out);
    }

    fn write(&mut self, data: Bytes, writer: Writer, out: &mut OutboxOf<Self>) {
        let is_late = self.rng.below(self.setup.late_one_in) == 0;
        let is_repeated = self.rng.below(self.setup.late_one_in) == 0;
        if is_late || is_repeated {
            let delay = millis(&mut self.rng, 1_000);
            self.set_timer(delay, Timer::Late(data.clone()));
        }

        if is_late {
            self.on_written(writer, false);
        } else {
            self.submit(raft::Command::Propose(data), Some(writer), out);
        }
    }

    fn on_written(&mut self, writer: Writer, is_applied: bool) {
        match (writer, &mut self.driver) {
            (Writer::Driver, Some(driver)) => driver.on_written(self.clock.latest(), is_applied),
            (Writer::Client(token), _) if !is_applied => self.set_timer(PAUSE * 2, Timer::Retry(token)),
            _ => {}
        }
    }

    fn compact(&mut self, out: &mut OutboxOf<Self>) {
        let state = snapshot(&self.log).concat();
        assert!(restore(&state) == self.log, "the restored log differs");

        self.compacted = self.applied;
        self.submit(raft::Command::Compact { upto: self.applied, state: state.into() }, None, out);
    }

    fn submit(&mut self, command: raft::Command, writer: Option<Writer>, out: &mut OutboxOf<Self>) {
        self.counter += 1;
        let tag = Tag(self.counter);
        if let Some(writer) = writer {
            self.writers.insert(tag, writer);
        }
        self.step_raft(Input::Submit { tag, command }, out);
    }

    fn step_raft(&mut self, input: InputOf<RaftNode>, out: &mut OutboxOf<Self>) {
        let mut events = Vec::new();
        let step = |inner: &mut _| self.raft.step(self.clock.latest(), input, inner);
        out.embed(&mut self.raft_outbox, step, |effect, out| match effect {
            Effect::Send { to, message } => out.send(to, message),
            Effect::Persist { ticket, record } => out.place_record(ticket, record),
            Effect::Emit(event) => events.push(event),
        });

        for event in events {
            self.on_event(&event, out);
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other events end a command, or are of no concern"
    )]
    fn on_event(&mut self, event: &raft::Event, out: &mut OutboxOf<Self>) {
        match event {
            raft::Event::Committed { first, entries } => {
                for (nth, entry) in (0..).zip(entries.iter()) {
                    self.applied = first.plus(nth);
                    if let Some(data) = entry.payload.data() {
                        self.apply(data, out);
                    }
                }
                self.answer_clients(false, out);
            }
            raft::Event::Restore { snapshot } => {
                self.log = restore(&snapshot.parts().concat());
                self.applied = snapshot.last.index;
                self.compacted = self.applied;
                out.emit(Event::Restored);
                self.answer_clients(true, out);
            }
            raft::Event::Role { role: Role::Leader, .. } => out.emit(Event::Elected),
            raft::Event::Role { .. } => {}
            _ => {
                if let Some(writer) = event.tag().and_then(|tag| self.writers.remove(&tag)) {
                    self.on_written(writer, matches!(event, raft::Event::Proposed { .. }));
                }
                return;
            }
        }

        if let Some(driver) = &mut self.driver {
            driver.notify();
        }
    }

    fn apply(&mut self, data: &Bytes, out: &mut OutboxOf<Self>) {
        let is_claim = matches!(content(data), Content::Claim { .. });
        let before_claim = is_claim.then(|| Box::new(self.log.clone()));
        self.log.apply(decode(data));
        out.emit(Event::Applied { index: self.applied, data: data.clone(), before_claim });
    }

    fn answer_clients(&mut self, is_from_snapshot: bool, out: &mut OutboxOf<Self>) {
        self.clients.retain(|&token, _| {
            let RequestState::Answered(answer) = self.log.request(token) else { return true };
            out.emit(Event::Answered { token, answer, is_from_snapshot });
            false
        });
    }
}
