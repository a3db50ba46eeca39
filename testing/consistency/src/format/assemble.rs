use alloc::{collections::BTreeMap, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Recorded};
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
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut places: Vec<(usize, Option<usize>)> = Vec::new();
    for (place, entry) in entries.iter().enumerate() {
        let at = |mistake| FormatError { line: entry.line, mistake };
        let process = entry.process;
        if entry.kind == Kind::Invoke {
            let op = model.op(entry).map_err(at)?;
            builder.invoke(process, op).map_err(|refused| at(refused.why.into()))?;
            places.push((place, None));
            open.insert(process, place);
            continue;
        }
        let invoked = open.remove(&process).map(|place| &entries[place]);
        if invoked.is_some_and(|invoked| invoked.f != entry.f) {
            return Err(at(Mistake::OtherOperation));
        }
        let op = invoked.map(|invoked| model.op(invoked)).transpose().map_err(at)?;
        let refused = op.as_ref().filter(|_| failed_cas == FailedCas::Mismatch && !entry.is_error());
        let ended = match (entry.kind, &op) {
            (Kind::Ok, Some(op)) => {
                builder.ok(process, model.ret(op, entry).map_err(at)?).map_err(Malformed::from)
            }
            (Kind::Fail, _) => match refused.and_then(|op| model.refused(op)) {
                Some(ret) => builder.ok(process, ret).map_err(Malformed::from),
                None => builder.fail(process),
            },
            (Kind::Info | Kind::Invoke | Kind::Ok, _) => builder.info(process),
        };
        let id = ended.map_err(|error| at(error.into()))?;
        if let Some((_, end)) = places.get_mut(id.index()) {
            *end = Some(place);
        }
    }
    Ok(Assembled { history: builder.finish(), places })
}
