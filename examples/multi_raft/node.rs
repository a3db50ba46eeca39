//! The event loop, and the application: one counter per group.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_machine::{Durable as _, Effect, Fleet, FleetEvent, Keyed, Seed, Stepper, Tag, Time};
use quorate_raft::Ignored;
use quorate_raft::{Builder, Command, Event, NodeId, RaftNode, Waiting};
use serde::{Deserialize, Serialize};
use tokio::{sync::mpsc, time::Instant};

use super::{
    Error, Group,
    replacement::Replacement,
    storage::{Storage, Write, Writer},
    transport::Transport,
};

/// How many messages are fed before the effects are performed.
const BATCH_MAX: usize = 1024;
/// Further requests wait while this many have no outcome.
const IN_FLIGHT_MAX: usize = 1024;
/// A group with fewer bytes of records needs no checkpoint.
const CHECKPOINT_BYTES_MIN: usize = 1024;
/// How often a group reports a lasting reason to ignore messages.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How often the node advances a replacement, and checks what its groups wait for.
const TICK: Duration = Duration::from_millis(250);

pub(super) enum Request {
    Add { group: Group, amount: u64 },
    Get { group: Group },
    Replace { id: NodeId },
}

/// A log entry. `start` and `sequence` let the proposer recognize it, and reply with its result.
#[derive(Serialize, Deserialize)]
struct Addition {
    start: u64,
    sequence: u64,
    amount: u64,
}

/// The bytes of a group's records: now, and in its last checkpoint.
#[derive(Default)]
struct WalSize {
    current: usize,
    checkpoint: usize,
}

pub(super) struct Node {
    fleet: Stepper<Fleet<Group, RaftNode>>,
    writer: Writer,
    transport: Transport,
    started: Instant,
    counters: BTreeMap<Group, u64>,
    wal_sizes: BTreeMap<Group, WalSize>,
    logged: BTreeMap<Group, Ignored>,
    waiting: Option<Waiting>,
    replacement: Option<Replacement>,
    /// Random at each start, because the log has the sequence numbers of earlier starts too.
    start: u64,
    last_sequence: u64,
    /// The sequence number of each request whose command has no outcome yet.
    in_flight: BTreeMap<Tag, u64>,
    /// The requests without a reply. A server would keep each one's connection here.
    unanswered: BTreeSet<u64>,
}

impl Node {
    pub(super) fn start(
        builder: &Builder,
        groups: Group,
        storage: Storage,
        transport: Transport,
    ) -> Result<Self, Error> {
        let mut fleet = Fleet::new();
        let mut wal_sizes = BTreeMap::new();
        for group in 0..groups {
            let (image, current) = storage.load(group)?;
            let member = builder.clone().start(image, Seed::random(), Time::ZERO)?;
            let checkpoint = checkpoint_of(&member)?.iter().map(Vec::len).sum();
            wal_sizes.insert(group, WalSize { current, checkpoint });
            fleet.try_insert(group, member)?;
        }

        Ok(Self {
            fleet: Stepper::new(fleet),
            writer: Writer::start(storage),
            transport,
            started: Instant::now(),
            counters: BTreeMap::new(),
            wal_sizes,
            logged: BTreeMap::new(),
            waiting: None,
            replacement: None,
            start: getrandom::u64()?,
            last_sequence: 0,
            in_flight: BTreeMap::new(),
            unanswered: BTreeSet::new(),
        })
    }

    /// The requests of all groups share one transaction, so a crash keeps all or none.
    pub(super) async fn create_groups(&mut self) -> Result<(), Error> {
        let now = self.now();
        for group in self.wal_sizes.keys() {
            self.fleet.submit(now, Keyed { key: *group, inner: Command::NewCluster });
        }
        self.perform_effects(now).await
    }

