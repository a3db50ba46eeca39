//! Fuzzes a Raft node with arbitrary messages, and its recovery with arbitrary log records.

use core::{hash::Hasher as _, time::Duration};
use std::{collections::BTreeSet, hash::DefaultHasher};

use bytes::Bytes;
use quorate_machine::{
    Durable as _, Effect, EffectOf, Input, Machine as _, NodeId, OutboxOf, Tag, Ticket, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{Command, Config, Event, Image, Index, Message, Raft, Record};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The node under test.
pub const ID: NodeId = NodeId(1);

/// An input, with the time since the last one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Turn {
    /// In microseconds. Negative if the clock goes backwards.
    pub after_us: i32,
    /// The input.
    pub happening: Happening,
}

/// An input of the node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Happening {
    /// A message arrives.
    Receive {
        /// The sender, which may not exist.
        from: u8,
        /// The message.
        message: Message,
    },
    /// A wake at the current time.
    Wake,
    /// A wake at the deadline, if that is within the next hour.
    WakeWhenDue,
    /// The disk acknowledges a ticket, which may never have been issued.
    Persisted(u64),
    /// The disk acknowledges everything.
    AllPersisted,
    /// The caller proposes entries.
    Propose(Vec<Bytes>),
    /// The caller asks for a read.
    Read,
    /// The caller has taken a snapshot up to this index.
    Compact(Index, Vec<Bytes>),
    /// The process crashes and restarts. It loses at most this many records, and no acknowledged ones.
    Crash(u16),
}

/// Small limits, so that inputs reach them. The first byte of the input selects them.
pub fn config(choice: u8, id: NodeId) -> Config {
    let pick = |bit: u8, values: [usize; 2]| values[usize::from(choice >> bit & 1)];
    let voters = Voters::majority((1..=1 + u64::from(choice % 4) * 2).map(NodeId)).expect("distinct ids");
    Config {
        outcome_timeout: Duration::from_secs(2),
        batch_entries_max: pick(2, [3, 64]),
        batch_bytes_max: pick(3, [400, 4096]),
        proposal_bytes_max: 64,
        inflight_messages_max: pick(4, [2, 16]),
        inflight_bytes_max: pick(5, [300, 100_000]),
        log_bytes_max: pick(6, [4_000, 1_000_000]),
        outstanding_max: 16,
        snapshot_part_bytes_max: 24,
        snapshot_parts_max: 16,
        log_keep_entries: pick(7, [0, 5]) as u64,
        ..Config::new(id, voters)
    }
}

/// Feeds arbitrary inputs at arbitrary times, and checks that:
///
/// - nothing panics;
/// - committed entries are in the log, delivered entries are committed, and neither index decreases;
/// - each command gets at most one response;
/// - a wake moves the deadline forward, and an early wake changes nothing;
/// - steps, messages and records stay within their limits;
/// - a checkpoint folds to the same image as the records;
/// - the node recovers from a crash that keeps all acknowledged records.
///
/// The first byte selects the configuration. Then follow [`Turn`]s in postcard. Invalid ones are skipped byte
/// by byte.
pub fn machine(data: &[u8]) {
    let Some((choice, rest)) = data.split_first() else { return };
    let mut harness = Harness::new(config(*choice, ID));
    for turn in values::<Turn>(rest) {
        harness.play(turn);
    }
    harness.check_checkpoint();
}

/// The values in `bytes`. Invalid ones are skipped byte by byte.
fn values<T: DeserializeOwned>(mut bytes: &[u8]) -> impl Iterator<Item = T> {
    core::iter::from_fn(move || {
        while !bytes.is_empty() {
            if let Ok((value, rest)) = postcard::take_from_bytes(bytes) {
                bytes = rest;
                return Some(value);
            }
            bytes = &bytes[1..];
        }
        None
    })
}

struct Harness {
    config: Config,
    raft: Raft,
    out: OutboxOf<Raft>,
    /// The time on the node's clock, and the latest time that it has shown.
    now: Time,
    latest: Time,
    /// The image from which this instance started, and the records issued since.
    base: Image,
    issued: Vec<(Option<Ticket>, Record)>,
    acknowledged: usize,
    submitted: u64,
    unanswered: BTreeSet<Tag>,
    delivered: Index,
    committed: Index,
    /// The limit for the size of sent messages, from the largest one received: received entries may be sent
    /// again.
    received_max: usize,
}

impl Harness {
    fn new(config: Config) -> Self {
        let now = Time::from_nanos(1 << 50);
        let raft = recover(&config, &Image::default(), now);
        Self {
            raft,
            config,
            out: OutboxOf::<Raft>::new(),
            now,
            latest: now,
            base: Image::default(),
            issued: Vec::new(),
            acknowledged: 0,
            submitted: 0,
            unanswered: BTreeSet::new(),
            delivered: Index::ZERO,
            committed: Index::ZERO,
            received_max: 0,
        }
    }

