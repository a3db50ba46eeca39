//! dbcop's JSON format for sessions of register transactions.

use alloc::{collections::BTreeMap, format, string::String, string::ToString as _, vec::Vec};
use core::fmt::{self, Write as _};

use serde_json::{Value as Json, value::RawValue};

use super::{FormatError, Mistake, json, lines::Lines, sessions::Sessions};
use crate::txn::RegisterOp;

/// Reads a list of sessions, or an object with this list in `data`. Each session is a list of transactions
/// `{"events": [{"Write": {"variable": K, "version": V}}, …], "committed": true}`. Events may have the short
/// form `["r", K, V]`. A missing version is the initial value. So is the version 0, unless it is written.
pub(super) fn read(text: &str) -> Result<Sessions, FormatError> {
    let mut lines = Lines::new(text);
    let syntax_error = |line: usize| move |error: serde_json::Error| json::syntax(line, &error);

    let mut line = 1;
    let mut data = text;
    if text.trim_start().starts_with('{') {
        let object: BTreeMap<String, &RawValue> = serde_json::from_str(text).map_err(syntax_error(line))?;
        let inner = object
            .get("data")
            .ok_or(FormatError { line, mistake: Mistake::Part("its sessions, as `data`") })?;
        line = lines.of(inner.get());
        data = inner.get();
    }

    let data: Vec<&RawValue> = serde_json::from_str(data).map_err(syntax_error(line))?;
    let mut sessions = Sessions::default();
    for (session_id, session) in (0..).zip(data) {
        let line = lines.of(session.get());
        let session: Vec<&RawValue> = serde_json::from_str(session.get()).map_err(syntax_error(line))?;
        for txn in session {
            let line = lines.of(txn.get());
            let txn: Json = serde_json::from_str(txn.get()).map_err(syntax_error(line))?;
            let (ops, is_committed) =
                parse_transaction(&txn).map_err(|mistake| FormatError { line, mistake })?;
            if is_committed {
                sessions.add_committed(line, session_id, ops);
            } else {
                sessions.add_aborted(line, session_id, ops);
            }
        }
    }
    sessions.treat_zero_as_initial();
    Ok(sessions)
}

/// Returns the operations of a transaction, and whether it has committed.
fn parse_transaction(txn: &Json) -> Result<(Vec<RegisterOp<u64, u64>>, bool), Mistake> {
    let events = txn.get("events").and_then(Json::as_array).ok_or(Mistake::Part("a list of `events`"))?;
    let committed = txn.get("committed").and_then(Json::as_bool);
    let committed = committed.ok_or(Mistake::Part("whether it has `committed`"))?;
    Ok((events.iter().map(parse_event).collect::<Result<_, _>>()?, committed))
}

fn parse_event(event: &Json) -> Result<RegisterOp<u64, u64>, Mistake> {
    let unsupported = || Mistake::Unsupported(event.to_string());
    let (f, variable, version) = match event {
        Json::Array(parts) => match parts.as_slice() {
            [f, variable, version] => (f.as_str().ok_or_else(unsupported)?, variable, version),
            _ => return Err(unsupported()),
        },
        Json::Object(parts) if parts.len() == 1 => {
            let (name, fields) = parts.iter().next().ok_or_else(unsupported)?;
            let field = |name| fields.get(name).ok_or_else(unsupported);
            (name.as_str(), field("variable")?, field("version")?)
        }
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) | Json::Object(_) => {
            return Err(unsupported());
        }
    };

    let key = variable.as_u64().ok_or_else(unsupported)?;
    match (f, version) {
        ("Write" | "w", version) => Ok(RegisterOp::Write(key, version.as_u64().ok_or_else(unsupported)?)),
        ("Read" | "r", Json::Null) => Ok(RegisterOp::Read(key, None)),
        ("Read" | "r", version) => Ok(RegisterOp::Read(key, Some(version.as_u64().ok_or_else(unsupported)?))),
        _ => Err(unsupported()),
    }
}

/// Writes one line per transaction.
pub(super) fn write(sessions: &Sessions) -> Result<String, fmt::Error> {
    let mut text = String::from("[");
    for (index, session) in sessions.by_session().iter().enumerate() {
        text.write_str(if index > 0 { ",\n [" } else { "[" })?;
        for (index, txn) in session.iter().enumerate() {
            text.write_str(if index > 0 { ",\n  {\"events\": [" } else { "{\"events\": [" })?;
            for (index, op) in txn.ops.iter().enumerate() {
                if index > 0 {
                    text.write_str(", ")?;
                }
                let (f, key, version) = match op {
                    RegisterOp::Write(key, version) => ("Write", key, Some(version)),
                    RegisterOp::Read(key, version) => ("Read", key, version.as_ref()),
                };
                let version = version.map_or_else(|| "null".into(), |version| format!("{version}"));
                write!(text, "{{\"{f}\": {{\"variable\": {key}, \"version\": {version}}}}}")?;
            }
            write!(text, "], \"committed\": {}}}", !txn.is_aborted)?;
        }
        text.write_char(']')?;
    }
    text.write_str("]\n")?;
    Ok(text)
}
