//! The event loop, and the application: one counter per group.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use quorate_machine::{Durable as _, Effect, Fleet, FleetEvent, Keyed, Stepper, Tag, Time};
use quorate_raft::node::{Command, Event, RaftNode};
use serde::{Deserialize, Serialize};
use tokio::{sync::mpsc, time::Instant};

use super::{
    Error, Group,
    storage::{Storage, Write, Writer},
    transport::Transport,
};

/// How many messages are fed before the effects are performed.
const BATCH_MAX: usize = 1024;
/// Further requests wait while this many have no outcome.
const IN_FLIGHT_MAX: usize = 1024;

pub(super) enum Request {
    Add { group: Group, amount: u64 },
    Get { group: Group },
}

/// A log entry. `start` and `sequence` let the proposer recognize it, and reply with its result.
#[derive(Serialize, Deserialize)]
struct Addition {
    start: u64,
    sequence: u64,
    amount: u64,
}

pub(super) struct Node {
    fleet: Stepper<Fleet<Group, RaftNode>>,
    writer: Writer,
    transport: Transport,
    started: Instant,
    counters: BTreeMap<Group, u64>,
    /// The groups whose records a checkpoint would shorten.
    checkpoints_due: BTreeSet<Group>,
    /// Random at each start, because the log has the sequence numbers of earlier starts too.
    start: u64,
    last_sequence: u64,
    /// The sequence number of each request whose command has no outcome yet.
    in_flight: BTreeMap<Tag, u64>,
    /// The requests without a reply. A server would keep each one's connection here.
    unanswered: BTreeSet<u64>,
}

impl Node {
    /// The groups must have been started at `Time::ZERO`.
    pub(super) fn new(
        fleet: Fleet<Group, RaftNode>,
        storage: Storage,
        transport: Transport,
    ) -> Result<Self, Error> {
        Ok(Self {
            fleet: Stepper::new(fleet),
            writer: Writer::start(storage),
            transport,
            started: Instant::now(),
            counters: BTreeMap::new(),
            checkpoints_due: BTreeSet::new(),
            start: getrandom::u64()?,
            last_sequence: 0,
            in_flight: BTreeMap::new(),
            unanswered: BTreeSet::new(),
        })
    }

    /// Runs until `requests` is closed and each request has its reply, or until the disk fails.
    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Request>) -> Result<(), Error> {
        let mut is_open = true;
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
                self.fleet.receive(now, from, message);
            }
            for request in &batch {
                self.submit(now, request)?;
            }
            self.perform_effects(now).await?;
        }
        Ok(())
    }

    fn submit(&mut self, now: Time, request: &Request) -> Result<(), Error> {
        self.last_sequence += 1;
        let command = match *request {
            Request::Get { group } => Keyed { key: group, inner: Command::Read },
            Request::Add { group, amount } => {
                let addition = Addition { start: self.start, sequence: self.last_sequence, amount };
                Keyed { key: group, inner: Command::Propose(postcard::to_allocvec(&addition)?.into()) }
            }
        };

        let tag = self.fleet.submit(now, command);
        self.in_flight.insert(tag, self.last_sequence);
        self.unanswered.insert(self.last_sequence);
        Ok(())
    }

    async fn perform_effects(&mut self, now: Time) -> Result<(), Error> {
        let mut writes = Vec::new();
        while let Some(effect) = self.fleet.poll(now) {
            match effect {
                Effect::Send { to, message } => self.transport.send(to, message),
                Effect::Persist { ticket, record } => writes.push(Write::Append { ticket, record }),
                Effect::Emit(FleetEvent::Member(Keyed { key, inner })) => self.on_event(now, key, inner)?,
                Effect::Emit(FleetEvent::NoMember { tag, command }) => {
                    self.finish(tag, command.key, "rejected: there is no such group");
                }
            }
        }

        // `Stepper::checkpoint` would rewrite all groups. The checkpoint of one group must follow all records
        // that the group has emitted, so it is taken only now that no effect is queued.
        for group in mem::take(&mut self.checkpoints_due) {
            let mut records = Vec::new();
            let member = self.fleet.machine().get(&group).ok_or("a group has disappeared")?;
            member.checkpoint(&mut |record| records.push(record));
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
                self.checkpoints_due.insert(group);
            }
            Event::SnapshotNeeded { upto } => {
                let state = postcard::to_allocvec(&self.counter(group))?.into();
                self.fleet.submit(now, Keyed { key: group, inner: Command::Compact { upto, state } });
            }
            Event::Compacted { .. } => _ = self.checkpoints_due.insert(group),
            Event::Readable { tag, .. } => self.finish(tag, group, &self.counter(group).to_string()),
            // `apply` has already replied, unless a snapshot has replaced the entry.
            Event::Proposed { tag, .. } => self.finish(tag, group, "added"),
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
