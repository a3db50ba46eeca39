//! The trait that connects a specification to the entries of a recording.

use alloc::{format, string::String};

use super::{Entry, Mistake, Value};
use crate::Nondeterministic;

/// A specification that can read its operations from [entries](Entry).
pub trait Recorded: Nondeterministic<Op: Clone, Ret: Clone> {
    /// Reads the operation from its invocation.
    ///
    /// # Errors
    /// If the specification does not have this operation, or needs another value.
    fn op(&self, entry: &Entry) -> Result<Self::Op, Mistake>;

    /// Reads the result of an operation.
    ///
    /// # Errors
    /// If the operation cannot return such a value.
    fn ret(&self, op: &Self::Op, entry: &Entry) -> Result<Self::Ret, Mistake>;

    /// Converts a state to a value for display.
    fn shown(&self, state: &Self::State) -> Value;

    /// Converts a key to a value for display. Returns `None` if there is only one object.
    fn shown_key(&self, key: &Self::Key) -> Option<Value> {
        let _ = key;
        None
    }

    /// A name for the object in explanations, such as "the register".
    fn noun(&self) -> &'static str {
        "the object"
    }

    /// Describes a state in a sentence.
    fn holds(&self, state: &Self::State) -> String {
        format!("{} holds {}", self.noun(), self.shown(state))
    }

    /// The result of an operation that failed because its condition did not hold.
    fn refused(&self, op: &Self::Op) -> Option<Self::Ret> {
        let _ = op;
        None
    }
}
