//! A cluster of persistent state machines in a `Lab`, with finite bandwidth. It checks the safety invariants
//! after each tick.

use std::{cell::Cell, collections::BTreeMap, rc::Rc, time::Duration};

use quorate_machine::{Lab, NodeId, Rng, Tag, Time};
use quorate_quorum::Voters;
use quorate_replica::{
    Command, Config, Event, Failure, RecoverError, Role,
    detached::{self, Detached},
    persistent::{Applier, Message, Owner, Persistent, Settings, Setup, StreamCounters, initialize},
};

use crate::{
    archive::SharedArchive,
    lab::started_lab,
    ledger::{Ledger, Line},
};

pub(crate) type LedgerQuery = fn(&Ledger) -> u64;
pub(crate) type Node = Detached<Persistent<Ledger>, LedgerQuery>;

pub(crate) const TICK: Duration = Duration::from_millis(2);
pub(crate) const LOG_BYTES_MAX: usize = 32 << 10;
pub(crate) const STREAM_TIMEOUT: Duration = Duration::from_secs(5);
const DATABASE_CALLS_PER_TICK: u32 = 8;
/// By default, each link carries 200 kB in a second.
const TIME_PER_BYTE: Duration = Duration::from_micros(5);
/// How many times longer a byte takes on a slow link.
const SLOW_LINK_FACTOR: usize = 60;

pub(crate) struct Cluster {
    pub(crate) lab: Lab<Node>,
    pub(crate) rng: Rng,
    clock: Rc<Cell<Time>>,
    appliers: BTreeMap<NodeId, Applier<Ledger, LedgerQuery>>,
    /// The result of each database's latest call, until its time has passed.
    results: BTreeMap<NodeId, detached::Done<u64, u64>>,
    config: fn(NodeId) -> Config,
    pub(crate) archives: BTreeMap<NodeId, SharedArchive>,
    /// Gives nodes an archive, from their next start on.
    pub(crate) archive_bytes_max: Option<u64>,
    pub(crate) time_per_byte: Rc<Cell<Duration>>,
    /// A node whose links have a higher latency, and that latency.
    pub(crate) distant: Rc<Cell<Option<(NodeId, Duration)>>>,
    /// The databases of nodes that are down.
    pub(crate) closed: BTreeMap<NodeId, Ledger>,
    /// A node that never compacts its log, from its next start on.
    pub(crate) never_compacts: Option<NodeId>,
    /// Changes the settings of nodes, from their next start on.
    pub(crate) settings: fn(&mut Settings),
    /// The links to this node carry only 3.3 kB of encoded messages in a second.
    pub(crate) slow_link_to: Rc<Cell<Option<NodeId>>>,
    /// Until when a node's database does nothing.
    pub(crate) busy_until: BTreeMap<NodeId, Time>,
    /// The commands of callers that have not ended, with their nodes.
    pub(crate) waiting: BTreeMap<Tag, (NodeId, PendingCommand)>,
    /// The longest ledger that any node has had.
    longest: Vec<Line>,
    compared: BTreeMap<NodeId, Compared>,
    /// A node whose ledger belongs to an earlier history.
    diverged: Option<NodeId>,
    /// The ids of acknowledged writes, by their log index.
    pub(crate) acknowledged: BTreeMap<u64, u64>,
    /// The ids of writes that were reported to have had no effect.
    rejected: Vec<u64>,
    /// How many writes each node has acknowledged.
    pub(crate) acknowledged_on: BTreeMap<NodeId, u64>,
    /// Why commands have failed.
    pub(crate) failures: Vec<Failure>,
    /// How the commands that are neither reads nor writes have ended.
    pub(crate) outcomes: BTreeMap<Tag, Result<(), Failure>>,
    /// Broken nodes and failed streams.
    pub(crate) incidents: Vec<(NodeId, Event<u64, u64>)>,
    /// How many snapshots the nodes have installed in their earlier runs.
    pub(crate) installed_before: u64,
    writes: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum PendingCommand {
    Write {
        id: u64,
    },
    /// `after` is the highest index that was acknowledged before the read began.
    Read {
        after: u64,
    },
}

/// The number of a node's lines that were compared with the longest ledger.
struct Compared {
    lines: usize,
    /// How many snapshots the node had installed then. Another one replaces all of its lines.
    installed: u64,
}

/// The network, on which each link transmits one message at a time. It shares its settings with [`Cluster`].
struct Links {
    clock: Rc<Cell<Time>>,
    time_per_byte: Rc<Cell<Duration>>,
    slow_link_to: Rc<Cell<Option<NodeId>>>,
    distant: Rc<Cell<Option<(NodeId, Duration)>>>,
    /// When each link, by sender and receiver, has transmitted all of its messages.
    free_at: BTreeMap<(NodeId, NodeId), Time>,
}

impl Links {
    /// Queues a message, and returns the time until it arrives.
    fn transmit(&mut self, from: NodeId, to: NodeId, message: &Message) -> Duration {
        let bytes = if self.slow_link_to.get() == Some(to) {
            SLOW_LINK_FACTOR * postcard::to_vec(message).unwrap().len()
        } else {
            message.bytes_bound()
        };
        let latency = match self.distant.get() {
            Some((node, latency)) if node == from || node == to => latency,
            _ => TICK,
        };

        let now = self.clock.get();
        let free_at = self.free_at.entry((from, to)).or_insert(Time::ZERO);
        *free_at = now.max(*free_at) + self.time_per_byte.get() * u32::try_from(bytes).unwrap();
        free_at.since(now) + latency
    }
}

pub(crate) fn config(id: NodeId) -> Config {
    let mut raft = quorate_raft::Config::new(id, Voters::majority([1, 2, 3].map(NodeId)).unwrap());
    raft.log_bytes_max = LOG_BYTES_MAX;
    raft.snapshot_part_bytes_max = 1 << 10;
    raft.proposal_bytes_max = 3 << 10;
    raft.batch_bytes_max = 4 << 10;
    raft.inflight_bytes_max = 8 << 10;
    Config { snapshot_log_bytes_min: 8 << 10, ..Config::new(raft) }
}

impl Cluster {
    /// Starts nodes 1, 2 and 3.
    pub(crate) fn new(seed: u64) -> Self {
        Self::with(seed, config, |_| {})
    }