    fn play(&mut self, Turn { after_us, happening }: Turn) {
        let nanos = self.now.as_nanos().saturating_add_signed(i64::from(after_us) * 1_000);
        self.set_clock(Time::from_nanos(nanos));
        match happening {
            Happening::Receive { from, message } => {
                check_encoding(&message, message.bytes_bound());
                self.received_max = self.received_max.max(message.bytes_bound());
                // The driver authenticates senders, so a machine never receives messages from itself.
                if NodeId(u64::from(from)) != ID {
                    self.step(Input::Receive { from: NodeId(u64::from(from)), message });
                }
            }
            Happening::Wake => self.wake(),
            Happening::WakeWhenDue => {
                let due = self.raft.deadline().filter(|due| due.since(self.now) < Duration::from_secs(3600));
                if let Some(due) = due {
                    self.set_clock(due.max(self.now));
                    self.wake();
                }
            }
            Happening::Persisted(ticket) => self.acknowledge(Ticket(ticket)),
            Happening::AllPersisted => self.acknowledge(self.out.issued()),
            Happening::Propose(payloads) => match <[Bytes; 1]>::try_from(payloads) {
                Ok([payload]) => self.submit(Command::Propose(payload)),
                Err(payloads) => self.submit(Command::ProposeAll(payloads)),
            },
            Happening::Read => self.submit(Command::Read),
            Happening::Compact(upto, parts) => self.submit(Command::Compact { upto, parts }),
            Happening::Crash(lost) => self.crash(usize::from(lost)),
        }
    }

    fn set_clock(&mut self, now: Time) {
        self.now = now;
        self.latest = self.latest.max(now);
    }

    fn wake(&mut self) {
        let is_early = self.raft.deadline().is_none_or(|due| due > self.latest);
        let before = digest(&self.raft);
        let effects = self.step(Input::Wake);
        let due = self.raft.deadline();
        assert!(
            due.is_none_or(|due| due > self.latest),
            "after a wake at {:?}, the deadline is {due:?}",
            self.latest
        );

        if is_early {
            assert_eq!(effects, 0, "an early wake did something");
            assert_eq!(digest(&self.raft), before, "an early wake did something");
        }
    }

    fn submit(&mut self, command: Command) {
        self.submitted += 1;
        let tag = Tag(self.submitted);
        self.unanswered.insert(tag);
        self.step(Input::Submit { tag, command });
    }

    fn acknowledge(&mut self, upto: Ticket) {
        if self.out.has_issued(upto) {
            let covered =
                |(ticket, _): &(Option<Ticket>, Record)| ticket.is_some_and(|ticket| ticket <= upto);
            let count = self.issued.iter().rposition(covered).map_or(0, |last| last + 1);
            self.acknowledged = self.acknowledged.max(count);
        }
        self.step(Input::Persisted(upto));
    }

    /// Feeds one input and checks what must hold after it. Returns the number of effects.
    fn step(&mut self, input: Input<Message, Command>) -> usize {
        self.raft.step(self.now, input, &mut self.out);
        let effects: Vec<_> = self.out.drain().collect();
        assert!(effects.len() <= self.effects_max(), "{} effects in one step", effects.len());

        let records = self.issued.len();
        for effect in &effects {
            self.check_effect(effect);
        }

        self.check_status();
        if self.issued.len() > records {
            self.check_checkpoint();
        }
        effects.len()
    }

    /// Allows for all outcomes and all answers to reads at once, full windows, and a complete snapshot.
    fn effects_max(&self) -> usize {
        let Config { outstanding_max, inflight_messages_max, snapshot_parts_max, .. } = &self.config;
        let peers = self.config.voters.ids().len();
        2 * outstanding_max + peers * (inflight_messages_max + 8) + *snapshot_parts_max as usize + 16
    }

    fn check_effect(&mut self, effect: &EffectOf<Raft>) {
        let limit = self.config.batch_bytes_max.max(self.received_max);
        match effect {
            Effect::Send { to, message } => {
                assert!(*to != ID, "{message:?} for {to}");
                assert!(self.config.voters.contains(*to), "{message:?} for {to}");
                check_encoding(message, message.bytes_bound());
                assert!(message.bytes_bound() <= limit, "{message:?} is over {limit}");
            }
            Effect::Persist { ticket, record } => {
                check_encoding(record, record.bytes_bound());
                assert!(record.bytes_bound() <= limit, "{record:?} is over {limit}");
                let before = self.issued.iter().rev().find_map(|(ticket, _)| *ticket);
                assert!(ticket.is_none_or(|ticket| before < Some(ticket)), "{ticket:?} after {before:?}");
                self.issued.push((*ticket, record.clone()));
            }
            Effect::Emit(event) => self.check_event(event),
        }
    }

