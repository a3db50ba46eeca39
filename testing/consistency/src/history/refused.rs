//! The error that returns the payload of a rejected event to the caller.

use core::{error::Error, fmt};

use super::builder::Malformed;
use crate::txn;

/// A rejected event, with the reason. The builder is unchanged.
///
/// It prints as the reason, and `?` converts it to the reason's type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Refused<T, E = Malformed> {
    /// The operation or the result of the event.
    pub payload: T,
    /// The reason.
    pub why: E,
}

impl<T, E: fmt::Debug> fmt::Debug for Refused<T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Refused").field("why", &self.why).finish_non_exhaustive()
    }
}

impl<T, E: fmt::Display> fmt::Display for Refused<T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.why.fmt(f)
    }
}

impl<T, E: Error> Error for Refused<T, E> {}

impl<T> From<Refused<T>> for Malformed {
    fn from(refused: Refused<T>) -> Self {
        refused.why
    }
}

impl<T> From<Refused<T, Self>> for txn::Malformed {
    fn from(refused: Refused<T, Self>) -> Self {
        refused.why
    }
}
