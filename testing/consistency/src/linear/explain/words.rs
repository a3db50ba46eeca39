//! How an explanation names operations, results, states and keys.

use alloc::{format, string::String};
use core::fmt::Debug;

use crate::{history::OpId, spec::Nondeterministic};

/// Formats an object's operations, results and states for an explanation.
pub trait Words<S: Nondeterministic> {
    /// The operation.
    fn op(&self, id: OpId, op: &S::Op) -> String;

    /// The result; `None` if it is not worth showing.
    fn ret(&self, id: OpId, op: &S::Op, ret: &S::Ret) -> Option<String>;

    /// A state.
    fn state(&self, state: &S::State) -> String;

    /// A key; `None` if there is only one object.
    fn key(&self, key: &S::Key) -> Option<String>;

    /// A state as a clause, such as "the object holds 3".
    fn holds(&self, state: &S::State) -> String {
        format!("the object holds {}", self.state(state))
    }

    /// Where an operation was recorded, such as a line number.
    fn whence(&self, id: OpId) -> Option<String> {
        let _ = id;
        None
    }
}

/// Prints everything with [`Debug`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Debugged;

impl<S: Nondeterministic<Op: Debug, Ret: Debug, State: Debug, Key: Debug>> Words<S> for Debugged {
    fn op(&self, _: OpId, op: &S::Op) -> String {
        format!("{op:?}")
    }

    fn ret(&self, _: OpId, _: &S::Op, ret: &S::Ret) -> Option<String> {
        unless_unit(format!("{ret:?}"))
    }

    fn state(&self, state: &S::State) -> String {
        format!("{state:?}")
    }

    fn key(&self, key: &S::Key) -> Option<String> {
        unless_unit(format!("{key:?}"))
    }
}

fn unless_unit(text: String) -> Option<String> {
    (text != "()").then_some(text)
}
