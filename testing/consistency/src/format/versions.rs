use alloc::{collections::BTreeMap, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Value};
use crate::{SessionAction, SessionOp};

/// The session operations of a store whose responses report versions, with the lines on which they were
/// recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The operations, ordered by invocation.
    pub ops: Vec<SessionOp<Value, Value>>,
    /// The line of each operation's invocation.
    pub lines: Vec<usize>,
}

/// Builds sessions from entries. A `write` returns the version that it installed, or is invoked with it. A
/// `read` returns a list of all versions that its response covers. Both have a `:key`, or neither does if
/// versions apply to the whole store. Reads without a response are skipped, as are writes that failed or
/// whose version is unknown.
///
/// # Errors
/// Returns the line of the first entry that has another operation, or that contradicts earlier entries.
pub fn assemble_versions(entries: &[Entry]) -> Result<Versions, FormatError> {
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    // Each invocation with its return, if there is one. `None` if the operation failed.
    let mut done: Vec<Option<(&Entry, Option<&Entry>)>> = Vec::new();
    for entry in entries {
        let at = |mistake| FormatError { line: entry.line, mistake };
        let process = entry.process;
        match entry.kind {
            Kind::Invoke if !matches!(&*entry.f, "read" | "write") => {
                return Err(at(Mistake::UnknownOperation(entry.f.clone())));
            }
            Kind::Invoke => {
                if open.insert(process, done.len()).is_some() {
                    return Err(at(Mistake::Part("a process without an open operation")));
                }
                done.push(Some((entry, None)));
            }
            Kind::Ok | Kind::Fail | Kind::Info => {
                let invoked = open.remove(&process).ok_or(Mistake::Part("a process with an open operation"));
                let invoked = invoked.map_err(at)?;
                let one = &mut done[invoked];
                if one.is_some_and(|(invoked, _)| invoked.f != entry.f) {
                    return Err(at(Mistake::OtherOperation));
                }
                match entry.kind {
                    Kind::Ok => *one = one.map(|(invoked, _)| (invoked, Some(entry))),
                    Kind::Fail => *one = None,
                    Kind::Info | Kind::Invoke => {}
                }
            }
        }
    }
    let mut versions = Versions { ops: Vec::new(), lines: Vec::new() };
    for (invoked, end) in done.into_iter().flatten() {
        let Some(action) = action(invoked, end)? else { continue };
        let key = invoked.key.clone().unwrap_or_default();
        versions.ops.push(SessionOp { session: invoked.process, key, action });
        versions.lines.push(invoked.line);
    }
    Ok(versions)
}

fn action(invoked: &Entry, end: Option<&Entry>) -> Result<Option<SessionAction<Value>>, FormatError> {
    if invoked.f == "write" {
        let version = end.map_or(&invoked.value, |end| &end.value);
        return Ok((*version != Value::Nil).then(|| SessionAction::Wrote(version.clone())));
    }
    let Some(end) = end else { return Ok(None) };
    let seen = match &end.value {
        Value::List(versions) => versions.clone(),
        Value::Set(versions) => versions.iter().cloned().collect(),
        Value::Nil | Value::Bool(_) | Value::Int(_) | Value::Text(_) | Value::Word(_) | Value::Map(_) => {
            let mistake = Mistake::WrongValue { f: end.f.clone(), needs: "a list of versions" };
            return Err(FormatError { line: end.line, mistake });
        }
    };
    Ok(Some(SessionAction::Saw(seen)))
}
