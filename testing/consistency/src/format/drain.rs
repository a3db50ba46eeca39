//! Jepsen's `:drain`, which removes all elements of a queue.

use alloc::{borrow::ToOwned as _, collections::BTreeMap, vec, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Value};

/// Replaces each `drain` that returned a list with one dequeue per element. If nothing else happened during
/// the drain, the dequeues are sequential. Otherwise they overlap, because their exact times are unknown.
///
/// # Errors
/// Returns the line of a drain that returned no list or whose outcome is unknown, since the number of
/// dequeues is then unknown.
pub fn without_drains(entries: &[Entry]) -> Result<Vec<Entry>, FormatError> {
    if entries.iter().all(|entry| entry.f != "drain") {
        return Ok(entries.to_vec());
    }
    let mut next = entries.iter().map(|entry| entry.process).max().map_or(0, |last| last.saturating_add(1));
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    // The replacement of each entry.
    let mut places: Vec<Vec<Entry>> = Vec::with_capacity(entries.len());
    for (at, entry) in entries.iter().enumerate() {
        if entry.f != "drain" {
            places.push(vec![entry.clone()]);
            continue;
        }
        places.push(Vec::new());
        let refused = |mistake| FormatError { line: entry.line, mistake };
        if entry.kind == Kind::Invoke {
            open.insert(entry.process, at);
            continue;
        }
        let invoked =
            open.remove(&entry.process).ok_or(refused(Mistake::Part("an invocation of its drain")))?;
        match (entry.kind, &entry.value) {
            (Kind::Fail, _) | (Kind::Ok, Value::Nil) => {}
            (Kind::Ok, Value::List(values)) => {
                for value in values {
                    let process = if at == invoked + 1 { entry.process } else { next };
                    let [call, end] = dequeue(&entries[invoked], entry, process, value);
                    if at == invoked + 1 {
                        places[at].extend([call, end]);
                    } else {
                        next = next.saturating_add(1);
                        places[invoked].push(call);
                        places[at].push(end);
                    }
                }
            }
            (Kind::Ok, _) => {
                return Err(refused(Mistake::WrongValue { f: entry.f.clone(), needs: "a list of values" }));
            }
            (Kind::Info | Kind::Invoke, _) => {
                return Err(refused(Mistake::Part("the drained values, but the outcome is unknown")));
            }
        }
    }
    if let Some(at) = open.into_values().next() {
        let mistake = Mistake::Part("the drained values, but the drain never completes");
        return Err(FormatError { line: entries[at].line, mistake });
    }
    Ok(places.into_iter().flatten().collect())
}

fn dequeue(call: &Entry, end: &Entry, process: u64, value: &Value) -> [Entry; 2] {
    let one = |entry: &Entry, value| Entry { process, f: "dequeue".to_owned(), value, ..entry.clone() };
    [one(call, Value::Nil), one(end, value.clone())]
}
