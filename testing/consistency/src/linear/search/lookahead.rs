//! The tables for [`Reduction::LookAhead`](crate::Reduction::LookAhead).
//!
//! Some objects, such as lists, mostly grow, and have calls that [show](Growth::Shows) everything that was
//! added. These *observers* can rule out a state long before they return, unless a *reset* may come between.
//! A reset is a call that does [something other](Growth::Other) than add to the state.

use alloc::vec::Vec;

use super::events::{CallId, Event, ReturnId};
use crate::{
    index::{IndexVec, to_u32},
    spec::Growth,
};

pub(super) struct Lookahead {
    growths: IndexVec<CallId, Growth>,
    /// The return of each observer. It is `None` for the other calls, and for pending ones.
    observer_returns: IndexVec<CallId, Option<ReturnId>>,
    /// For each return, the first observer to return among those that are invoked later.
    next_observers: IndexVec<ReturnId, Option<CallId>>,
    /// The resets, in the order of their invocations.
    resets: Vec<CallId>,
    /// For each return, how many resets are invoked before it.
    earlier_reset_counts: IndexVec<ReturnId, u32>,
}

impl Lookahead {
    /// Returns `None` if no observer returns.
    pub(super) fn new(growths: IndexVec<CallId, Growth>, events: &[Event]) -> Option<Self> {
        if !growths.contains(&Growth::Shows) {
            return None;
        }

        let mut observer_returns = IndexVec::filled(None, growths.len());
        let mut resets = Vec::new();
        let mut earlier_reset_counts = IndexVec::with_capacity(growths.len());
        for event in events {
            match *event {
                Event::Invoke(call) if growths[call] == Growth::Other => resets.push(call),
                Event::Invoke(_) => {}
                Event::Return(call) => {
                    let position: ReturnId = earlier_reset_counts.push(to_u32(resets.len()));
                    if growths[call] == Growth::Shows {
                        observer_returns[call] = Some(position);
                    }
                }
            }
        }
        if observer_returns.iter().all(Option::is_none) {
            return None;
        }

        let next_observers = next_observers(events, &observer_returns);
        Some(Self { growths, observer_returns, next_observers, resets, earlier_reset_counts })
    }

    /// The return of a call, if that call is an observer.
    #[inline]
    pub(super) fn observer_return(&self, call: CallId) -> Option<ReturnId> {
        self.observer_returns[call]
    }

    /// The first observer to return among those that are invoked after this return.
    #[inline]
    pub(super) fn next_observer(&self, position: ReturnId) -> Option<CallId> {
        self.next_observers[position]
    }

    #[inline]
    pub(super) fn is_reset(&self, call: CallId) -> bool {
        self.growths[call] == Growth::Other
    }

    /// The resets that are invoked between two returns.
    #[inline]
    pub(super) fn resets_between(&self, from: ReturnId, to: ReturnId) -> &[CallId] {
        &self.resets[self.earlier_reset_counts[from] as usize..self.earlier_reset_counts[to] as usize]
    }
}

fn next_observers(
    events: &[Event],
    observer_returns: &IndexVec<CallId, Option<ReturnId>>,
) -> IndexVec<ReturnId, Option<CallId>> {
    let mut next_observers = Vec::with_capacity(observer_returns.len());
    let mut earliest: Option<(ReturnId, CallId)> = None;
    for event in events.iter().rev() {
        match *event {
            Event::Return(_) => next_observers.push(earliest.map(|(_, call)| call)),
            Event::Invoke(call) => {
                let Some(position) = observer_returns[call] else { continue };
                if earliest.is_none_or(|(earliest_position, _)| position < earliest_position) {
                    earliest = Some((position, call));
                }
            }
        }
    }
    next_observers.reverse();
    next_observers.into()
}
