//! Recounts the message store of a process from its disk and its records.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    num::NonZeroU64,
    sync::Arc,
};

use quorate_machine::Ticket;
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Config, Content, Entry, Image, Origin, Record, Snapshot, Status},
};

use super::history::has_causes;

pub(super) struct Store {
    /// The cut of the snapshot on disk.
    pub(super) cut: VClock<Origin>,
    /// The messages up to this clock have been dropped.
    pub(super) base: VClock<Origin>,
    /// The snapshot, and the stored messages whose causes are all here.
    pub(super) delivered: VClock<Origin>,
    stored: BTreeMap<Dot<Origin>, Arc<Entry>>,
    unsynced: VecDeque<(Ticket, Record)>,
    /// The size of the messages that were submitted or received since the last wake. Some may have been dropped.
    offered_bytes: usize,
    /// The received messages that the limits may have allowed, and that have no record yet.
    pub(super) permitted: BTreeSet<Dot<Origin>>,
}

/// The upper bound of an entry's encoded size, by which the limits count.
pub(super) fn bytes(entry: &Entry) -> usize {
    let content = match &entry.payload {
        Content::Payload(bytes) => bytes.len(),
        Content::Admit(_) | Content::Remove(_) => 10,
    };
    56 + 30 * entry.after.len() + content
}

/// The first fields of a serialized `Image`, which has no methods for the last two.
#[derive(serde::Deserialize)]
struct ImageHead {
    _origin: Option<Origin>,
    snapshot: Option<Snapshot>,
    base: VClock<Origin>,
}

impl Store {
    pub(super) fn new(disk: &Image) -> Self {
        let serialized = postcard::to_vec(disk).expect("an image can be serialized");
        let head: ImageHead = postcard::from_bytes(&serialized).expect("the format of an image is fixed");

        let mut store = Self {
            cut: head.snapshot.map_or_default(|snapshot| snapshot.cut),
            base: head.base,
            delivered: VClock::new(),
            stored: disk.entries().map(|entry| (entry.dot, Arc::new(entry.clone()))).collect(),
            unsynced: VecDeque::new(),
            offered_bytes: 0,
            permitted: BTreeSet::new(),
        };
        store.deliver_after(store.cut.clone());
        store
    }

    pub(super) fn holds(&self, dot: &Dot<Origin>) -> bool {
        self.stored.contains_key(dot) || self.cut.contains(dot)
    }

    pub(super) fn is_writing_snapshot(&self) -> bool {
        self.unsynced.iter().any(|(_, record)| matches!(record, Record::Snapshot { .. }))
    }

    pub(super) fn offer(&mut self, entries: &[Arc<Entry>]) {
        self.offered_bytes += entries.iter().map(|entry| bytes(entry)).sum::<usize>();
    }

    /// Notes which messages of a peer may be stored. Those that must wait get at most half of the store. The others
    /// may exceed its capacity, but only within the quota of their origin.
    pub(super) fn permit(&mut self, entries: &[Arc<Entry>], config: &Config) {
        let max = config.store_bytes_max;
        let used = self.bytes_min();
        let waiting = self.waiting_bytes();
        let mut reached = self.delivered.clone();

        for entry in entries {
            let fits = used + bytes(entry) <= max;
            let is_permitted = if has_causes(&reached, entry) {
                reached.observe(entry.dot);
                fits || self.bytes_before(entry.dot) + bytes(entry) <= max / config.members_max
            } else {
                fits && waiting + bytes(entry) <= max / 2
            };
            if is_permitted {
                self.permitted.insert(entry.dot);
            }
        }
    }

    /// The size of the earlier stored messages of the same origin.
    fn bytes_before(&self, dot: Dot<Origin>) -> usize {
        let first = Dot { counter: NonZeroU64::MIN, ..dot };
        self.stored.range(first..dot).map(|(_, entry)| bytes(entry)).sum()
    }

