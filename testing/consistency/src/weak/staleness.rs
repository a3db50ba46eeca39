//! Measures how stale the reads of registers are. Each value must be written only once.
//!
//! A history is *k-atomic* if some order of its operations keeps real time, and each read returns one of the
//! last k written values (Aiyer, Alvisi and Bazzi, *On the availability of non-strict quorum systems*, DISC
//! 2005). It is *Δ-atomic* if it becomes linearizable when each read may begin earlier by Δ (Golab, Li and
//! Shah, *Analyzing consistency properties for fun and profit*, PODC 2011, §3). A linearizable history is
//! 1-atomic, and Δ-atomic for Δ = 0.

mod backward;
mod dancing_links;

use alloc::{collections::BTreeMap, vec::Vec};
use core::{fmt, hash::Hash};

use self::backward::BackwardSearch;
use super::Unsuitable;
use crate::{
    history::{History, OpId, Outcome},
    spec::{Access, RegisterRet, Registers},
};

/// How stale the reads of a history are. With several keys, this is the maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Staleness {
    /// Reads return old values.
    Bounded {
        /// The history is not k-atomic for any smaller k.
        at_least: usize,
        /// The history is k-atomic for this k. If `at_least` is smaller, the steps did not suffice; see
        /// [`exact`](Self::exact).
        at_most: usize,
        /// The history becomes linearizable if each read may begin earlier by this many events, and not by
        /// fewer. An event is a call or a return.
        events: u64,
    },
    /// A read returned a value that was written only later. This is not staleness.
    Unbounded {
        /// The read.
        read: OpId,
    },
}

impl Staleness {
    /// The staleness of a linearizable history.
    const NONE: Self = Self::Bounded { at_least: 1, at_most: 1, events: 0 };

    /// The smallest k for which the history is k-atomic, if it is known.
    pub const fn exact(&self) -> Option<usize> {
        match self {
            Self::Bounded { at_least, at_most, .. } if *at_least == *at_most => Some(*at_least),
            Self::Bounded { .. } | Self::Unbounded { .. } => None,
        }
    }

    fn max(self, other: Self) -> Self {
        match (self, other) {
            (Self::Unbounded { .. }, _) => self,
            (_, Self::Unbounded { .. }) => other,
            (
                Self::Bounded { at_least, at_most, events },
                Self::Bounded { at_least: other_at_least, at_most: other_at_most, events: other_events },
            ) => Self::Bounded {
                at_least: at_least.max(other_at_least),
                at_most: at_most.max(other_at_most),
                events: events.max(other_events),
            },
        }
    }
}

impl fmt::Display for Staleness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Unbounded { read } => write!(f, "{read} reads a value that had not been written"),
            Self::Bounded { at_most: 1, .. } => f.write_str("no read is stale"),
            Self::Bounded { at_least, at_most, events } => {
                write!(f, "reads see one of the last {at_least}")?;
                if at_least < at_most {
                    write!(f, " to {at_most}")?;
                }
                write!(f, " values that were written, and are late by up to {events} events")
            }
        }
    }
}

/// Measures how stale the reads of a history are.
///
/// To decide 1-atomicity, and by how many events reads are late, takes O(n log² n). 2-atomicity takes
/// polynomial time: at each point, the search tries at most the writes that are open together, and each
/// choice determines what comes before it (Golab, Hurwitz and Li, *On the k-atomicity-verification problem*,
/// ICDCS 2013, §4). For larger k, no polynomial algorithm is known, so this is a search. It orders one write
/// per step, and does at most `steps` of them. If these do not suffice, the result has
/// [bounds](Staleness::Bounded).
///
/// A write with an unknown outcome counts if it was read.
///
/// # Errors
/// If two writes of a key have the same value, if a write has the initial value, or if a result does not fit
/// its operation.
pub fn measure_staleness<K: Ord + Hash, V: Ord + Hash>(
    spec: &Registers<K, V>,
    history: &History<Access<K, V>, RegisterRet<V>>,
    mut steps: u64,
) -> Result<Staleness, Unsuitable> {
    let mut worst = Staleness::NONE;
    for clusters in clusters(spec, history)?.into_values() {
        worst = worst.max(staleness_of_key(clusters, &mut steps));
    }
    Ok(worst)
}

/// A point in time. Events have even numbers, and come after the write of the initial value.
type Instant = u64;

const fn instant(time: usize) -> Instant {
    time as Instant * 2 + 2
}

/// A write with the reads that returned its value.
#[derive(Clone, Debug)]
struct Cluster {
    write: Option<OpId>,
    /// When the write began, or `None` if the value is never written.
    begin: Option<Instant>,
    /// The latest time at which the write took effect: its own return, or that of a read that returned its
    /// value.
    end: Instant,
    /// When the reads began.
    read_begins: Vec<Instant>,
    /// The read that returned first, with that time.
    first_read: Option<(Instant, OpId)>,
}

impl Cluster {
    const fn empty() -> Self {
        Self { write: None, begin: None, end: Instant::MAX, read_begins: Vec::new(), first_read: None }
    }
}

