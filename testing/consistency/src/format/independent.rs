//! Jepsen's histories of many independent objects, whose values are pairs of a key and a value.

use alloc::vec::Vec;

use super::{Entry, Kind, Value};

/// Whether the values are `[key value]` pairs, as in Jepsen's tests of many independent objects. Every
/// invocation must have such a pair; for a compare-and-set, its value is another pair. Reads of a single
/// object have the value `nil` instead, so one read is enough to distinguish the two cases.
pub fn is_independent(entries: &[Entry]) -> bool {
    let mut invocations = entries.iter().filter(|entry| entry.kind == Kind::Invoke).peekable();
    invocations.peek().is_some() && invocations.all(has_key_in_value)
}

fn has_key_in_value(invocation: &Entry) -> bool {
    let Some((_, value)) = pair(&invocation.value) else { return false };
    if invocation.key.is_some() {
        return false;
    }
    match invocation.f.as_str() {
        "txn" => false,
        "cas" => pair(value).is_some(),
        _ => true,
    }
}

/// Splits each pair into the entry's key and value.
pub fn independent(entries: &[Entry]) -> Vec<Entry> {
    let split_pair = |entry: &Entry| match (&entry.key, pair(&entry.value)) {
        (None, Some((key, value))) => Entry { key: Some(key.clone()), value: value.clone(), ..entry.clone() },
        _ => entry.clone(),
    };
    entries.iter().map(split_pair).collect()
}

fn pair(value: &Value) -> Option<(&Value, &Value)> {
    let [key, value] = value.list()? else { return None };
    Some((key, value))
}
