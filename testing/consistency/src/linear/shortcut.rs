//! Exact checks of special histories in O(n log n), without a search.
//!
//! Each check finds a linearization of a prefix of the history, if there is one. A call is an index into the
//! list of [spans](Span), and a *time* is an index among the events of the history.

pub(crate) mod container;
pub(crate) mod fifo;
pub(crate) mod growing_set;
mod segment_tree;
pub(crate) mod stack;
pub(crate) mod unordered_queue;
pub(crate) mod zones;

use alloc::vec::Vec;

use crate::spec::{Call, Decision};

/// What a call does, with the times of its invocation and its return.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span<A> {
    access: A,
    invoked: usize,
    returned: Option<usize>,
}

impl<A> Span<A> {
    /// The time of the return, if it is within the prefix that ends at `until`.
    fn returned_by(&self, until: usize) -> Option<usize> {
        self.returned.filter(|time| *time <= until)
    }
}

/// The span of each call. Returns `None` if `classify` rejects a call.
pub(crate) fn spans<'a, O, R, A>(
    calls: &[Call<'a, O, R>],
    classify: impl Fn(&'a O, Option<&'a R>) -> Option<A>,
) -> Option<Vec<Span<A>>> {
    let mut spans = Vec::with_capacity(calls.len());
    for call in calls {
        spans.push(Span {
            access: classify(call.op, call.ret)?,
            invoked: call.called,
            returned: call.returned,
        });
    }
    Some(spans)
}

/// Returns a linearization, or else the first call whose return has none. `linearize_until` linearizes the
/// events up to and including a time.
fn decide_by_prefixes<A>(
    calls: &[Span<A>],
    linearize_until: impl Fn(usize) -> Option<Vec<usize>>,
) -> Option<Decision> {
    if let Some(order) = linearize_until(usize::MAX) {
        return Some(Decision::Linearizable(order));
    }

    // Every prefix of a linearizable history is linearizable, so a binary search finds the violation.
    let mut returns: Vec<_> =
        calls.iter().enumerate().filter_map(|(call, span)| Some((span.returned?, call))).collect();
    returns.sort_unstable();
    let linearizable_count = returns.partition_point(|(time, _)| linearize_until(*time).is_some());
    returns.get(linearizable_count).map(|(_, call)| Decision::Illegal { call: *call })
}