/// The clusters of each key, by value.
fn clusters<'a, K: Ord, V: Ord>(
    spec: &'a Registers<K, V>,
    history: &'a History<Access<K, V>, RegisterRet<V>>,
) -> Result<BTreeMap<&'a K, BTreeMap<&'a V, Cluster>>, Unsuitable> {
    let mut keys: BTreeMap<&K, BTreeMap<&V, Cluster>> = BTreeMap::new();
    for (op, operation) in (0..).map(OpId).zip(&history.operations) {
        if matches!(operation.outcome, Outcome::Failed) {
            continue;
        }

        let (Access::Read(key) | Access::Write(key, _)) = &operation.op;
        let begin = instant(operation.called());
        let end = operation.returned().map_or(Instant::MAX, instant);
        let values = keys.entry(key).or_default();
        let value = match (&operation.op, operation.ret()) {
            (Access::Write(_, value), None | Some(RegisterRet::Written)) if *value == spec.initial => {
                return Err(Unsuitable::InitialValue { op });
            }
            (Access::Write(_, value), None | Some(RegisterRet::Written))
            | (Access::Read(_), Some(RegisterRet::Value(value))) => value,
            (Access::Read(_), None) => continue,
            (Access::Read(_), Some(RegisterRet::Written))
            | (Access::Write(..), Some(RegisterRet::Value(_))) => return Err(Unsuitable::WrongReturn { op }),
        };

        let cluster = values.entry(value).or_insert_with(Cluster::empty);
        cluster.end = cluster.end.min(end);
        if matches!(operation.op, Access::Read(_)) {
            cluster.read_begins.push(begin);
            cluster.first_read = Some(cluster.first_read.map_or((end, op), |first| first.min((end, op))));
        } else if let Some(first) = cluster.write.replace(op) {
            return Err(Unsuitable::SameValue { first, second: op });
        } else {
            cluster.begin = Some(begin);
        }
    }

    for values in keys.values_mut() {
        if let Some(initial) = values.get_mut(&spec.initial) {
            // The initial value is written before the first event.
            initial.begin = Some(0);
            initial.end = 1;
        }
    }
    Ok(keys)
}

fn staleness_of_key<V>(values: BTreeMap<&V, Cluster>, steps: &mut u64) -> Staleness {
    let mut clusters: Vec<Cluster> = values.into_values().collect();
    let is_read_before_write = |cluster: &&Cluster| {
        let begin = cluster.begin.unwrap_or(Instant::MAX);
        cluster.first_read.is_some_and(|(end, _)| end < begin)
    };
    let early_reads = clusters.iter().filter(is_read_before_write).filter_map(|cluster| cluster.first_read);
    if let Some((_, read)) = early_reads.min() {
        return Staleness::Unbounded { read };
    }

    // Remove writes that were not read and may have had no effect. They would only increase the distance
    // between others.
    clusters.retain(|cluster| cluster.end != Instant::MAX);
    let events = smallest_delta(&clusters);
    if events == 0 {
        return Staleness::NONE;
    }

    let (at_least, at_most) = BackwardSearch::bounds(&clusters, steps);
    Staleness::Bounded { at_least, at_most, events }
}

/// Finds by binary search the smallest number of events by which the reads must begin earlier.
fn smallest_delta(clusters: &[Cluster]) -> u64 {
    let begins = clusters.iter().flat_map(|cluster| cluster.read_begins.iter().copied());
    let mut low = 0;
    let mut high = begins.max().unwrap_or(0) / 2 + 1;

    // With `high`, the history is linearizable, because all reads then begin before everything else.
    while low < high {
        let middle = u64::midpoint(low, high);
        if is_atomic(clusters, middle) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    low
}

/// Whether the clusters are linearizable if reads begin earlier by this many events. This checks their zones,
/// as in [`zones`](crate::linear::shortcut::zones).
fn is_atomic(clusters: &[Cluster], delta: u64) -> bool {
    // An odd shift moves the beginning of a read to just before the last event that it passes.
    let shift = if delta == 0 { 0 } else { delta * 2 + 1 };
    let zone_of = |cluster: &Cluster| {
        let read_begins = cluster.read_begins.iter().map(|begin| begin.saturating_sub(shift));
        let last_begin = read_begins.chain(cluster.begin).max().unwrap_or(0);
        Zone {
            start: last_begin.min(cluster.end),
            end: last_begin.max(cluster.end),
            is_forward: cluster.end < last_begin,
        }
    };
    let mut zones: Vec<Zone> = clusters.iter().map(zone_of).collect();
    zones.sort_unstable();

    let mut forward_zone_end = 0;
    for zone in zones {
        let first_return = if zone.is_forward { zone.start } else { zone.end };
        if first_return < forward_zone_end {
            return false;
        }
        if zone.is_forward {
            forward_zone_end = zone.end;
        }
    }
    true
}

/// The time between the first return and the last invocation of a cluster. It is forward if the return is
/// first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Zone {
    start: Instant,
    end: Instant,
    is_forward: bool,
}
