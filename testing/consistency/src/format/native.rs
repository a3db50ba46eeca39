//! The format of this crate: one line of JSON for the header, and one for each invocation and completion.
//!
//! ```json
//! {"quorate": "history", "version": 1, "model": "cas-register", "init": 0}
//! {"p": 0, "t": "invoke", "f": "cas", "v": [0, 1]}
//! {"p": 0, "t": "ok", "f": "cas", "v": [0, 1]}
//! ```
//!
//! The fields `model`, `init`, `order` and `failed_cas` are optional. So are an entry's value `v`, which is
//! then `null`, and its key `k`. Values that JSON does not have are objects with one member: `{"word": "x"}`,
//! `{"set": […]}`, `{"map": [[key, value], …]}`.

use alloc::{borrow::ToOwned as _, string::String, string::ToString as _, vec::Vec};
use core::fmt::{self, Write as _};

use serde_json::{Map, Value as Json};

use super::{
    Entry, FailedCas, FormatError, Header, Kind, Mistake, Order, Recording, Value, json,
    write::{json_string, sequence},
};

const VERSION: u64 = 1;

pub(super) fn read(text: &str) -> Result<Recording, FormatError> {
    let mut recording = None;
    for (line, content) in (1..).zip(text.lines()).filter(|(_, content)| !content.trim().is_empty()) {
        let object: Map<String, Json> =
            serde_json::from_str(content).map_err(|error| json::syntax(line, &error))?;
        let with_line = |mistake| FormatError { line, mistake };
        match &mut recording {
            None => {
                recording =
                    Some(Recording { header: parse_header(object).map_err(with_line)?, entries: Vec::new() });
            }
            Some(Recording { entries, .. }) => entries.push(parse_entry(line, object).map_err(with_line)?),
        }
    }
    recording.ok_or(FormatError { line: 1, mistake: Mistake::Empty })
}

fn parse_header(mut object: Map<String, Json>) -> Result<Header, Mistake> {
    if object.remove("quorate").as_ref().and_then(Json::as_str) != Some("history") {
        return Err(Mistake::Part("to begin with {\"quorate\": \"history\", \"version\": 1, …}"));
    }
    match object.remove("version").as_ref().map(Json::as_u64) {
        Some(Some(VERSION)) => {}
        _ => return Err(Mistake::Part("a `version` of 1: other versions are not known")),
    }

    let model = match object.remove("model") {
        None => None,
        Some(Json::String(model)) => Some(model),
        Some(_) => return Err(Mistake::Part("a `model` that is a string")),
    };

    let init = object.remove("init").map(parse_value).transpose()?;
    let order = match object.remove("order").as_ref().map(Json::as_str) {
        None | Some(Some("time")) => Order::Time,
        Some(Some("sessions")) => Order::Sessions,
        Some(_) => return Err(Mistake::Part("an `order` of \"time\" or \"sessions\"")),
    };

    let failed_cas = match object.remove("failed_cas").as_ref().map(Json::as_str) {
        None | Some(Some("not-done")) => FailedCas::NotDone,
        Some(Some("mismatch")) => FailedCas::Mismatch,
        Some(_) => return Err(Mistake::Part("a `failed_cas` of \"not-done\" or \"mismatch\"")),
    };

    reject_other_fields(&object)?;
    Ok(Header { model, init, order, failed_cas })
}

fn parse_entry(line: usize, mut object: Map<String, Json>) -> Result<Entry, Mistake> {
    let process = object.remove("p").as_ref().and_then(Json::as_u64);
    let process = process.ok_or(Mistake::Part("a process `p` that is a number"))?;
    let kind = object.remove("t").as_ref().and_then(Json::as_str).and_then(Kind::named);
    let kind = kind.ok_or(Mistake::Part("a type `t`: invoke, ok, fail or info"))?;
    let Some(Json::String(f)) = object.remove("f") else {
        return Err(Mistake::Part("an operation `f`"));
    };
    let value = object.remove("v").map(parse_value).transpose()?.unwrap_or_default();
    let key = object.remove("k").map(parse_value).transpose()?;
    reject_other_fields(&object)?;
    Ok(Entry { line, process, kind, f, value, key })
}

fn reject_other_fields(object: &Map<String, Json>) -> Result<(), Mistake> {
    object.keys().next().map_or(Ok(()), |name| Err(Mistake::Unsupported(name.clone())))
}

