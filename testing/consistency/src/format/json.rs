//! Jepsen's histories in JSON. This also recognizes those of Porcupine.

use alloc::{borrow::ToOwned as _, format, string::ToString as _, vec::Vec};

use serde_json::{Deserializer, Value as Json};

use super::{Entry, FormatError, Mistake, Reader, Value, lines::Lines, numbers, porcupine};

/// Reads a sequence of entries, a single array of them, or porcupine's events.
pub(super) fn read(text: &str, reader: &mut Reader) -> Result<Vec<Entry>, FormatError> {
    let mut entries = Vec::new();
    // These are converted together at the end, because they must be sorted by time.
    let mut porcupine_operations = Vec::new();
    let mut rest = text.trim_start();
    let mut lines = Lines::new(text);

    let is_array = rest.starts_with('[');
    if is_array {
        rest = rest[1..].trim_start();
    }

    let mut is_first = true;
    let mut is_closed = !is_array;
    loop {
        if is_array && rest.starts_with(']') {
            rest = rest[1..].trim_start();
            is_closed = true;
            break;
        }
        if rest.is_empty() {
            break;
        }
        if is_array && !is_first {
            let next = rest
                .strip_prefix(',')
                .ok_or_else(|| syntax_error_at(&mut lines, rest, "`,` or `]` is missing"))?;
            rest = next.trim_start();
        }
        is_first = false;

        let line = lines.of(rest);
        let mut stream = Deserializer::from_str(rest).into_iter::<Json>();
        let json = match stream.next() {
            Some(Ok(json)) => json,
            Some(Err(error)) => return Err(syntax(line, &error)),
            None => return Err(syntax_error_at(&mut lines, rest, "an entry is missing")),
        };

        // Jepsen's entries have a `process`. Porcupine's come in lists, or are single operations with a
        // `Call`.
        let is_list = |name| json.get(name).is_some_and(Json::is_array);
        if json.get("process").is_some() {
            entries.extend(parse_entry(line, json, reader)?);
        } else if is_list("events") || is_list("operations") {
            let value = convert(json).map_err(|mistake| FormatError { line, mistake })?;
            entries.extend(porcupine::entries(line, &value, reader.orders_ties)?);
        } else if json.get("Call").is_some() {
            porcupine_operations
                .push((line, convert(json).map_err(|mistake| FormatError { line, mistake })?));
        } else {
            entries.extend(parse_entry(line, json, reader)?);
        }
        rest = rest[stream.byte_offset()..].trim_start();
    }

    if !rest.is_empty() || !is_closed {
        return Err(syntax_error_at(&mut lines, rest, "the array does not end where it should"));
    }

    let porcupine_operations: Vec<_> =
        porcupine_operations.iter().map(|(line, operation)| (*line, operation)).collect();
    entries.extend(porcupine::operations(&porcupine_operations, reader.orders_ties)?);
    Ok(entries)
}

fn syntax_error_at(lines: &mut Lines<'_>, rest: &str, message: &str) -> FormatError {
    FormatError { line: lines.of(rest), mistake: Mistake::Syntax(message.to_owned()) }
}

/// Converts an error of the JSON reader, for a text that starts on this line.
pub(super) fn syntax(line: usize, error: &serde_json::Error) -> FormatError {
    let mistake = Mistake::Syntax(format!("invalid JSON: {error}"));
    FormatError { line: line + error.line().saturating_sub(1), mistake }
}

fn parse_entry(line: usize, json: Json, reader: &mut Reader) -> Result<Option<Entry>, FormatError> {
    let Json::Object(mut map) = json else {
        return Err(FormatError { line, mistake: Mistake::Part("to be an object") });
    };
    Entry::from_fields(line, reader, |name| map.remove(name).map(convert).transpose())
}

/// The recursion is safe, because the JSON reader limits the depth.
fn convert(json: Json) -> Result<Value, Mistake> {
    Ok(match json {
        Json::Null => Value::Nil,
        Json::Bool(value) => Value::Bool(value),
        Json::Number(number) => match (number.as_i64(), number.as_f64()) {
            (Some(integer), _) => Value::Int(integer),
            // `Number` prints small fractions with an exponent, and `f64` does not.
            (None, Some(float)) if number.is_f64() => numbers::fraction(float.to_string())?,
            (None, _) => return Err(Mistake::Unsupported(number.to_string())),
        },
        Json::String(text) => Value::Text(text),
        Json::Array(list) => Value::List(list.into_iter().map(convert).collect::<Result<_, _>>()?),
        Json::Object(map) => {
            let pair = |(key, value)| Ok((Value::Text(key), convert(value)?));
            let mut pairs = map.into_iter().map(pair).collect::<Result<Vec<_>, Mistake>>()?;
            pairs.sort_unstable();
            Value::Map(pairs)
        }
    })
}
