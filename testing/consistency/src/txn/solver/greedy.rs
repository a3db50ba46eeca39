//! Guesses an order of all moments, without backtracking.
//!
//! It simulates a database that executes the moments one by one. Of those whose predecessors have run, it
//! takes the one that probably came first. A writer is blocked while the current version of one of its keys
//! has readers that have not run, or while another writer holds the key's lock. If all moments are blocked,
//! the guess has failed, and one of them runs anyway: the order still tells the search what to try first.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    known_graph::{KnownGraph, sources},
    moments::{MomentId, TxnIndex},
    polygraph::VersionId,
};
use crate::{index::IndexVec, txn::intern::KeyId};

/// An order of all moments that agrees with the known edges.
#[derive(Debug)]
pub(super) struct Guess {
    pub(super) order: Vec<MomentId>,
    /// Whether this order satisfies the isolation level.
    pub(super) is_valid: bool,
}

pub(super) fn guess(graph: KnownGraph<'_>) -> Guess {
    let mut scheduler = Scheduler::new(graph);
    let mut has_forced_a_moment = false;
    loop {
        if let Some(next) = scheduler.ready.pop_first() {
            match scheduler.blocking_key(next.moment) {
                Some(key) => scheduler.block(next, key),
                None => scheduler.execute(next.moment),
            }
        } else if let Some(next) = scheduler.blocked.pop_first() {
            has_forced_a_moment = true;
            scheduler.execute(next.moment);
        } else {
            break;
        }
    }

    // If the known edges have a cycle, its moments never become ready.
    let is_complete = scheduler.order.len() == graph.polygraph.moments.count();
    Guess { order: scheduler.order, is_valid: is_complete && !has_forced_a_moment }
}

/// A moment in a priority queue. The lowest rank runs first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ranked {
    rank: u32,
    moment: MomentId,
}

/// The state of a key in the simulated database.
#[derive(Clone, Default)]
struct KeyState {
    /// The current version, or `None` for the initial value.
    version: Option<VersionId>,
    /// How many readers of the current version have not run yet.
    remaining_readers: u32,
    /// Whether a writer of the key has started and not committed.
    is_locked: bool,
    /// The moments that were blocked by this key. Some of them may have been forced to run since.
    waiters: Vec<Ranked>,
}

struct Scheduler<'a> {
    graph: KnownGraph<'a>,
    txn_ranks: IndexVec<TxnIndex, u32>,
    /// For each moment, how many of its predecessors have not run yet.
    in_degrees: IndexVec<MomentId, u32>,
    /// The moments whose predecessors have all run are either ready or blocked.
    ready: BTreeSet<Ranked>,
    blocked: BTreeSet<Ranked>,
    keys: IndexVec<KeyId, KeyState>,
    /// The moments that have run.
    order: Vec<MomentId>,
}

impl<'a> Scheduler<'a> {
    fn new(graph: KnownGraph<'a>) -> Self {
        let polygraph = graph.polygraph;
        let mut keys = IndexVec::filled(KeyState::default(), polygraph.key_count);
        for read in &polygraph.reads.items {
            if read.version.is_none() {
                keys[read.key].remaining_readers += 1;
            }
        }

        let mut scheduler = Self {
            graph,
            txn_ranks: rank_txns(graph),
            in_degrees: graph.in_degrees(),
            ready: BTreeSet::new(),
            blocked: BTreeSet::new(),
            keys,
            order: Vec::with_capacity(polygraph.moments.count()),
        };
        for moment in sources(&scheduler.in_degrees) {
            scheduler.make_ready(moment);
        }
        scheduler
    }

    /// Queues a moment. One that cannot do harm by running early gets the first rank.
    fn make_ready(&mut self, moment: MomentId) {
        let polygraph = self.graph.polygraph;
        let moments = polygraph.moments;
        let txn = moments.txn(moment);

        let is_read_only = polygraph.writes.of(txn).is_empty();
        let is_harmless = if polygraph.isolation.is_exclusive() {
            // The start takes the locks, and the commit only releases them.
            !moments.is_start(moment)
        } else {
            // A start that is not also the commit only reads.
            !moments.is_commit(moment)
        };

        let rank = if is_read_only || is_harmless { 0 } else { self.txn_ranks[txn] };
        self.ready.insert(Ranked { rank, moment });
    }

    /// The first key that keeps a moment from running now.
    fn blocking_key(&self, moment: MomentId) -> Option<KeyId> {
        let polygraph = self.graph.polygraph;
        let txn = polygraph.moments.txn(moment);
        let is_start = polygraph.moments.is_start(moment);
        let is_commit = polygraph.moments.is_commit(moment);

        for &key in polygraph.writes.of(txn) {
            let state = &self.keys[key];
            if is_commit {
                // The transaction does not wait for its own read.
                let is_reader =
                    is_start && polygraph.read_of(txn, key).is_some_and(|read| read.version == state.version);
                let has_other_readers = state.remaining_readers > u32::from(is_reader);
                if has_other_readers {
                    return Some(key);
                }
            }
            if is_start && state.is_locked && polygraph.isolation.is_exclusive() {
                return Some(key);
            }
        }
        None
    }

    fn block(&mut self, waiter: Ranked, key: KeyId) {
        self.keys[key].waiters.push(waiter);
        self.blocked.insert(waiter);
    }

    fn wake_waiters(&mut self, key: KeyId) {
        while let Some(waiter) = self.keys[key].waiters.pop() {
            if self.blocked.remove(&waiter) {
                self.ready.insert(waiter);
            }
        }
    }

    fn execute(&mut self, moment: MomentId) {
        let graph = self.graph;
        let moments = graph.polygraph.moments;
        let txn = moments.txn(moment);
        self.order.push(moment);

        if moments.is_start(moment) {
            self.execute_reads(txn);
        }
        if moments.is_commit(moment) {
            self.execute_writes(txn);
        } else {
            for key in graph.polygraph.writes.of(txn) {
                self.keys[*key].is_locked = true;
            }
        }

        graph.for_each_successor(moment, |successor| {
            self.in_degrees[successor] -= 1;
            if self.in_degrees[successor] == 0 {
                self.make_ready(successor);
            }
        });
    }

    fn execute_reads(&mut self, txn: TxnIndex) {
        for read in self.graph.polygraph.reads.of(txn) {
            let state = &mut self.keys[read.key];
            if state.version != read.version {
                continue;
            }

            state.remaining_readers = state.remaining_readers.saturating_sub(1);
            // A blocked writer may itself be the last reader.
            if state.remaining_readers <= 1 {
                self.wake_waiters(read.key);
            }
        }
    }

    fn execute_writes(&mut self, txn: TxnIndex) {
        let polygraph = self.graph.polygraph;
        for id in polygraph.versions_of(txn) {
            let version = polygraph.versions[id];
            let state = &mut self.keys[version.key];
            state.version = Some(id);
            state.remaining_readers = version.reader_count;
            state.is_locked = false;
            self.wake_waiters(version.key);
        }
    }
}

/// Estimates the commit order: from real time if the history has it, and otherwise from the depth of each
/// commit in the graph. The ranks begin at 1.
fn rank_txns(graph: KnownGraph<'_>) -> IndexVec<TxnIndex, u32> {
    let txns = &graph.polygraph.txns;
    if txns.iter().any(|txn| txn.commit_time_hint > 0) {
        return txns.iter().map(|txn| txn.commit_time_hint.saturating_add(1)).collect();
    }

    let depths = graph.depths();
    txns.indexes().map(|txn| depths[graph.polygraph.moments.commit(txn)]).collect()
}
