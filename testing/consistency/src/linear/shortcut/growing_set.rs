//! Sets to which each value is added only once, and that are read as a whole.
//!
//! All reads must form a chain by inclusion, which puts the calls into groups. First come the additions of
//! all elements in the smallest read, then the reads that return exactly these, then the additions of the new
//! elements in the next larger read, and so on. Elements that no read contains come last. Within a group, any
//! order is valid. So the calls are linearizable if and only if no call of a later group returns before one
//! of an earlier group begins.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};

use super::{Span, decide_by_prefixes};
use crate::spec::Decision;

/// The kind of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Access<'a, V> {
    Add(&'a V),
    Read(&'a BTreeSet<V>),
    /// A read without a result.
    Nothing,
    /// A read with a result that no state explains.
    Illegal,
}

/// Checks the calls, which are ordered by invocation. Returns `None` if a value is added twice.
pub(crate) fn decide<V: Ord>(calls: &[Span<Access<'_, V>>]) -> Option<Decision> {
    let mut adds = BTreeMap::new();
    let mut reads = Vec::new();
    for (call, span) in calls.iter().enumerate() {
        match span.access {
            Access::Add(value) => {
                if adds.insert(value, call).is_some() {
                    return None;
                }
            }
            Access::Read(elements) if span.returned.is_some() => reads.push((call, elements)),
            Access::Read(_) | Access::Nothing | Access::Illegal => {}
        }
    }
    reads.sort_by_key(|(_, elements)| elements.len());

    decide_by_prefixes(calls, |until| linearize(calls, &adds, &reads, until))
}

/// Linearizes the events up to `until`. `adds` has the call that adds each value. `reads` has the calls that
/// read, with their results, sorted by size.
fn linearize<V: Ord>(
    calls: &[Span<Access<'_, V>>],
    adds: &BTreeMap<&V, usize>,
    reads: &[(usize, &BTreeSet<V>)],
    until: usize,
) -> Option<Vec<usize>> {
    if calls.iter().any(|span| matches!(span.access, Access::Illegal) && span.returned_by(until).is_some()) {
        return None;
    }

    let mut order = Vec::with_capacity(calls.len());
    let mut is_observed = vec![false; calls.len()];
    let mut previous_elements = &BTreeSet::new();
    for &(read, elements) in reads {
        if calls[read].returned_by(until).is_none() {
            continue;
        }
        if !previous_elements.is_subset(elements) {
            return None;
        }

        for value in elements.difference(previous_elements) {
            let add = *adds.get(value)?;
            if calls[add].invoked > until {
                return None;
            }
            is_observed[add] = true;
            order.push(add);
        }
        order.push(read);
        previous_elements = elements;
    }

    for (call, span) in calls.iter().enumerate() {
        if matches!(span.access, Access::Add(_)) && !is_observed[call] && span.returned_by(until).is_some() {
            order.push(call);
        }
    }

    let respects_real_time = sort_groups(calls, &mut order, until);
    respects_real_time.then_some(order)
}

/// Sorts each group by invocation. Returns whether the order of the groups respects real time.
fn sort_groups<V>(calls: &[Span<Access<'_, V>>], order: &mut [usize], until: usize) -> bool {
    // Two reads follow one another only if they return the same elements.
    let is_add = |call: &usize| matches!(calls[*call].access, Access::Add(_));

    let mut latest_invocation = 0;
    for group in order.chunk_by_mut(|one, other| is_add(one) == is_add(other)) {
        let mut returns = group.iter().filter_map(|call| calls[*call].returned_by(until));
        if returns.any(|time| time < latest_invocation) {
            return false;
        }

        group.sort_unstable();
        for call in group {
            latest_invocation = latest_invocation.max(calls[*call].invoked);
        }
    }
    true
}
