//! Records how far the search has come, for the counterexample in case it fails.

use alloc::vec::Vec;

use super::{
    events::{CallId, ReturnId},
    slots::SlotSet,
};
use crate::Counterexample;

/// The latest return at which the search had to choose, with the configurations in which it got there.
pub(super) struct Furthest<T, const N: usize> {
    pub(super) position: ReturnId,
    /// The linearized open calls and the state of the first few configurations.
    pub(super) configurations: Vec<(SlotSet<N>, T)>,
    /// The order that led to the first configuration begins with this many calls of the search's current
    /// order. To copy the whole order at each return would take quadratic time.
    shared_len: usize,
    /// The rest of that order, in reverse.
    reversed_rest: Vec<CallId>,
}

impl<T: Clone, const N: usize> Furthest<T, N> {
    pub(super) const fn new() -> Self {
        Self { position: ReturnId(0), configurations: Vec::new(), shared_len: 0, reversed_rest: Vec::new() }
    }

    /// Records a configuration to which `order` has led, unless the search has been further.
    pub(super) fn record(
        &mut self,
        position: ReturnId,
        linearized: &SlotSet<N>,
        state: &T,
        order: &[CallId],
    ) {
        if position > self.position || self.configurations.is_empty() {
            self.position = position;
            self.configurations.clear();
            self.shared_len = order.len();
            self.reversed_rest.clear();
        }

        if position == self.position && self.configurations.len() < Counterexample::<(), ()>::SHOWN_MAX {
            self.configurations.push((*linearized, state.clone()));
        }
    }

    /// Saves the calls that would be lost when the search truncates its order to `len`.
    pub(super) fn before_truncating(&mut self, order: &[CallId], len: usize) {
        if len < self.shared_len {
            self.reversed_rest.extend(order[len..self.shared_len].iter().rev());
            self.shared_len = len;
        }
    }

    /// The order that led to the first configuration.
    pub(super) fn order<'a>(&'a self, current_order: &'a [CallId]) -> impl Iterator<Item = CallId> + 'a {
        current_order[..self.shared_len].iter().chain(self.reversed_rest.iter().rev()).copied()
    }
}