    /// Runs until `requests` is closed and each request has its reply, or until the disk fails.
    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Request>) -> Result<(), Error> {
        let mut is_open = true;
        let mut next_tick = self.now() + TICK;
        while is_open || !self.in_flight.is_empty() {
            let timeout = self.fleet.timeout(self.now());
            let capacity = IN_FLIGHT_MAX - self.in_flight.len();
            let mut messages = Vec::new();
            let mut batch = Vec::new();

            tokio::select! {
                synced = self.writer.synced() => {
                    let ticket = synced?;
                    self.fleet.persisted(self.now(), ticket);
                }
                1.. = self.transport.inbox.recv_many(&mut messages, BATCH_MAX) => {}
                count = requests.recv_many(&mut batch, capacity), if is_open && capacity > 0 => is_open = count > 0,
                // Work that is due must not sleep: tokio rounds each sleep up to its next tick of 1 ms.
                () = tokio::task::yield_now(), if timeout.as_micros() == 0 => {}
                () = tokio::time::sleep(timeout) => {}
            }

            let now = self.now();
            for (from, message) in messages {
                let group = message.key;
                self.fleet.receive(now, from, message);
                self.log_ignored(now, group);
            }
            for request in &batch {
                self.submit(now, request)?;
            }
            // Each group has timers, so the loop wakes often enough for this.
            if next_tick <= now {
                self.advance_replacement(now);
                self.log_waiting();
                next_tick = now + TICK;
            }
            self.perform_effects(now).await?;
        }
        Ok(())
    }

    fn begin_replacement(&mut self, id: NodeId) {
        if !self.transport.is_peer(id) {
            println!("error: {id} is not one of the other nodes");
        } else if let Some(replacement) = &self.replacement {
            println!("error: {} is still being replaced", replacement.id);
        } else {
            self.replacement = Some(Replacement::new(id, self.wal_sizes.keys().copied()));
        }
    }

    fn advance_replacement(&mut self, now: Time) {
        let Some(replacement) = &mut self.replacement else { return };
        for command in replacement.next_commands(self.fleet.machine()) {
            self.fleet.submit(now, command);
        }
        if replacement.is_done() {
            println!("{} is replaced in all groups", replacement.id);
            self.replacement = None;
        }
    }

    /// The groups share a database, so the first one that waits speaks for all.
    fn log_waiting(&mut self) {
        let waiting = self.wal_sizes.keys().find_map(|group| self.fleet.machine().get(group)?.waiting());
        match waiting {
            _ if waiting == self.waiting => {}
            Some(reason @ Waiting::NewCluster) => {
                eprintln!("{reason}. The argument `new` submits NewCluster");
            }
            Some(reason @ Waiting::Replacement) => {
                eprintln!("{reason}. `replace ID` on another node does both");
            }
            Some(reason) => eprintln!("{reason}"),
            None => {}
        }
        self.waiting = waiting;
    }

    fn log_ignored(&mut self, now: Time, group: Group) {
        let Some(ignored) = self.fleet.machine().get(&group).and_then(RaftNode::last_ignored) else { return };
        let is_due =
            self.logged.get(&group).is_none_or(|last| *last != ignored && now >= last.at + LOG_INTERVAL);
        if is_due && ignored.reason.needs_operator() {
            eprintln!("group {group}: {ignored}");
            self.logged.insert(group, ignored);
        }
    }

    fn submit(&mut self, now: Time, request: &Request) -> Result<(), Error> {
        self.last_sequence += 1;
        let command = match *request {
            Request::Get { group } => Keyed { key: group, inner: Command::Read },
            Request::Add { group, amount } => {
                let addition = Addition { start: self.start, sequence: self.last_sequence, amount };
                Keyed { key: group, inner: Command::Propose(postcard::to_vec(&addition)?.into()) }
            }
            Request::Replace { id } => {
                self.begin_replacement(id);
                return Ok(());
            }
        };

        let tag = self.fleet.submit(now, command);
        self.in_flight.insert(tag, self.last_sequence);
        self.unanswered.insert(self.last_sequence);
        Ok(())
    }

    async fn perform_effects(&mut self, now: Time) -> Result<(), Error> {
        let mut writes = Vec::new();
        let mut checkpoints_due = BTreeSet::new();
        while let Some(effect) = self.fleet.poll(now) {
            match effect {
                Effect::Send { to, message } => self.transport.send(to, message),
                Effect::Persist { ticket, record: Keyed { key: group, inner } } => {
                    let record = postcard::to_vec(&inner)?;
                    let size = self.wal_sizes.entry(group).or_default();
                    size.current += record.len();
                    if size.current > CHECKPOINT_BYTES_MIN.max(2 * size.checkpoint) {
                        checkpoints_due.insert(group);
                    }
                    writes.push(Write::Append { ticket, group, record });
                }
                Effect::Emit(FleetEvent::Member(Keyed { key, inner })) => self.on_event(now, key, inner)?,
                Effect::Emit(FleetEvent::NoMember { tag, command }) => {
                    self.finish(tag, command.key, "rejected: there is no such group");
                }
            }
        }

        // `Stepper::checkpoint` would rewrite all groups. The checkpoint of one group must follow all records
        // that the group has emitted, so it is taken only now that no effect is queued.
        for group in checkpoints_due {
            let records = checkpoint_of(self.fleet.machine().get(&group).ok_or("a group has disappeared")?)?;
            let bytes = records.iter().map(Vec::len).sum();
            self.wal_sizes.insert(group, WalSize { current: bytes, checkpoint: bytes });
            writes.push(Write::Checkpoint { group, records });
        }

        self.writer.write(writes).await;
        Ok(())
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]
    fn on_event(&mut self, now: Time, group: Group, event: Event) -> Result<(), Error> {
        match event {
            Event::Committed { entries, .. } => {
                for data in entries.data() {
                    self.apply(group, &postcard::from_bytes(data)?);
                }
            }
            Event::Restore { snapshot } => {
                self.counters.insert(group, postcard::from_bytes(&snapshot.parts().concat())?);
            }
            Event::SnapshotNeeded { upto } => {
                let state = postcard::to_vec(&self.counter(group))?.into();
                self.fleet.submit(now, Keyed { key: group, inner: Command::Compact { upto, state } });
            }
            Event::Readable { tag, .. } => self.finish(tag, group, &self.counter(group).to_string()),
            // `apply` has already replied, unless a snapshot has replaced the entry.
            Event::Proposed { tag, .. } => self.finish(tag, group, "added"),
            // The node stops, so that `new` cannot stay in a script until a path is wrong.
            Event::Rejected { error, .. } if error.command == Command::NewCluster => {
                return Err(format!("{}: restart a node with `start`", error.reason).into());
            }
            Event::Rejected { tag, error } => self.finish(tag, group, &format!("rejected: {}", error.reason)),
            Event::Unknown { tag } => self.finish(tag, group, "unknown"),
            _ => {}
        }
        Ok(())
    }

    fn apply(&mut self, group: Group, addition: &Addition) {
        let total = self.counter(group).saturating_add(addition.amount);
        self.counters.insert(group, total);
        if addition.start == self.start {
            self.reply(addition.sequence, group, &total.to_string());
        }
    }

    fn finish(&mut self, tag: Tag, group: Group, reply: &str) {
        if let Some(sequence) = self.in_flight.remove(&tag) {
            self.reply(sequence, group, reply);
        }
    }

    /// Only the first reply to a request counts.
    fn reply(&mut self, sequence: u64, group: Group, reply: &str) {
        if self.unanswered.remove(&sequence) {
            println!("{group}: {reply}");
        }
    }

    fn counter(&self, group: Group) -> u64 {
        self.counters.get(&group).copied().unwrap_or(0)
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }
}

fn checkpoint_of(member: &RaftNode) -> Result<Vec<Vec<u8>>, Error> {
    let mut records = Vec::new();
    member.checkpoint(&mut |record| records.push(postcard::to_vec(&record)));
    Ok(records.into_iter().collect::<Result<_, _>>()?)
}
