//! A persistent state machine that lists all commands, and loses unsynced transactions in a power failure.

#![allow(clippy::disallowed_types, reason = "snapshots share the time that a database has spent")]

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_machine::Rng;
use quorate_replica::persistent::{Batch, Metadata, PersistentStateMachine, Replies, Rows};

/// An applied command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) index: u64,
    pub(crate) id: u64,
    pub(crate) padding_bytes: usize,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) lines: Vec<Line>,
    pub(crate) applied: u64,
    metadata: BTreeMap<u32, Vec<u8>>,
    /// The state before each transaction that is not synced.
    unsynced: Vec<Savepoint>,
    pub(crate) fault: Option<Fault>,
    clock: Arc<Mutex<Clock>>,
}

#[derive(Clone, Debug)]
struct Savepoint {
    lines: usize,
    applied: u64,
    metadata: BTreeMap<u32, Vec<u8>>,
}

#[derive(Debug, Default)]
struct Clock {
    costs: Costs,
    /// The simulated time that the latest calls have taken.
    spent: Duration,
}

/// How long a database takes. Rates are in bytes per second, and 0 is without limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Costs {
    pub(crate) apply_rate: u64,
    pub(crate) scan_rate: u64,
    pub(crate) sync: Duration,
}

/// Adds the time that `bytes` take at one of the database's rates.
fn spend(clock: &Mutex<Clock>, bytes: usize, rate: fn(Costs) -> u64) {
    let mut clock = clock.lock().unwrap();
    let bytes_per_second = rate(clock.costs);
    if let Some(nanos) = (bytes as u64 * 1_000_000_000).checked_div(bytes_per_second) {
        clock.spent += Duration::from_nanos(nanos);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    ForgetsIndex,
    FailsToApply,
    FailsToSnapshot,
}

impl Ledger {
    pub(crate) fn set_costs(&self, costs: Costs) {
        self.clock.lock().unwrap().costs = costs;
    }

    pub(crate) fn take_time_spent(&self) -> Duration {
        std::mem::take(&mut self.clock.lock().unwrap().spent)
    }

    /// The applied index that survives any power failure.
    pub(crate) fn synced(&self) -> u64 {
        self.unsynced.first().map_or(self.applied, |savepoint| savepoint.applied)
    }

    /// Loses any number of the latest transactions that are not synced.
    pub(crate) fn lose_power(&mut self, rng: &mut Rng) {
        let kept = usize::try_from(rng.below(self.unsynced.len() as u64 + 1)).unwrap();
        if let Some(Savepoint { lines, applied, metadata }) = self.unsynced.get(kept).cloned() {
            self.lines.truncate(lines);
            self.applied = applied;
            self.metadata = metadata;
        }
        self.unsynced.clear();
    }

    fn store(&mut self, metadata: &Metadata) {
        self.applied = metadata.applied_index();
        self.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }

    fn fail_if(&self, fault: Fault) -> Result<(), &'static str> {
        if self.fault == Some(fault) { Err("the disk is full") } else { Ok(()) }
    }
}

impl PersistentStateMachine for Ledger {
    /// An id and padding.
    type Command = (u64, String);
    /// The id.
    type Reply = u64;
    /// A log index, an id and padding.
    type Row = (u64, u64, String);
    type Staging = Vec<Line>;
    type Error = &'static str;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Self::Error> {
        Ok(self.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Self::Command>) -> Result<Replies<u64>, Self::Error> {
        self.fail_if(Fault::FailsToApply)?;
        self.unsynced.push(Savepoint {
            lines: self.lines.len(),
            applied: self.applied,
            metadata: self.metadata.clone(),
        });

        let replies = batch.try_map(|index, (id, padding)| {
            self.lines.push(Line { index, id, padding_bytes: padding.len() });
            spend(&self.clock, padding.len(), |costs| costs.apply_rate);
            Ok::<_, Self::Error>(id)
        })?;
        if self.fault != Some(Fault::ForgetsIndex) {
            self.store(replies.metadata());
        }
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        self.unsynced.clear();
        let clock = &mut *self.clock.lock().unwrap();
        clock.spent += clock.costs.sync;
        Ok(())
    }

    /// The latest line comes first, so that no two snapshots begin alike.
    fn snapshot(&self) -> Result<Rows<Self::Row, Self::Error>, Self::Error> {
        self.fail_if(Fault::FailsToSnapshot)?;
        let clock = Arc::clone(&self.clock);
        let lines = self.lines.clone().into_iter().rev();
        let lines = lines.inspect(move |line| spend(&clock, line.padding_bytes, |costs| costs.scan_rate));
        Ok(Box::new(lines.map(|line| Ok((line.index, line.id, " ".repeat(line.padding_bytes))))))
    }

    fn begin_install(&mut self) -> Result<Vec<Line>, Self::Error> {
        Ok(Vec::new())
    }

    fn write_chunk(staging: &mut Vec<Line>, chunk: Vec<Self::Row>) -> Result<(), Self::Error> {
        staging.extend(chunk.into_iter().map(|(index, id, padding)| Line {
            index,
            id,
            padding_bytes: padding.len(),
        }));
        Ok(())
    }

    fn finish_install(&mut self, mut staging: Vec<Line>, metadata: &Metadata) -> Result<(), Self::Error> {
        let applied = metadata.applied_index();
        assert!(applied > self.applied, "the state goes back from {} to {applied}", self.applied);
        staging.reverse();
        self.lines = staging;
        self.store(metadata);
        self.sync()
    }
}