    /// A wake writes all messages that the process has accepted.
    pub(super) fn flush(&mut self) {
        self.offered_bytes = 0;
    }

    pub(super) fn write(&mut self, ticket: Option<Ticket>, record: &Record) {
        if let Record::Pruned(base) = record {
            self.base.clone_from(base);
            self.stored.retain(|dot, _| !base.contains(dot));
        }
        if let Some(ticket) = ticket {
            self.unsynced.push_back((ticket, record.clone()));
        }
    }

    /// Applies the records that are on disk now. They must not take back a delivered message.
    pub(super) fn confirm(&mut self, upto: Ticket) -> Result<(), String> {
        let before = self.delivered.clone();
        let mut reached = before.clone();

        let count = self.unsynced.iter().take_while(|(ticket, _)| *ticket <= upto).count();
        for (_, record) in self.unsynced.drain(..count) {
            let entries = match record {
                Record::Entries(entries) => entries,
                Record::Snapshot { snapshot, entries } => {
                    self.cut.clone_from(&snapshot.cut);
                    self.base.meet(&snapshot.cut);
                    reached.clone_from(&snapshot.cut);
                    entries
                }
                Record::Birth(_) | Record::Pruned(_) => continue,
            };
            let kept = entries.into_iter().filter(|entry| !self.base.contains(&entry.dot));
            self.stored.extend(kept.map(|entry| (entry.dot, entry)));
        }

        self.deliver_after(reached);
        if !self.delivered.descends(&before) {
            return Err(format!("{before:?} was delivered, but the disk has only {:?}", self.delivered));
        }
        Ok(())
    }

    fn deliver_after(&mut self, mut reached: VClock<Origin>) {
        let mut waiting: Vec<_> =
            self.stored.values().filter(|entry| !reached.contains(&entry.dot)).collect();
        while let Some(at) = waiting.iter().position(|entry| has_causes(&reached, entry)) {
            reached.observe(waiting.remove(at).dot);
        }
        self.delivered = reached;
    }

    fn waiting(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.stored.values().filter(|entry| !self.delivered.contains(&entry.dot))
    }

    pub(super) fn waiting_bytes(&self) -> usize {
        self.waiting().map(|entry| bytes(entry)).sum()
    }

    /// The messages in the unsynced records, without those of a snapshot.
    fn writing(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.unsynced.iter().flat_map(|(_, record)| match record {
            Record::Entries(entries) => &entries[..],
            Record::Birth(_) | Record::Snapshot { .. } | Record::Pruned(_) => &[],
        })
    }

    /// The least size that the store can have. It equals `bytes_max` unless messages have just arrived.
    pub(super) fn bytes_min(&self) -> usize {
        let new = self.writing().filter(|entry| !self.holds(&entry.dot));
        self.stored.values().chain(new).map(|entry| bytes(entry)).sum()
    }

    pub(super) fn bytes_max(&self) -> usize {
        let written: usize = self.stored.values().chain(self.writing()).map(|entry| bytes(entry)).sum();
        written + self.offered_bytes
    }

    pub(super) fn check(&self, status: &Status) -> Result<(), String> {
        if status.delivered != self.delivered {
            return Err(format!(
                "{:?} is delivered, but the disk has {:?}",
                status.delivered, self.delivered
            ));
        }
        if status.base != self.base {
            return Err(format!("{:?} is dropped, but the records say {:?}", status.base, self.base));
        }

        let stored = self.stored.len();
        let waiting = self.waiting().count();
        if status.store_entries != stored || status.waiting != waiting {
            return Err(format!("{stored} messages are stored and {waiting} wait, but {status:?}"));
        }

        let possible = self.bytes_min()..=self.bytes_max();
        if !possible.contains(&status.store_bytes) {
            return Err(format!("the store counts {} bytes, but has {possible:?}", status.store_bytes));
        }
        Ok(())
    }
}
