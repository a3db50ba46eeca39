use alloc::{format, string::String, vec::Vec};

use bytes::Bytes;
use thiserror::Error;

use crate::saga::format::Format;

/// How a saga ended: all its steps are done, or all that may have taken effect are compensated.
pub type Outcome = Result<Results, Failure>;

/// Results by step: all those of a completed saga, or those that a step takes.
///
/// A step that an operator has [settled](super::Command::Settle) has an empty result. For the typed results
/// of a script, use `Script::result`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Results {
    pub(crate) plan: &'static str,
    pub(crate) format: Format,
    /// Entries with the same name are adjacent and sorted by index. They occur twice if a step takes that
    /// name twice.
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    pub(crate) step: &'static str,
    pub(crate) index: u32,
    pub(crate) result: Bytes,
}

impl Results {
    /// The result of the step with this name. For an [indexed](crate::saga::Step::indexed) step, that of the
    /// lowest index.
    #[doc(alias("lookup", "lookup_node_output"))]
    pub fn get(&self, step: &str) -> Option<&Bytes> {
        self.all(step).next().map(|(_, result)| result)
    }

    /// The index and result of each step with this name, in ascending order of index.
    pub fn all(&self, step: &str) -> impl Iterator<Item = (u32, &Bytes)> {
        let named = self.entries.iter().filter(move |entry| entry.step == step);

        // If the name is taken twice, its indexes start again.
        let mut previous = None;
        let once = named.take_while(move |entry| {
            let ascends = previous.is_none_or(|previous| previous < entry.index);
            previous = Some(entry.index);
            ascends
        });
        once.map(|entry| (entry.index, &entry.result))
    }

    pub(crate) fn into_values(self) -> Vec<Bytes> {
        self.entries.into_iter().map(|entry| entry.result).collect()
    }
}

/// Why a saga was compensated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum Failure {
    /// A step reported [`Failed`](crate::saga::Report::Failed), used up
    /// [`attempts_max`](crate::saga::Config::attempts_max), or timed out while it was
    /// [pending](super::Command::Pending). If several did, this is the first.
    #[error("step {step}{} failed", suffix(*.index))]
    #[non_exhaustive]
    Step {
        /// Its name.
        step: &'static str,
        /// Its [index](crate::saga::Step::indexed), or 0.
        index: u32,
    },
    /// The saga was [cancelled](super::Command::Cancel).
    #[error("the saga was cancelled")]
    Cancelled,
    /// The saga was cancelled, or a step expired or used up its attempts, and then the node restarted. The
    /// records do not distinguish these.
    #[error("the saga was cancelled or timed out before a restart")]
    Unrecorded,
}

fn suffix(index: u32) -> String {
    if index == 0 { String::new() } else { format!("[{index}]") }
}