    pub(crate) fn with(seed: u64, config: fn(NodeId) -> Config, settings: fn(&mut Settings)) -> Self {
        let clock = Rc::new(Cell::new(Time::ZERO));

        let slow_link_to = Rc::new(Cell::new(None));
        let time_per_byte = Rc::new(Cell::new(TIME_PER_BYTE));
        let distant = Rc::new(Cell::new(None));

        let mut links = Links {
            clock: Rc::clone(&clock),
            time_per_byte: Rc::clone(&time_per_byte),
            slow_link_to: Rc::clone(&slow_link_to),
            distant: Rc::clone(&distant),
            free_at: BTreeMap::new(),
        };

        let mut cluster = Self {
            lab: Lab::new(),
            rng: Rng::new(seed),
            clock,
            appliers: BTreeMap::new(),
            results: BTreeMap::new(),
            config,
            archives: BTreeMap::new(),
            archive_bytes_max: None,
            time_per_byte,
            distant,
            closed: BTreeMap::new(),
            never_compacts: None,
            settings,
            slow_link_to,
            busy_until: BTreeMap::new(),
            waiting: BTreeMap::new(),
            longest: Vec::new(),
            compared: BTreeMap::new(),
            diverged: None,
            acknowledged: BTreeMap::new(),
            rejected: Vec::new(),
            acknowledged_on: BTreeMap::new(),
            failures: Vec::new(),
            outcomes: BTreeMap::new(),
            incidents: Vec::new(),
            installed_before: 0,
            writes: 0,
        };

        let initial = config(NodeId(1)).raft.voters.ids().to_vec();
        cluster.lab = started_lab(seed, &initial, |id| cluster.open_database(id).unwrap());
        cluster.lab.delay(move |from, to, message| links.transmit(from, to, message));

        for id in [1, 2, 3].map(NodeId).into_iter().filter(|id| !initial.contains(id)) {
            cluster.start(id).unwrap();
        }
        cluster
    }

    pub(crate) fn start(&mut self, id: NodeId) -> Result<(), RecoverError> {
        let setup = self.open_database(id)?;
        let started = self.lab.start(id, setup);
        if started.is_err() {
            self.appliers.remove(&id);
        }
        started
    }

