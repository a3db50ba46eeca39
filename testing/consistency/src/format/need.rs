//! Converts the values of entries to the arguments and results of operations.

use super::{Entry, Mistake, Value};

pub(crate) fn unknown<T>(entry: &Entry) -> Result<T, Mistake> {
    Err(Mistake::UnknownOperation(entry.f.clone()))
}

/// The converted value, or an error that says what the operation needs.
pub(crate) fn need<T>(entry: &Entry, needs: &'static str, value: Option<T>) -> Result<T, Mistake> {
    value.ok_or_else(|| Mistake::WrongValue { f: entry.f.clone(), needs })
}

pub(crate) const NUMBER: &str = "a number";
pub(crate) const LIST: &str = "a list";

pub(crate) fn number(entry: &Entry) -> Result<i64, Mistake> {
    need(entry, NUMBER, entry.value.int())
}

pub(crate) fn list(entry: &Entry) -> Result<&[Value], Mistake> {
    need(entry, LIST, entry.value.list())
}

pub(crate) fn pair(entry: &Entry) -> Result<(Value, Value), Mistake> {
    let pair = entry.value.list().and_then(|list| <&[Value; 2]>::try_from(list).ok());
    need(entry, "a pair", pair).map(|[one, other]| (one.clone(), other.clone()))
}

pub(crate) fn boolean(entry: &Entry) -> Result<bool, Mistake> {
    need(entry, "true or false", if let Value::Bool(boolean) = entry.value { Some(boolean) } else { None })
}

/// A completion may omit the key of its invocation, but must not name another one.
pub(crate) fn same_key(invocation: &Entry, completion: &Entry) -> Result<(), Mistake> {
    let is_same = match (&invocation.key, &completion.key) {
        (None, _) | (_, None | Some(Value::Nil)) => true,
        (Some(requested), Some(returned)) => requested == returned,
    };
    need(completion, "the key that was asked for", is_same.then_some(()))
}

/// `nil` means that there is no value.
pub(crate) fn optional(value: &Value) -> Option<Value> {
    (*value != Value::Nil).then(|| value.clone())
}

/// The entry's key, or `nil` if there is only one object.
pub(crate) fn key(entry: &Entry) -> Value {
    entry.key.clone().unwrap_or_default()
}