/// The recursion is safe, because the JSON reader limits the depth.
fn parse_value(json: Json) -> Result<Value, Mistake> {
    let list = |list: Vec<Json>| list.into_iter().map(parse_value);
    Ok(match json {
        Json::Null => Value::Nil,
        Json::Bool(value) => Value::Bool(value),
        Json::Number(number) => {
            Value::Int(number.as_i64().ok_or_else(|| Mistake::Unsupported(number.to_string()))?)
        }
        Json::String(text) => Value::Text(text),
        Json::Array(values) => Value::List(list(values).collect::<Result<_, _>>()?),
        Json::Object(object) => {
            let mut members = object.into_iter();
            match (members.next(), members.next()) {
                (Some((name, Json::String(word))), None) if name == "word" => Value::Word(word),
                (Some((name, Json::Array(values))), None) if name == "set" => {
                    let count = values.len();
                    let set: alloc::collections::BTreeSet<_> = list(values).collect::<Result<_, _>>()?;
                    if set.len() < count {
                        return Err(Mistake::Unsupported("a set that has a value twice".to_owned()));
                    }
                    Value::Set(set)
                }
                (Some((name, Json::Array(pairs))), None) if name == "map" => {
                    let pairs: Result<Vec<(Value, Value)>, Mistake> =
                        pairs.into_iter().map(parse_pair).collect();
                    let mut pairs = pairs?;
                    pairs.sort_unstable();
                    let has_duplicate_key = pairs.windows(2).any(|pair| pair[0].0 == pair[1].0);
                    if has_duplicate_key {
                        return Err(Mistake::Unsupported("a map that has a key twice".to_owned()));
                    }
                    Value::Map(pairs)
                }
                _ => {
                    return Err(Mistake::Part(
                        "{\"word\": …}, {\"set\": […]} or {\"map\": [[…, …]]} where an object is",
                    ));
                }
            }
        }
    })
}

fn parse_pair(json: Json) -> Result<(Value, Value), Mistake> {
    let mistake = Mistake::Part("pairs of a key and a value in a map");
    let Json::Array(pair) = json else { return Err(mistake) };
    let Ok([key, value]) = <[Json; 2]>::try_from(pair) else { return Err(mistake) };
    Ok((parse_value(key)?, parse_value(value)?))
}

pub(super) fn write_header(text: &mut String, header: &Header) -> fmt::Result {
    write!(text, "{{\"quorate\": \"history\", \"version\": {VERSION}")?;
    if let Some(model) = &header.model {
        text.write_str(", \"model\": ")?;
        json_string(text, model)?;
    }
    if let Some(init) = &header.init {
        text.write_str(", \"init\": ")?;
        write_value(text, init)?;
    }
    if header.order == Order::Sessions {
        text.write_str(", \"order\": \"sessions\"")?;
    }
    if header.failed_cas == FailedCas::Mismatch {
        text.write_str(", \"failed_cas\": \"mismatch\"")?;
    }
    text.write_str("}\n")
}

pub(super) fn write_entry(text: &mut String, entry: &Entry) -> fmt::Result {
    write!(text, "{{\"p\": {}, \"t\": \"{}\", \"f\": ", entry.process, entry.kind.name())?;
    json_string(text, &entry.f)?;
    if let Some(key) = &entry.key {
        text.write_str(", \"k\": ")?;
        write_value(text, key)?;
    }
    if entry.value != Value::Nil {
        text.write_str(", \"v\": ")?;
        write_value(text, &entry.value)?;
    }
    text.write_str("}\n")
}

fn write_value(text: &mut String, item: &Value) -> fmt::Result {
    match item {
        Value::Nil => text.write_str("null"),
        Value::Bool(_) | Value::Int(_) => write!(text, "{item}"),
        Value::Text(string) => json_string(text, string),
        Value::List(list) => sequence(text, ("[", ", ", "]"), list, write_value),
        Value::Word(word) => {
            text.write_str("{\"word\": ")?;
            json_string(text, word)?;
            text.write_char('}')
        }
        Value::Set(set) => sequence(text, ("{\"set\": [", ", ", "]}"), set, write_value),
        Value::Map(map) => sequence(text, ("{\"map\": [", ", ", "]}"), map, |text, (key, item)| {
            sequence(text, ("[", ", ", "]"), [key, item], write_value)
        }),
    }
}
