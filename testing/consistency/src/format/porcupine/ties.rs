//! Orders the calls and returns of `porcupine.Operation`s that have equal times.
//!
//! Operations with equal times overlap, as in Porcupine. But for checks that need sessions, a client's
//! call can follow its return of the same time. A list of entries can express that for one client per time.

use alloc::{collections::BTreeSet, vec::Vec};

use super::NEVER;

/// The order of events with equal times.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Turn {
    Call,
    /// A return that its client follows with a call.
    TiedReturn,
    /// That call.
    TiedCall,
    Return,
}

/// The client and the times of an operation.
pub(super) struct Timing {
    pub(super) client: Option<u64>,
    pub(super) called: i64,
    pub(super) returned: i64,
    pub(super) call_turn: Turn,
    pub(super) return_turn: Turn,
}

impl Timing {
    pub(super) const fn new(client: Option<u64>, called: i64, returned: i64) -> Self {
        Self { client, called, returned, call_turn: Turn::Call, return_turn: Turn::Return }
    }

    const fn has_returned(&self) -> bool {
        self.returned < NEVER
    }

    const fn is_instantaneous(&self) -> bool {
        self.called == self.returned
    }
}

/// Puts each call after the last return of its client, at an equal time only if `orders_ties` is set. An
/// operation for which that is impossible loses its client, so that the others remain a session.
pub(super) fn order(timings: &mut [Timing], orders_ties: bool) {
    let mut timings: Vec<&mut Timing> = timings.iter_mut().filter(|timing| timing.client.is_some()).collect();
    timings.sort_by_key(|timing| (timing.client, timing.called, timing.returned));

    let mut tied_times = BTreeSet::new();
    for of_client in timings.chunk_by_mut(|one, other| one.client == other.client) {
        if !has_overlap(of_client) {
            order_session(of_client, orders_ties, &mut tied_times);
        }
    }
}

/// Whether two operations that return overlap by more than an instant. Then several clients share the id.
fn has_overlap(timings: &[&mut Timing]) -> bool {
    let returning: Vec<_> = timings.iter().filter(|timing| timing.has_returned()).collect();
    returning.windows(2).any(|pair| pair[1].called < pair[0].returned)
}

/// `tied_times` has the times at which a call already follows a return.
fn order_session(timings: &mut [&mut Timing], orders_ties: bool, tied_times: &mut BTreeSet<i64>) {
    let mut last_returned: Option<&mut Timing> = None;
    for timing in timings {
        if let Some(previous) = &mut last_returned {
            let mut is_ordered = previous.returned < timing.called;
            if !is_ordered && orders_ties {
                is_ordered = order_tie(previous, timing, tied_times);
            }
            if !is_ordered {
                timing.client = None;
                continue;
            }
        }

        if timing.has_returned() {
            last_returned = Some(timing);
        }
    }
}

/// Puts the call of `next` after the return of `previous`. Returns whether that is possible.
fn order_tie(previous: &mut Timing, next: &mut Timing, tied_times: &mut BTreeSet<i64>) -> bool {
    // The client may have made these two calls in either order.
    let is_ambiguous = previous.is_instantaneous() && (next.is_instantaneous() || !next.has_returned());
    if next.called != previous.returned || is_ambiguous || tied_times.contains(&next.called) {
        return false;
    }

    tied_times.insert(next.called);
    previous.return_turn = Turn::TiedReturn;
    next.call_turn = Turn::TiedCall;
    true
}
