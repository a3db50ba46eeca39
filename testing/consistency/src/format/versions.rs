//! Builds the input of the session guarantees from a recording whose responses report versions.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Value, need::same_key};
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

/// The entries of one operation.
struct Call<'a> {
    invocation: &'a Entry,
    /// Its `:ok` entry, if it has one.
    completion: Option<&'a Entry>,
    has_failed: bool,
}

/// Builds sessions from entries. A `write` returns the version that it installed, or is invoked with it. A
/// `read` returns a list of all versions that its response covers. Both have a `:key`, or neither does if
/// versions apply to the whole store. Reads without a response are skipped, as are writes that failed or
/// whose version is unknown.
///
/// # Errors
/// Returns the line of the first entry that has another operation, or that contradicts earlier entries.
pub fn assemble_versions(entries: &[Entry]) -> Result<Versions, FormatError> {
    // The index in `calls` of the open operation of each process.
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    let mut calls: Vec<Call<'_>> = Vec::new();
    for entry in entries {
        let error = |mistake| Err(FormatError { line: entry.line, mistake });
        if entry.kind == Kind::Invoke {
            if !matches!(&*entry.f, "read" | "write") {
                return error(Mistake::UnknownOperation(entry.f.clone()));
            }
            if open.insert(entry.process, calls.len()).is_some() {
                return error(Mistake::Part("a process without an open operation"));
            }
            calls.push(Call { invocation: entry, completion: None, has_failed: false });
            continue;
        }

        let Some(index) = open.remove(&entry.process) else {
            return error(Mistake::Part("a process with an open operation"));
        };
        let call = &mut calls[index];
        if call.invocation.f != entry.f {
            return error(Mistake::OtherOperation);
        }
        match entry.kind {
            Kind::Ok => {
                same_key(call.invocation, entry)
                    .map_err(|mistake| FormatError { line: entry.line, mistake })?;
                call.completion = Some(entry);
            }
            Kind::Fail => call.has_failed = true,
            Kind::Info | Kind::Invoke => {}
        }
    }

    let mut versions = Versions { ops: Vec::new(), lines: Vec::new() };
    for Call { invocation, completion, .. } in calls.into_iter().filter(|call| !call.has_failed) {
        let Some(action) = action(invocation, completion)? else { continue };
        let key = invocation.key.clone().unwrap_or_default();
        versions.ops.push(SessionOp { session: invocation.process, key, action });
        versions.lines.push(invocation.line);
    }
    Ok(versions)
}

/// The version that a write installed, or the versions that a read saw; `None` if they are unknown.
fn action(
    invocation: &Entry,
    completion: Option<&Entry>,
) -> Result<Option<SessionAction<Value>>, FormatError> {
    if invocation.f == "write" {
        let version = completion.map_or(&invocation.value, |completion| &completion.value);
        return Ok((*version != Value::Nil).then(|| SessionAction::Wrote(version.clone())));
    }

    let Some(completion) = completion else { return Ok(None) };
    let covered = match &completion.value {
        Value::List(versions) => versions.clone(),
        Value::Set(versions) => versions.iter().cloned().collect(),
        Value::Nil | Value::Bool(_) | Value::Int(_) | Value::Text(_) | Value::Word(_) | Value::Map(_) => {
            let mistake = Mistake::WrongValue { f: completion.f.clone(), needs: "a list of versions" };
            return Err(FormatError { line: completion.line, mistake });
        }
    };
    Ok(Some(SessionAction::Saw(covered)))
}
