//! Exact checks of special histories in O(n log n), without a search.

pub(crate) mod chain;
pub(crate) mod contents;
pub(crate) mod fifo;
pub(crate) mod nested;
pub(crate) mod pool;
mod tree;
pub(crate) mod zones;

use alloc::vec::Vec;

use crate::spec::{Call, Decision};

/// Returns an order of the calls, or else the first return that no order explains. `order` orders the events
/// up to an index, inclusive. `returns` are indexes with their calls.
fn decide(
    returns: impl Iterator<Item = (usize, usize)>,
    order: impl Fn(usize) -> Option<Vec<usize>>,
) -> Option<Decision> {
    if let Some(order) = order(usize::MAX) {
        return Some(Decision::Linearizable(order));
    }
    // Every beginning of a linearizable history is linearizable, so use binary search.
    let mut returns: Vec<_> = returns.collect();
    returns.sort_unstable();
    let first = returns.partition_point(|(place, _)| order(*place).is_some());
    returns.get(first).map(|(_, call)| Decision::Illegal { call: *call })
}

/// Each call with the indexes of its beginning and return. `None` if `access` does not know one of them.
pub(crate) fn spans<'a, O, R, A>(
    calls: &[Call<'a, O, R>],
    access: impl Fn(&'a O, Option<&'a R>) -> Option<A>,
) -> Option<Vec<(A, usize, Option<usize>)>> {
    calls.iter().map(|call| Some((access(call.op, call.ret)?, call.called, call.returned))).collect()
}
