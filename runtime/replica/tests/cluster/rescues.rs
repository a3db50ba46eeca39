//! A rescue builds a backup from the disk of one stopped node. This invariant rescues what a crash would
//! leave of a node, and compares the result with the running cluster.

use std::collections::BTreeMap;

use quorate_raft::{Image, Index, LogId, RaftNode, Term};
use quorate_replica::{StateMachine as _, read_state, replay, write_state};
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{Cluster, Counter, Counters, Kind, read_sum};

pub(crate) const NAME: &str = "a rescue has each committed write of its disks once";

#[derive(Default)]
pub(crate) struct Rescues {
    /// The sum after an entry, whether a node or a rescue has reached it first. A missing or duplicate write
    /// changes it.
    sums: BTreeMap<LogId, i64>,
    /// The terms of some committed entries.
    committed: BTreeMap<Index, Term>,
    syncs: u64,
}

impl Rescues {
    /// Notes the state of a running node.
    pub(crate) fn observe(&mut self, raft: &RaftNode, index: Index, sum: i64) -> Result<(), String> {
        if index > raft.status().committed {
            return Ok(());
        }
        let Some(term) = raft.term_at(index) else { return Ok(()) };
        self.committed.insert(index, term);
        self.compare(LogId { term, index }, sum)
    }

    /// A rescue is due after each restart, and after every sixteenth sync of a WAL.
    pub(crate) fn is_due(&mut self, step: StepKind) -> bool {
        let is_sync = matches!(step, StepKind::Persisted(_));
        self.syncs += u64::from(is_sync);
        if is_sync { self.syncs.is_multiple_of(16) } else { step == StepKind::Started }
    }

    /// Checks a rescue that ends with the entry `last`.
    pub(crate) fn check(&mut self, wal: &Image, last: LogId, sum: i64) -> Result<(), String> {
        match ids(wal).find(|id| self.committed.get(&id.index) == Some(&id.term) && *id > last) {
            Some(id) => Err(format!("it ends with {last:?}, but the WAL has the committed {id:?}")),
            None => self.compare(last, sum),
        }
    }

    fn compare(&mut self, last: LogId, sum: i64) -> Result<(), String> {
        let known = *self.sums.entry(last).or_insert(sum);
        if known == sum { Ok(()) } else { Err(format!("the sum after {last:?} is both {known} and {sum}")) }
    }
}

fn ids(wal: &Image) -> impl Iterator<Item = LogId> {
    (1..).zip(&wal.entries).map(|(nth, entry)| LogId { term: entry.term, index: wal.base.index.plus(nth) })
}

impl<K: Kind> Invariant<Cluster<K>> for Rescues {
    fn name(&self) -> &'static str {
        NAME
    }

    fn after(&mut self, view: &View<'_, Cluster<K>>, step: &Step<'_, Cluster<K>>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        if let Some((machine, sum)) = node.machine().and_then(|machine| Some((machine, machine.sum()?))) {
            self.observe(machine.raft(), machine.applied(), sum)?;
        }
        if !self.is_due(step.kind) {
            return Ok(());
        }

        let wal = node.image();
        self.check(wal, ids(wal).last().unwrap_or(wal.base), rescue_and_restore(wal)?)
    }
}

/// The sum with which a new cluster begins.
fn rescue_and_restore(wal: &Image) -> Result<i64, String> {
    let mut rescued = Counters::new(Counter::default());
    let mut restored = Counters::new(Counter::default());
    replay(&mut rescued, wal).map_err(|why| why.to_string())?;
    let backup = Counters::snapshot_to_backup(write_state(&mut rescued, 50).unwrap());
    read_state(&mut restored, &backup).map_err(|why| why.to_string())?;
    Ok(read_sum(&restored))
}
