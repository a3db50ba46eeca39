//! Histories of porcupine's types, as Go encodes them in JSON.

use alloc::{borrow::ToOwned as _, collections::BTreeMap, vec::Vec};

use super::{Entry, FormatError, Kind, Mistake, Value};

/// The return time of an operation that never returned.
const NEVER: i64 = i64::MAX;

/// The beginning or the end of an operation.
struct Moment<'a> {
    line: usize,
    client: Option<u64>,
    /// The same for a call and its return.
    id: Option<u64>,
    kind: Kind,
    /// `f` and `value` describe the call or the return, and `key` the object if there are several.
    said: &'a Value,
    /// The description of the call, if the operation is recorded as one. Its return need not repeat it.
    input: Option<&'a Value>,
}

/// Reads an object's `events`, a list of `porcupine.Event`, or else its `operations`.
///
/// An event with an unknown outcome has a return without a value, because porcupine needs a return for each
/// call.
pub(super) fn entries(line: usize, map: &Value) -> Result<Vec<Entry>, FormatError> {
    let Some(events) = map.get("events").and_then(Value::list) else {
        let all = map.get("operations").and_then(Value::list).unwrap_or_default();
        return operations(&all.iter().map(|operation| (line, operation)).collect::<Vec<_>>());
    };
    let moments = events.iter().map(|event| moment(line, event)).collect::<Result<Vec<_>, _>>();
    assembled(&moments.map_err(|mistake| FormatError { line, mistake })?)
}

fn moment(line: usize, event: &Value) -> Result<Moment<'_>, Mistake> {
    let kind = match event.get("Kind") {
        Some(Value::Bool(false)) => Kind::Invoke,
        Some(Value::Bool(true)) => Kind::Ok,
        _ => return Err(Mistake::Part("a Kind: false for a call, true for a return")),
    };
    let said = event.get("Value").unwrap_or(&Value::Nil);
    Ok(Moment { line, client: number(event, "ClientId"), id: number(event, "Id"), kind, said, input: None })
}

fn number(map: &Value, name: &str) -> Option<u64> {
    map.get(name).and_then(Value::int).and_then(|number| u64::try_from(number).ok())
}

/// Puts the calls and returns of operations in the order of their times. Operations with equal times overlap.
pub(super) fn operations(all: &[(usize, &Value)]) -> Result<Vec<Entry>, FormatError> {
    let mut moments = Vec::new();
    for (id, (line, operation)) in (0..).zip(all) {
        let time = |name| {
            let mistake = Mistake::Part("a Call and a Return that are whole numbers");
            operation.get(name).and_then(Value::int).ok_or(FormatError { line: *line, mistake })
        };
        let (called, returned) = (time("Call")?, time("Return")?);
        if returned < called {
            let mistake = Mistake::Part("a Return that is not before its Call");
            return Err(FormatError { line: *line, mistake });
        }
        let [input, output] = ["Input", "Output"].map(|name| operation.get(name).unwrap_or(&Value::Nil));
        let client = number(operation, "ClientId");
        let moment =
            |kind, said| Moment { line: *line, client, id: Some(id), kind, said, input: Some(input) };
        moments.push(((called, false, id), moment(Kind::Invoke, input)));
        if returned < NEVER {
            moments.push(((returned, true, id), moment(Kind::Ok, output)));
        }
    }
    moments.sort_by_key(|(at, _)| *at);
    assembled(&moments.into_iter().map(|(_, moment)| moment).collect::<Vec<_>>())
}

/// The process of an operation is its client, if all clients have one operation at a time. Porcupine does not
/// need that, and clients are often left out; then each operation has a process of its own.
fn assembled(moments: &[Moment<'_>]) -> Result<Vec<Entry>, FormatError> {
    let has_clients = are_sequential(moments);
    let entry = |moment: &Moment<'_>| {
        let process = if has_clients { moment.client } else { moment.id };
        let process = process.ok_or(Mistake::Part("a ClientId that is a number, or an Id"))?;
        if moment.kind == Kind::Ok && *moment.said == Value::Nil && moment.input.is_none() {
            return Ok(None);
        }
        let part = |name| moment.said.get(name).or_else(|| moment.input?.get(name));
        let f = part("f").and_then(Value::name);
        let f = f.ok_or(Mistake::Part("a Value with an f, its operation, or an Input with one"))?;
        let value = if moment.said.get("f").is_some() {
            moment.said.get("value").cloned().unwrap_or_default()
        } else {
            moment.said.clone()
        };
        let (kind, key) = (moment.kind, part("key").cloned());
        Ok(Some(Entry { line: moment.line, process, kind, f: f.to_owned(), value, key }))
    };
    let entries = moments.iter().filter_map(|moment| {
        entry(moment).map_err(|mistake| FormatError { line: moment.line, mistake }).transpose()
    });
    entries.collect()
}

fn are_sequential(moments: &[Moment<'_>]) -> bool {
    let mut open: BTreeMap<u64, Option<u64>> = BTreeMap::new();
    moments.iter().all(|moment| {
        let Some(client) = moment.client else { return false };
        match moment.kind {
            Kind::Invoke => open.insert(client, moment.id).is_none(),
            Kind::Ok | Kind::Fail | Kind::Info => open.remove(&client) == Some(moment.id),
        }
    })
}