    fn open_database(&mut self, id: NodeId) -> Result<Setup, RecoverError> {
        let mut config = (self.config)(id);
        let owner = Owner::new("test", id, id.0);
        let closed = self.closed.remove(&id);
        let is_new = closed.is_none();

        let mut ledger = Persistent::new(closed.unwrap_or_default());
        if is_new {
            initialize(&mut ledger, &owner)?;
        }
        if self.never_compacts == Some(id) {
            config.raft.log_bytes_max = 1 << 30;
            config.snapshot_log_bytes_min = 1 << 29;
        }

        config.persistent.stream_timeout = STREAM_TIMEOUT;
        config.persistent.archive_bytes_max = self.archive_bytes_max.unwrap_or(0);
        (self.settings)(&mut config.persistent);

        let mut applier = Applier::open(ledger, config, &owner)?;
        if self.archive_bytes_max.is_some() {
            applier = applier.with_archive(|bytes_max| self.archives.entry(id).or_default().open(bytes_max));
        }

        let setup = applier.setup();
        self.appliers.insert(id, applier);
        Ok(setup)
    }

    /// Kills the process. The database keeps transactions that are not synced, until the power fails.
    pub(crate) fn kill(&mut self, id: NodeId) {
        let Some(applier) = self.appliers.remove(&id) else { return };
        self.installed_before += self.counters(id).installed;
        self.lab.crash(id);
        self.results.remove(&id);
        self.closed.insert(id, applier.state().clone());
        self.waiting.retain(|_, (node, _)| *node != id);
        self.compared.remove(&id);
    }

    pub(crate) fn cut_power(&mut self, id: NodeId) {
        self.kill(id);
        self.closed.get_mut(&id).unwrap().lose_power(&mut self.rng);
        self.archives.entry(id).or_default().lose_power(&mut self.rng);
    }

    /// Forgets all writes, because the nodes are restored from older copies. Only `diverged` keeps them.
    pub(crate) fn begin_other_history(&mut self, diverged: NodeId) {
        self.longest.clear();
        self.acknowledged.clear();
        self.diverged = Some(diverged);
    }

    pub(crate) fn running(&self) -> Vec<NodeId> {
        self.appliers.keys().copied().collect()
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        let statuses = self.appliers.keys().map(|id| self.lab.node(*id).unwrap().raft().status());
        statuses
            .filter(|status| status.role == Role::Leader)
            .max_by_key(|status| status.term)
            .map(|status| status.id)
    }

    pub(crate) fn ledger(&self, id: NodeId) -> &Ledger {
        self.appliers[&id].state()
    }

    pub(crate) fn counters(&self, id: NodeId) -> StreamCounters {
        self.lab.node(id).unwrap().stream_counters().unwrap()
    }

    pub(crate) fn ask(&mut self, node: NodeId, command: Command<(u64, String), LedgerQuery>) -> Tag {
        self.lab.submit(node, detached::Command::Ask(command))
    }

    pub(crate) fn write(&mut self, node: NodeId, bytes: usize) {
        self.writes += 1;
        let tag = self.ask(node, Command::Write((self.writes, " ".repeat(bytes))));
        self.waiting.insert(tag, (node, PendingCommand::Write { id: self.writes }));
    }

    pub(crate) fn read(&mut self, node: NodeId, command: Command<(u64, String), LedgerQuery>) {
        let after = self.acknowledged.last_key_value().map_or(0, |(index, _)| *index);
        let tag = self.ask(node, command);
        self.waiting.insert(tag, (node, PendingCommand::Read { after }));
    }

    /// Runs without new commands.
    pub(crate) fn run(&mut self, duration: Duration) {
        for _ in 0..duration.as_millis() / TICK.as_millis() {
            self.tick();
        }
    }

    /// Runs while the leader, if there is one, gets 50 writes of `write_bytes` per second.
    pub(crate) fn run_with_writes(&mut self, duration: Duration, write_bytes: usize) {
        for tick in 0..duration.as_millis() / TICK.as_millis() {
            match self.leader() {
                Some(leader) if tick % 10 == 0 => self.write(leader, write_bytes),
                _ => {}
            }
            self.tick();
        }
    }

    pub(crate) fn tick(&mut self) {
        self.clock.set(self.lab.now());
        self.lab.run(TICK);
        for (id, event) in self.lab.take_events() {
            match event {
                detached::Event::Work(job) => self.appliers.get_mut(&id).unwrap().push(job),
                detached::Event::Tell(event) => self.on_event(id, event),
            }
        }

        for id in self.running() {
            self.work(id);
            self.check(id);
        }
    }

