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
    fn ends(&self, id: OpId) -> Option<(&Entry, Option<&Entry>)> {
        let (called, ended) = *self.places.get(id.index())?;
        Some((self.entries.get(called)?, ended.and_then(|ended| self.entries.get(ended))))
    }
}

impl<M: Recorded> Words<M> for Noted<'_, M> {
    fn op(&self, id: OpId, _: &M::Op) -> String {
        let Some((called, _)) = self.ends(id) else { return String::new() };
        if called.value == Value::Nil { called.f.clone() } else { format!("{} {}", called.f, called.value) }
    }

    /// The result, unless it is equal to the argument.
    fn ret(&self, id: OpId, _: &M::Op, _: &M::Ret) -> Option<String> {
        let (called, ended) = self.ends(id)?;
        let ended = ended?;
        if ended.kind == Kind::Fail {
            return Some("false".into());
        }
        let says_something = ended.value != called.value || is_question(&called.f);
        says_something.then(|| format!("{}", ended.value))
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
        let (called, ended) = self.ends(id)?;
        Some(match ended {
            Some(ended) => format!("lines {} and {}", called.line, ended.line),
            None => format!("line {}", called.line),
        })
    }
}

/// Whether `nil` can be an answer to this operation.
fn is_question(f: &str) -> bool {
    matches!(f, "read" | "get" | "dequeue" | "pop")
}
