//! Pairs the invocations and completions of a recording, and builds a history of them.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Recorded, need::same_key};
use crate::{History, HistoryBuilder, Malformed, OpId};

/// What a `:fail` of a compare-and-set means.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FailedCas {
    /// The operation had no effect, like any other failed operation.
    #[default]
    NotDone,
    /// The operation was executed and found another value. (If the entry has an error instead of its value,
    /// it had no effect.)
    Mismatch,
}

/// A history, with the mapping from its operations to their entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assembled<O, R> {
    /// The history.
    pub history: History<O, R>,
    /// For each operation, the indexes of its invocation and completion entries.
    pub places: Vec<(usize, Option<usize>)>,
}

impl<O, R> Assembled<O, R> {
    /// The indexes of an operation's invocation and completion entries.
    pub fn places_of(&self, id: OpId) -> Option<(usize, Option<usize>)> {
        self.places.get(id.index()).copied()
    }
}

/// Builds a history from entries.
///
/// # Errors
/// Returns the line of the first entry that the specification does not support, or that contradicts earlier
/// entries.
pub fn assemble<M: Recorded>(
    model: &M,
    entries: &[Entry],
    failed_cas: FailedCas,
) -> Result<Assembled<M::Op, M::Ret>, FormatError> {
    let mut builder = HistoryBuilder::new();
    // The index of the open invocation of each process.
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut places: Vec<(usize, Option<usize>)> = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let with_line = |mistake| FormatError { line: entry.line, mistake };
        let process = entry.process;
        if entry.kind == Kind::Invoke {
            let op = model.op(entry).map_err(with_line)?;
            builder.invoke(process, op).map_err(|refused| with_line(refused.why.into()))?;
            places.push((index, None));
            open.insert(process, index);
            continue;
        }

        let invocation = open.remove(&process).map(|index| &entries[index]);
        if invocation.is_some_and(|invocation| invocation.f != entry.f) {
            return Err(with_line(Mistake::OtherOperation));
        }
        if let (Kind::Ok, Some(invocation)) = (entry.kind, invocation) {
            same_key(invocation, entry).map_err(with_line)?;
        }
        let op = invocation.map(|invocation| model.op(invocation)).transpose().map_err(with_line)?;

        let completed = match (entry.kind, &op) {
            (Kind::Ok, Some(op)) => {
                builder.ok(process, model.ret(op, entry).map_err(with_line)?).map_err(Malformed::from)
            }
            (Kind::Fail, Some(op)) if failed_cas == FailedCas::Mismatch && !entry.is_error() => {
                match model.refused(op) {
                    Some(ret) => builder.ok(process, ret).map_err(Malformed::from),
                    None => builder.fail(process),
                }
            }
            (Kind::Fail, _) => builder.fail(process),
            // An `Ok` gets here only without an invocation, which the builder rejects.
            (Kind::Info | Kind::Invoke | Kind::Ok, _) => builder.info(process),
        };

        let id = completed.map_err(|error| with_line(error.into()))?;
        if let Some((_, completion)) = places.get_mut(id.index()) {
            *completion = Some(index);
        }
    }
    Ok(Assembled { history: builder.finish(), places })
}
