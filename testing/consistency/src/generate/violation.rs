//! Plants a violation of linearizability in a generated recording.

use alloc::{
    borrow::ToOwned as _,
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{FIRST_ENTRY_LINE, ObjectKind, Rng};
use crate::format::{Entry, Kind, Recording, Value};

/// A value that is never written.
const NEVER_WRITTEN: i64 = 1 << 40;

/// Changes the result of one operation so that the history is no longer linearizable, if possible in its
/// second half. Returns the line of the change, or `None` if there is no suitable operation.
///
/// A register returns its initial value after a completed write. A set, list or store returns a value that
/// was never written, and a queue or stack one that was never added. A mutex is acquired while it is held.
pub fn plant(recording: &mut Recording, kind: ObjectKind, rng: &mut Rng) -> Option<usize> {
    let entries = &mut recording.entries;
    if kind == ObjectKind::Mutex {
        return acquire_twice(entries, rng);
    }

    // The index of each entry that can be changed, with its wrong result.
    let candidates: Vec<(usize, Value)> = if matches!(kind, ObjectKind::Register | ObjectKind::CasRegister) {
        reads_after_writes(entries).into_iter().map(|index| (index, Value::Nil)).collect()
    } else {
        (0..entries.len()).filter_map(|index| Some((index, impossible_result(entries, index)?))).collect()
    };

    let (early, late) =
        candidates.split_at(candidates.partition_point(|(index, _)| *index < entries.len() / 2));
    let preferred = if late.is_empty() { early } else { late };
    let (index, value) = preferred.get(rng.below(preferred.len()))?;

    let entry = entries.get_mut(*index)?;
    entry.value = value.clone();
    Some(entry.line)
}

/// A result that the operation at this index cannot have.
fn impossible_result(entries: &[Entry], index: usize) -> Option<Value> {
    let entry = entries.get(index).filter(|entry| entry.kind == Kind::Ok)?;
    let never = Value::Int(NEVER_WRITTEN);
    Some(match (&*entry.f, &entry.value) {
        ("read" | "count" | "len", Value::Nil | Value::Int(_)) | ("dequeue" | "pop", _) => never,
        ("get", _) => Value::Text("never".to_owned()),
        ("read", Value::Set(elements)) => Value::Set(elements.iter().cloned().chain([never]).collect()),
        ("read", Value::List(values)) if reads_by_offset(entries, entry) => {
            Value::List(values.first().cloned().into_iter().chain([never]).collect())
        }
        ("read", Value::List(values)) => Value::List(values.iter().cloned().chain([never]).collect()),
        ("txn", Value::List(accesses)) => {
            let read = accesses.iter().position(is_read)?;
            let mut accesses = accesses.clone();
            if let Some(Value::List(parts)) = accesses.get_mut(read) {
                let result = parts.last_mut()?;
                if let Value::List(values) = result { values.push(never) } else { *result = never }
            }
            Value::List(accesses)
        }
        _ => return None,
    })
}

/// The returns of reads that were invoked after a write had returned.
fn reads_after_writes(entries: &[Entry]) -> BTreeSet<usize> {
    let mut written_keys = BTreeSet::new();
    // For each process, whether its latest read was invoked after a write of the key.
    let mut is_after_write = BTreeMap::new();
    let mut reads = BTreeSet::new();
    for (index, entry) in entries.iter().enumerate() {
        let key = || entry.key.clone().unwrap_or_default();
        match (entry.kind, &*entry.f) {
            (Kind::Invoke, "read") => {
                is_after_write.insert(entry.process, written_keys.contains(&key()));
            }
            (Kind::Ok, "write" | "cas") => {
                written_keys.insert(key());
            }
            (Kind::Ok, "read") if is_after_write.get(&entry.process) == Some(&true) => {
                reads.insert(index);
            }
            _ => {}
        }
    }
    reads
}

fn is_read(access: &Value) -> bool {
    access.list().and_then(<[Value]>::first).and_then(Value::name) == Some("r")
}

/// Whether the reads are of single offsets in a log.
fn reads_by_offset(entries: &[Entry], read: &Entry) -> bool {
    let invocation = entries
        .iter()
        .find(|entry| entry.process == read.process && entry.kind == Kind::Invoke && entry.f == "read");
    invocation.is_some_and(|invocation| invocation.value != Value::Nil)
}

/// Lets another process acquire the mutex right after one has. No release may be open at that time, so
/// nothing can explain this.
fn acquire_twice(entries: &mut Vec<Entry>, rng: &mut Rng) -> Option<usize> {
    let mut open_releases = 0_usize;
    let mut last_release = 0;
    let mut candidates = Vec::new();
    let mut acquire_invocations = BTreeMap::new();
    for (index, entry) in entries.iter().enumerate() {
        match (entry.kind, &*entry.f) {
            (Kind::Invoke, "release") => open_releases += 1,
            (Kind::Ok | Kind::Fail, "release") => {
                open_releases = open_releases.saturating_sub(1);
                last_release = index;
            }
            (Kind::Invoke, "acquire") => {
                acquire_invocations.insert(entry.process, index);
            }
            (Kind::Ok, "acquire") => {
                let invocation = acquire_invocations.get(&entry.process);
                let follows_all_releases = invocation.is_some_and(|invocation| *invocation >= last_release);
                if open_releases == 0 && follows_all_releases {
                    candidates.push(index);
                }
            }
            _ => {}
        }
    }

    let chosen = *candidates.get(rng.below(candidates.len()))?;
    let process = entries.iter().map(|entry| entry.process).max()?.checked_add(1)?;
    let acquired = entries.get(chosen)?.clone();
    for (offset, kind) in (1..).zip([Kind::Invoke, Kind::Ok]) {
        entries.insert(chosen + offset, Entry { process, kind, ..acquired.clone() });
    }

    for (line, entry) in (FIRST_ENTRY_LINE..).zip(entries.iter_mut()) {
        entry.line = line;
    }
    let planted_completion = entries.get(chosen + 2);
    planted_completion.map(|entry| entry.line)
}