    fn check_event(&mut self, event: &Event) {
        match event {
            Event::Committed { first, entries } => {
                assert_eq!(*first, self.delivered.next(), "not the next entries");
                self.delivered = self.delivered.plus(entries.len() as u64);
            }
            Event::Restore { snapshot } => {
                assert!(snapshot.last.index > self.delivered, "an old snapshot");
                self.delivered = snapshot.last.index;
            }
            Event::Proposed { tag, .. }
            | Event::Readable { tag, .. }
            | Event::Compacted { tag, .. }
            | Event::Refused { tag, .. }
            | Event::Unknown { tag } => {
                assert!(self.unanswered.remove(tag), "{event:?} answers no outstanding command");
            }
            Event::Role { .. } => {}
        }
    }

    fn check_status(&mut self) {
        let status = self.raft.status();
        assert_eq!(status.delivered, self.delivered, "{status:?}");
        assert!(status.delivered <= status.committed, "{status:?}");
        assert!(status.committed <= status.last.index, "{status:?}");
        assert!(status.durable <= status.last.index, "{status:?}");
        assert!(status.last.term <= status.term, "{status:?}");
        assert!(status.committed >= self.committed, "{status:?} after {:?}", self.committed);
        assert!(status.outstanding <= self.config.outstanding_max, "{status:?}");

        self.committed = status.committed;
    }

    fn check_checkpoint(&self) {
        assert_eq!(
            fold_of_checkpoint(&self.raft),
            self.fold(self.issued.len()),
            "checkpoint and records differ"
        );
    }

    /// The image from which this instance started, with the first `records` of its records.
    fn fold(&self, records: usize) -> Image {
        let mut image = self.base.clone();
        for (_, record) in self.issued.iter().take(records) {
            Raft::absorb(&mut image, record.clone()).expect("its own records fold");
        }
        image
    }

    fn crash(&mut self, lost: usize) {
        let kept = self.issued.len().saturating_sub(lost).max(self.acknowledged);
        self.base = self.fold(kept);
        self.raft = recover(&self.config, &self.base, self.now);
        assert_eq!(fold_of_checkpoint(&self.raft), self.base, "the recovered node differs from its image");

        self.out = OutboxOf::<Raft>::new();
        self.latest = self.now;
        self.issued.clear();
        self.acknowledged = 0;
        self.unanswered.clear();
        self.delivered = Index::ZERO;
        self.committed = Index::ZERO;
    }
}

fn recover(config: &Config, image: &Image, now: Time) -> Raft {
    Raft::recover(config.clone(), image.clone(), 7, now).expect("an image of its own records")
}

fn digest(raft: &Raft) -> u64 {
    let mut hasher = DefaultHasher::new();
    raft.digest(&mut hasher);
    hasher.finish()
}

fn check_encoding<T: Serialize>(value: &T, bound: usize) {
    let length = postcard::to_allocvec(value).expect("an encoding has no limit").len();
    assert!(length <= bound, "{length} bytes, bound by {bound}");
}

fn fold_of_checkpoint(raft: &Raft) -> Image {
    let mut image = Image::default();
    let mut count = 0_u32;
    raft.checkpoint(&mut |record| {
        count += 1;
        assert!(count < CHECKPOINT_RECORDS_MAX, "a checkpoint has no end");
        Raft::absorb(&mut image, record).expect("its own checkpoint folds");
    });
    image
}

/// More records than an input can contain.
const CHECKPOINT_RECORDS_MAX: u32 = 1 << 20;

/// Decodes records from arbitrary bytes. They are either rejected or fold to an image. If a node accepts that
/// image, its checkpoint equals the image, and it can be woken.
///
/// The first byte selects the configuration. Then follow records in postcard. Invalid ones are skipped byte
/// by byte.
pub fn records(data: &[u8]) {
    let Some((choice, rest)) = data.split_first() else { return };
    let mut image = Image::default();
    for record in values::<Record>(rest) {
        check_encoding(&record, record.bytes_bound());
        if Raft::absorb(&mut image, record).is_err() {
            return; // after an error, the image is not used
        }
    }

    let now = Time::from_nanos(1 << 50);
    let Ok(mut raft) = Raft::recover(config(*choice, ID), image.clone(), 7, now) else { return };
    assert_eq!(fold_of_checkpoint(&raft), image, "the recovered node differs from its image");

    let mut out = OutboxOf::<Raft>::new();
    for _ in 0..8 {
        let due = raft.deadline().unwrap_or(now);
        raft.step(due, Input::Wake, &mut out);
        for effect in out.drain() {
            if let Effect::Persist { record, .. } = effect {
                Raft::absorb(&mut image, record).expect("its own records fold");
            }
        }

        assert_eq!(fold_of_checkpoint(&raft), image, "checkpoint and records differ");
        let status = raft.status();
        assert!(status.delivered <= status.committed, "{status:?}");
        assert!(status.committed <= status.last.index, "{status:?}");
    }
}
