//! Histories that leave out processes or invocations, like many examples for Elle.

use alloc::vec::Vec;

use super::{Entry, FormatError, Header, Kind, Mistake, Order, Recording, entry::UNNAMED};

/// Adds missing processes and invocations.
///
/// If no entry has a process, they all belong to one process, or, without invocations, each to its own. If
/// there are no invocations, each completion gets one, and the history has no real-time order.
pub(super) fn fill_in(mut entries: Vec<Entry>) -> Result<Recording, FormatError> {
    let has_invocations = entries.iter().any(|entry| entry.kind == Kind::Invoke);
    let is_unnamed = |entry: &Entry| entry.process == UNNAMED;
    if let Some(first) = entries.iter().find(|entry| is_unnamed(entry)) {
        if !entries.iter().all(is_unnamed) {
            let mistake = Mistake::Part("a :process that is a number, as others here have");
            return Err(FormatError { line: first.line, mistake });
        }
        for (index, entry) in (0..).zip(&mut entries) {
            entry.process = if has_invocations { 0 } else { index };
        }
    }

    if has_invocations || entries.is_empty() {
        return Ok(Recording { header: Header::default(), entries });
    }

    let with_invocation =
        |completion: Entry| [Entry { kind: Kind::Invoke, ..completion.clone() }, completion];
    let header = Header { order: Order::Sessions, ..Header::default() };
    Ok(Recording { header, entries: entries.into_iter().flat_map(with_invocation).collect() })
}
