//! Sets to which each value is added only once, and that are read as a whole.
//!
//! All reads must form a chain by inclusion, which puts the calls into groups. First come the additions of
//! all elements in the smallest read, then the reads that return exactly these, then the additions of the new
//! elements in the next larger read, and so on. Elements that no read contains come last. Within a group, any
//! order is valid. So the calls are linearizable if and only if no call of a later group returns before one
//! of an earlier group begins.

use alloc::{collections::BTreeMap, collections::BTreeSet, vec::Vec};

use crate::spec::Decision;

/// The kind of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Access<'a, V> {
    Add(&'a V),
    Read(&'a BTreeSet<V>),
    /// A read without a result.
    Nothing,
}

/// A call with the indexes of its beginning and return.
type Span<'a, V> = (Access<'a, V>, usize, Option<usize>);

/// Checks the calls, which are ordered by invocation. Returns `None` if a value is added twice.
pub(crate) fn judge<V: Ord>(calls: &[Span<'_, V>]) -> Option<Decision> {
    let mut adds: BTreeMap<&V, usize> = BTreeMap::new();
    for (at, (access, ..)) in calls.iter().enumerate() {
        if let Access::Add(value) = access {
            if adds.insert(value, at).is_some() {
                return None;
            }
        }
    }
    let mut reads: Vec<(usize, &BTreeSet<V>)> = Vec::new();
    for (at, (access, _, returned)) in calls.iter().enumerate() {
        if let (Access::Read(seen), Some(_)) = (access, returned) {
            reads.push((at, seen));
        }
    }
    reads.sort_by_key(|(_, seen)| seen.len());
    let returns = calls.iter().enumerate().filter_map(|(at, call)| Some((call.2?, at)));
    super::decide(returns, |until| order(calls, &adds, &reads, until))
}

/// Orders the calls up to this index.
fn order<V: Ord>(
    calls: &[Span<'_, V>],
    adds: &BTreeMap<&V, usize>,
    reads: &[(usize, &BTreeSet<V>)],
    until: usize,
) -> Option<Vec<usize>> {
    let returned = |at: usize| calls[at].2.filter(|place| *place <= until);
    let mut order = Vec::with_capacity(calls.len());
    let mut is_seen = alloc::vec![false; calls.len()];
    let nothing = BTreeSet::new();
    let mut before = &nothing;
    for (at, seen) in reads.iter().copied().filter(|(at, _)| returned(*at).is_some()) {
        if !before.is_subset(seen) {
            return None;
        }
        for value in seen.difference(before) {
            let add = *adds.get(value).filter(|add| calls[**add].1 <= until)?;
            is_seen[add] = true;
            order.push(add);
        }
        before = seen;
        order.push(at);
    }
    let unseen =
        |at: &usize| matches!(calls[*at].0, Access::Add(_)) && !is_seen[*at] && returned(*at).is_some();
    order.extend((0..calls.len()).filter(unseen));
    keep_time(calls, &mut order, returned).then_some(order)
}

/// Sorts each group by invocation. Returns whether the groups respect real time.
fn keep_time<V>(
    calls: &[Span<'_, V>],
    order: &mut [usize],
    returned: impl Fn(usize) -> Option<usize>,
) -> bool {
    let same_group = |one: &usize, other: &usize| match (&calls[*one].0, &calls[*other].0) {
        // Two reads follow one another only if there are no new elements between them.
        (Access::Add(_), Access::Add(_)) | (Access::Read(_), Access::Read(_)) => true,
        _ => false,
    };
    let mut latest_call = 0;
    for group in order.chunk_by_mut(same_group) {
        if group.iter().any(|at| returned(*at).is_some_and(|place| place < latest_call)) {
            return false;
        }
        group.sort_unstable();
        latest_call = group.iter().map(|at| calls[*at].1).max().unwrap_or(0).max(latest_call);
    }
    true
}
