//! Describes operations and states for an explanation, as the recording has them.

use alloc::{format, string::String};

use super::{Entry, Kind, Recorded, Value};
use crate::{OpId, linear::explain::Words};

/// Formats operations in the notation of the recorded history.
#[derive(Clone, Copy, Debug)]
pub struct Noted<'a, M> {
    /// The specification.
    pub model: &'a M,
    /// The entries.
    pub entries: &'a [Entry],
    /// For each operation, the indexes of its invocation and completion entries.
    pub places: &'a [(usize, Option<usize>)],
}

impl<M> Noted<'_, M> {
    fn entries_of(&self, id: OpId) -> Option<(&Entry, Option<&Entry>)> {
        let (invocation, completion) = *self.places.get(id.index())?;
        Some((self.entries.get(invocation)?, completion.and_then(|completion| self.entries.get(completion))))
    }
}

impl<M: Recorded> Words<M> for Noted<'_, M> {
    fn op(&self, id: OpId, _: &M::Op) -> String {
        let Some((invocation, _)) = self.entries_of(id) else { return String::new() };
        if invocation.value == Value::Nil {
            invocation.f.clone()
        } else {
            format!("{} {}", invocation.f, invocation.value)
        }
    }

    /// The result, unless it is equal to the argument.
    fn ret(&self, id: OpId, _: &M::Op, _: &M::Ret) -> Option<String> {
        let (invocation, completion) = self.entries_of(id)?;
        let completion = completion?;
        if completion.kind == Kind::Fail {
            return Some("false".into());
        }
        let is_informative = completion.value != invocation.value || may_return_nil(&invocation.f);
        is_informative.then(|| format!("{}", completion.value))
    }

    fn state(&self, state: &M::State) -> String {
        format!("{}", self.model.shown(state))
    }

    fn key(&self, key: &M::Key) -> Option<String> {
        self.model.shown_key(key).map(|key| format!("{key}"))
    }

    fn holds(&self, state: &M::State) -> String {
        self.model.holds(state)
    }

    fn whence(&self, id: OpId) -> Option<String> {
        let (invocation, completion) = self.entries_of(id)?;
        Some(match completion {
            Some(completion) => format!("lines {} and {}", invocation.line, completion.line),
            None => format!("line {}", invocation.line),
        })
    }
}

/// Whether `nil` can be the result of this operation.
fn may_return_nil(f: &str) -> bool {
    matches!(f, "read" | "get" | "dequeue" | "pop")
}
