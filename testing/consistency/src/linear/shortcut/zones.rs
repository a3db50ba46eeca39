//! Registers to which each value is written only once, in O(n log n): Gibbons and Korach, *Testing shared
//! memories*, SIAM J. Comput. 1997, §4.
//!
//! The *cluster* of a value is its write with the reads that returned it. The zone of a cluster is between
//! its first return and its last invocation. If the return comes first, the zone is *forward*: the register
//! must have had the value all that time. If the invocation comes first, the zone is *backward*: a single
//! moment is enough. The calls are linearizable if and only if no read precedes its write, no two forward
//! zones overlap, and no backward zone is inside a forward one.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::{Span, decide_by_prefixes};
use crate::spec::Decision;

/// The kind of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Access<'a, V> {
    Read(&'a V),
    Write(&'a V),
    /// A read without a result.
    Nothing,
}

/// The index of the initial value's cluster.
const INITIAL_CLUSTER: usize = 0;

/// The initial value is written from time 0 to time 1, so all events are shifted by this much.
const TIME_SHIFT: usize = 2;

/// The return of a call that is still open.
const OPEN: usize = usize::MAX;

/// Checks the calls, which are ordered by invocation. Returns `None` if a value is written twice, or the
/// initial value again.
pub(crate) fn decide<V: Ord>(initial: &V, calls: &[Span<Access<'_, V>>]) -> Option<Decision> {
    let cluster_of = assign_clusters(initial, calls)?;
    decide_by_prefixes(calls, |until| linearize(clusters(calls, &cluster_of, until)))
}

/// The index of each call's cluster. A value that is read but never written has a cluster too.
fn assign_clusters<V: Ord>(initial: &V, calls: &[Span<Access<'_, V>>]) -> Option<Vec<Option<usize>>> {
    let mut clusters = BTreeMap::from([(initial, INITIAL_CLUSTER)]);
    for span in calls {
        if let Access::Write(value) = span.access
            && clusters.insert(value, clusters.len()).is_some()
        {
            return None;
        }
    }

    let mut cluster_of = Vec::with_capacity(calls.len());
    for span in calls {
        let next_cluster = clusters.len();
        cluster_of.push(match span.access {
            Access::Write(value) | Access::Read(value) => {
                Some(*clusters.entry(value).or_insert(next_cluster))
            }
            Access::Nothing => None,
        });
    }
    Some(cluster_of)
}

/// The calls of one value. Its times are shifted.
#[derive(Clone, Debug)]
struct Cluster {
    /// The call that writes the value. The initial value has none.
    write: Option<usize>,
    /// When the write was invoked. This is `None` if the value was not written.
    write_invoked: Option<usize>,
    reads: Vec<usize>,
    first_return: usize,
    last_invocation: usize,
}

impl Cluster {
    const fn is_forward(&self) -> bool {
        self.first_return < self.last_invocation
    }

    fn zone_start(&self) -> usize {
        self.first_return.min(self.last_invocation)
    }
}

/// The clusters of the events up to and including `until`.
fn clusters<V>(calls: &[Span<Access<'_, V>>], cluster_of: &[Option<usize>], until: usize) -> Vec<Cluster> {
    let count = cluster_of.iter().flatten().max().map_or(1, |max| max + 1);
    let empty = Cluster {
        write: None,
        write_invoked: None,
        reads: Vec::new(),
        first_return: OPEN,
        last_invocation: 0,
    };
    let mut clusters = vec![empty; count];
    clusters[INITIAL_CLUSTER].write_invoked = Some(0);
    clusters[INITIAL_CLUSTER].first_return = 1;

    for (call, (span, cluster)) in calls.iter().zip(cluster_of).enumerate() {
        let Some(cluster) = *cluster else { continue };
        let invoked = span.invoked.saturating_add(TIME_SHIFT);
        let returned = span.returned_by(until).map_or(OPEN, |time| time.saturating_add(TIME_SHIFT));
        let is_read = matches!(span.access, Access::Read(_));
        if span.invoked > until || (is_read && returned == OPEN) {
            continue;
        }

        let cluster = &mut clusters[cluster];
        cluster.last_invocation = cluster.last_invocation.max(invoked);
        cluster.first_return = cluster.first_return.min(returned);
        if is_read {
            cluster.reads.push(call);
        } else {
            cluster.write = Some(call);
            cluster.write_invoked = Some(invoked);
        }
    }
    clusters
}

/// Returns a linearization, if there is one. It has the clusters in the order in which their zones start,
/// each with its write first.
fn linearize(mut clusters: Vec<Cluster>) -> Option<Vec<usize>> {
    // An open write that was never read may have had no effect.
    clusters.retain(|cluster| cluster.first_return != OPEN);

    let is_written_in_time =
        |cluster: &Cluster| cluster.write_invoked.is_some_and(|invoked| invoked < cluster.first_return);
    if !clusters.iter().all(is_written_in_time) {
        return None;
    }

    clusters.sort_unstable_by_key(Cluster::zone_start);
    let mut forward_zone_end = 0;
    for cluster in &clusters {
        // The first return is the start of a forward zone, and the end of a backward zone. Zones that touch
        // do not overlap, because there is a moment between any two events.
        if cluster.first_return < forward_zone_end {
            return None;
        }
        if cluster.is_forward() {
            forward_zone_end = cluster.last_invocation;
        }
    }

    Some(clusters.into_iter().flat_map(|cluster| cluster.write.into_iter().chain(cluster.reads)).collect())
}