    /// Lets a node's database work for one tick. A result reaches the node once its call's time has passed.
    fn work(&mut self, id: NodeId) {
        let now = self.lab.now();
        let applier = self.appliers.get_mut(&id).unwrap();
        let free_at = self.busy_until.entry(id).or_insert(now);
        *free_at = now.max(*free_at);

        for nth in 0.. {
            if *free_at >= now + TICK {
                break;
            }
            if let Some(done) = self.results.remove(&id) {
                self.lab.submit(id, detached::Command::Done(done));
            }
            if nth >= DATABASE_CALLS_PER_TICK {
                break;
            }

            let Some(done) = applier.work(*free_at) else { break };
            self.results.insert(id, done);
            *free_at += applier.state().take_time_spent();
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event<u64, u64>) {
        if let Event::Failed { failure, .. } = event {
            self.failures.push(failure);
        }

        let mut take_command = |tag| self.waiting.remove(&tag).map(|(_, command)| command);
        match event {
            Event::Applied { tag, at, reply } => {
                assert!(
                    matches!(take_command(tag), Some(PendingCommand::Write { id }) if id == reply),
                    "a wrong reply"
                );
                assert_eq!(self.acknowledged.insert(at.0, reply), None);
                *self.acknowledged_on.entry(node).or_default() += 1;
            }
            Event::Answered { tag, answer } => {
                assert!(
                    matches!(take_command(tag), Some(PendingCommand::Read { after }) if after <= answer),
                    "a stale read"
                );
            }
            Event::Readable { tag, .. } => {
                let Some(PendingCommand::Read { after }) = take_command(tag) else {
                    panic!("nobody waits for {tag:?}")
                };
                assert!(after <= self.ledger(node).applied, "a stale read after a barrier");
            }
            Event::Failed { tag, failure } => match take_command(tag) {
                Some(PendingCommand::Write { id }) if failure != Failure::Unknown => self.rejected.push(id),
                Some(_) => {}
                None => {
                    self.outcomes.insert(tag, Err(failure));
                }
            },
            Event::Done { tag } => {
                self.outcomes.insert(tag, Ok(()));
            }
            Event::Broken(_) | Event::StreamFailed { .. } => self.incidents.push((node, event)),
            _ => {}
        }
    }

    /// Checks that Raft's snapshot marker is not ahead of what the database has synced, and that each ledger
    /// is a prefix of the longest one.
    fn check(&mut self, id: NodeId) {
        let node = self.lab.node(id).unwrap();
        let ledger = self.appliers[&id].state();
        let marker = node.raft().status().snapshot.index.0;
        assert!(marker <= ledger.synced(), "{id} has a marker at {marker}, but synced {}", ledger.synced());

        if self.diverged == Some(id) {
            return;
        }

        let installed = self.counters(id).installed;
        let from = match self.compared.insert(id, Compared { lines: ledger.lines.len(), installed }) {
            Some(earlier) if earlier.installed == installed => earlier.lines,
            _ => 0,
        };

        for (nth, line) in ledger.lines.iter().enumerate().skip(from) {
            match self.longest.get(nth) {
                Some(known) => assert_eq!(line, known, "{id} has another line {nth}"),
                None => self.longest.push(*line),
            }
        }
    }

    /// Lets the cluster settle, and checks that `members` have each acknowledged write once, and no rejected one.
    pub(crate) fn settle_and_check(&mut self, members: &[NodeId]) {
        self.run(Duration::from_secs(8));
        assert!(self.waiting.is_empty(), "commands without an end: {:?}", self.waiting);

        for id in members {
            assert!(self.ledger(*id).lines == self.longest, "{id} lacks lines, or has others");
        }

        let indexes: BTreeMap<u64, u64> = self.longest.iter().map(|line| (line.id, line.index)).collect();
        assert_eq!(indexes.len(), self.longest.len(), "a command was applied twice");
        assert!(self.acknowledged.iter().all(|(index, id)| indexes.get(id) == Some(index)), "a lost write");
        assert!(self.rejected.iter().all(|id| !indexes.contains_key(id)), "a rejected write was applied");
    }
}
