//! The model of one node: every durable state that it has had, its unsynced records and its open commands.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_machine::{Durable as _, Tag, Ticket, Time};
use quorate_replication::{
    Clock, Dot, Origin,
    store::{Config, Image, Record, Store, Version},
};

use super::{outcomes::Request, peers::Peers};
use crate::replication::store::{KEYS, name};

/// A version vector that shares no code with [`Clock`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Writes(pub(super) BTreeMap<Origin, u64>);

impl Writes {
    pub(super) fn of(clock: &Clock) -> Self {
        let mut writes = Self::default();
        writes.merge(clock);
        writes
    }

    fn count(&self, origin: Origin) -> u64 {
        self.0.get(&origin).copied().unwrap_or(0)
    }

    pub(super) fn contains(&self, dot: Dot) -> bool {
        self.count(dot.actor) >= dot.counter.get()
    }

    pub(super) fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|(origin, count)| self.count(*origin) >= *count)
    }

    fn merge(&mut self, clock: &Clock) {
        for dot in clock.iter() {
            self.0.insert(dot.actor, self.count(dot.actor).max(dot.counter.get()));
        }
    }
}

/// What a node has on disk after a record. Pushes reveal even the states between the records of one sync.
#[derive(Debug)]
pub(super) struct State {
    /// The step in which it began.
    pub(super) since: u64,
    pub(super) writes: Writes,
    pub(super) keys: BTreeMap<Bytes, Vec<Version>>,
    /// What the node has reported. `status.rs` checks that it is true.
    pub(super) vouches: bool,
}

impl State {
    pub(super) fn includes(&self, other: &Self) -> bool {
        self.writes.includes(&other.writes)
    }

    /// The versions of a key without its tombstones.
    pub(super) fn values(&self, key: &Bytes) -> impl Iterator<Item = &Version> {
        self.keys[key].iter().filter(|version| version.value.is_some())
    }

    pub(super) fn tombstones(&self) -> impl Iterator<Item = &Version> {
        self.keys.values().flatten().filter(|version| version.value.is_none())
    }
}

#[derive(Debug)]
pub(super) struct Replica {
    pub(super) config: Config,
    /// The latest time that the process has seen.
    pub(super) now: Time,
    pub(super) origin: Option<Origin>,
    /// The last step in which the node started without an origin.
    pub(super) empty_at: u64,
    pub(super) has_lost_disk: bool,
    pub(super) unsynced: VecDeque<(Option<Ticket>, Record)>,
    pub(super) requests: BTreeMap<Tag, Request>,
    pub(super) peers: Peers,
    image: Image,
    /// From the oldest to the current one, including those of lost disks.
    states: Vec<State>,
}

impl Replica {
    pub(super) fn new(config: Config) -> Self {
        Self {
            config,
            now: Time::ZERO,
            origin: None,
            empty_at: 0,
            has_lost_disk: false,
            unsynced: VecDeque::new(),
            requests: BTreeMap::new(),
            peers: Peers::default(),
            image: Image::default(),
            states: Vec::new(),
        }
    }

    pub(super) fn state(&self) -> &State {
        self.states.last().expect("the node has started")
    }

    /// The state in this step, and all later ones.
    pub(super) fn states_since(&self, step: u64) -> &[State] {
        let begun = self.states.partition_point(|state| state.since <= step);
        &self.states[begun.saturating_sub(1)..]
    }

    /// The keys and values of the local writes that are not durable yet.
    pub(super) fn unsynced_writes(&self) -> impl Iterator<Item = (&Bytes, Option<&Bytes>)> {
        self.unsynced.iter().filter_map(|(_, record)| match record {
            Record::Write { key, value, .. } => Some((key, value.as_ref())),
            _ => None,
        })
    }

    pub(super) fn next_dot(&self) -> Option<Dot> {
        let origin = self.origin?;
        let issued = self.state().writes.count(origin) + self.unsynced_writes().count() as u64;
        Dot::new(origin, issued + 1)
    }

    /// A crash may keep some unsynced records, so the model continues from the clock on disk.
    pub(super) fn restart(&mut self, step: u64, store: &Store, image: &Image, on_disk: &Clock) {
        let origin = store.status().origin;
        if origin.is_none() {
            self.empty_at = step;
            self.has_lost_disk |= self.origin.is_some();
        }

        self.origin = origin;
        self.image = image.clone();
        self.now = Time::ZERO;
        self.unsynced.clear();
        self.requests.clear();
        self.peers = Peers::default();

        self.enter(step, Writes::of(on_disk), store.status().vouches);
    }

    pub(super) fn sync(&mut self, step: u64, store: &Store, upto: Ticket) {
        let count = self.unsynced.iter().take_while(|(ticket, _)| *ticket <= Some(upto)).count();
        let durable: Vec<_> = self.unsynced.drain(..count).collect();
        for (_, record) in durable {
            self.apply(step, record);
        }

        let state = self.states.last_mut().expect("the node has started");
        state.vouches = store.status().vouches;
    }

    fn apply(&mut self, step: u64, record: Record) {
        let mut writes = self.state().writes.clone();
        match &record {
            Record::Born { origin, .. } => self.origin = Some(*origin),
            Record::Write { .. } => {
                let origin = self.origin.expect("the write had a dot");
                *writes.0.entry(origin).or_default() += 1;
            }
            Record::Learned { changes, .. } => {
                let is_complete = changes.part.as_ref().is_none_or(|part| part.upto.is_none());
                if is_complete {
                    writes.merge(&changes.seen);
                }
            }
            Record::Purged { .. } | Record::Margin { .. } => {}
        }

        Store::absorb(&mut self.image, record).expect("the disk has accepted it");
        self.enter(step, writes, self.state().vouches);
    }

    fn enter(&mut self, since: u64, writes: Writes, vouches: bool) {
        let keys = (0..KEYS).map(|key| (name(key), self.image.versions(&name(key)).to_vec())).collect();
        self.states.push(State { since, writes, keys, vouches });
    }
}
