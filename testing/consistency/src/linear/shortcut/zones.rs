//! Registers to which each value is written only once, in O(n log n): Gibbons and Korach, *Testing shared
//! memories*, SIAM J. Comput. 1997, §4.
//!
//! The *cluster* of a value is its write with the reads that returned it. The zone of a cluster is between
//! its first return and its last call. If the return comes first, the zone is *forward*: the register must
//! have had the value all that time. If the call comes first, the zone is *backward*: a single moment is
//! enough. The calls are linearizable if and only if no read precedes its write, no two forward zones
//! overlap, and no backward zone is inside a forward one.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use crate::spec::Decision;

/// The kind of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Access<'a, V> {
    Read(&'a V),
    Write(&'a V),
    /// A read without a result.
    Nothing,
}

/// A call with the indexes of its beginning and return.
type Span<'a, V> = (Access<'a, V>, usize, Option<usize>);

/// Checks the calls, which are ordered by invocation. Returns `None` if a value is written twice, or the
/// initial value again.
pub(crate) fn judge<V: Ord>(initial: &V, calls: &[Span<'_, V>]) -> Option<Decision> {
    let values = number(initial, calls)?;
    let returns = calls.iter().enumerate().filter_map(|(at, call)| Some((call.2?, at)));
    super::decide(returns, |until| Zones::new(&values, calls, until).order())
}

/// The cluster of each call. Number 0 belongs to the initial value. Reads of a value that was never written
/// have their own cluster.
fn number<V: Ord>(initial: &V, calls: &[Span<'_, V>]) -> Option<Vec<usize>> {
    let mut clusters: BTreeMap<&V, usize> = BTreeMap::new();
    clusters.insert(initial, 0);
    for (access, ..) in calls {
        if let Access::Write(value) = access {
            let next = clusters.len();
            if clusters.insert(value, next).is_some() {
                return None;
            }
        }
    }
    let mut numbers = Vec::with_capacity(calls.len());
    for (access, ..) in calls {
        numbers.push(match access {
            Access::Write(value) | Access::Read(value) => {
                let next = clusters.len();
                *clusters.entry(value).or_insert(next)
            }
            Access::Nothing => usize::MAX,
        });
    }
    Some(numbers)
}

/// The cluster of a value.
#[derive(Clone, Debug)]
struct Cluster {
    /// The call that writes it, and where this call begins. The initial value has no such call, and begins
    /// before all others.
    write: Option<usize>,
    written: Option<usize>,
    first_return: usize,
    last_call: usize,
    reads: Vec<usize>,
}

struct Zones(Vec<Cluster>);

/// Indexes are increased by two, to leave space for the write of the initial value.
const INITIAL_RETURN: usize = 1;
const SHIFT: usize = 2;

impl Zones {
    /// The clusters of the calls up to this index, inclusive.
    fn new<V>(values: &[usize], calls: &[Span<'_, V>], until: usize) -> Self {
        let count = values.iter().filter(|value| **value != usize::MAX).max().map_or(1, |max| max + 1);
        let none =
            Cluster { write: None, written: None, first_return: usize::MAX, last_call: 0, reads: Vec::new() };
        let mut clusters = vec![none; count];
        (clusters[0].written, clusters[0].first_return) = (Some(0), INITIAL_RETURN);
        for (at, ((access, called, returned), value)) in calls.iter().zip(values).enumerate() {
            let (called, returned) = (called.saturating_add(SHIFT), returned.filter(|place| *place <= until));
            let is_kept = called <= until.saturating_add(SHIFT) && *value != usize::MAX;
            let is_read = matches!(access, Access::Read(_));
            if !is_kept || is_read && returned.is_none() {
                continue;
            }
            let cluster = &mut clusters[*value];
            cluster.last_call = cluster.last_call.max(called);
            cluster.first_return =
                cluster.first_return.min(returned.map_or(usize::MAX, |place| place.saturating_add(SHIFT)));
            if is_read {
                cluster.reads.push(at);
            } else {
                (cluster.write, cluster.written) = (Some(at), Some(called));
            }
        }
        Self(clusters)
    }

    /// An order of the calls: clusters by the beginning of their zones, each with its write first.
    fn order(self) -> Option<Vec<usize>> {
        let mut zones: Vec<(usize, usize, bool, Cluster)> = Vec::with_capacity(self.0.len());
        for cluster in self.0 {
            let (from, to) = (cluster.first_return, cluster.last_call);
            match cluster.written {
                // A write without a return that was never read may have had no effect.
                Some(_) if from == usize::MAX => {}
                Some(written) if written < from => {
                    zones.push((from.min(to), from.max(to), from < to, cluster));
                }
                None if cluster.reads.is_empty() => {}
                Some(_) | None => return None,
            }
        }
        zones.sort_unstable_by_key(|(from, ..)| *from);
        // The end of the last forward zone.
        let mut forward_end = 0;
        for (from, to, is_forward, _) in &zones {
            let clashes_until = if *is_forward { from } else { to };
            if *clashes_until < forward_end {
                return None;
            }
            if *is_forward {
                // Zones that touch do not overlap, because there is a moment between any two events.
                forward_end = *to;
            }
        }
        let calls =
            zones.into_iter().flat_map(|(.., cluster)| cluster.write.into_iter().chain(cluster.reads));
        Some(calls.collect())
    }
}
