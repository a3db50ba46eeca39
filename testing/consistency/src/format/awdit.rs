//! AWDIT's text format for sessions of register transactions.

use alloc::{borrow::ToOwned as _, string::String};
use core::fmt::{self, Write as _};

use super::{FormatError, Mistake, sessions::Sessions};
use crate::txn::RegisterOp;

/// Reads one line per operation. A line of three or more `-` separates transactions, and one of `=` separates
/// sessions. All transactions have committed.
pub(super) fn read(text: &str) -> Result<Sessions, FormatError> {
    let mut sessions = Sessions::default();
    let mut session = 0;
    let mut txn = 0;
    for (line, content) in (1..).zip(text.lines()) {
        let content = content.trim();
        if content.is_empty() {
            continue;
        }

        let is_separator = |mark: char| content.len() >= 3 && content.chars().all(|c| c == mark);
        if is_separator('=') || is_separator('-') {
            txn += 1;
            if is_separator('=') {
                session += 1;
            }
            continue;
        }

        let operation = parse_operation(content).map_err(|mistake| FormatError { line, mistake })?;
        sessions.add(line, session, txn, operation);
    }
    Ok(sessions)
}

fn parse_operation(content: &str) -> Result<RegisterOp<u64, u64>, Mistake> {
    let mut words = content.split_whitespace();
    let f = words.next().unwrap_or("");
    let mut number = || words.next().and_then(|word| word.parse::<u64>().ok());
    let (Some(key), Some(value), None) = (number(), number(), words.next()) else {
        return Err(Mistake::Part("to be `w KEY VALUE` or `r KEY VALUE`, with numbers"));
    };

    match f {
        "w" => Ok(RegisterOp::Write(key, value)),
        "r" => Ok(RegisterOp::Read(key, Some(value))),
        _ => Err(Mistake::UnknownOperation(f.to_owned())),
    }
}

/// Writes sessions. The format cannot express transactions that did not commit, nor reads of the initial
/// value, so these are omitted.
pub(super) fn write(sessions: &Sessions) -> Result<String, fmt::Error> {
    let mut text = String::new();
    for (index, session) in sessions.by_session().iter().enumerate() {
        if index > 0 {
            text.write_str("=====\n")?;
        }
        for (index, txn) in session.iter().enumerate() {
            if index > 0 {
                text.write_str("-----\n")?;
            }
            for op in &txn.ops {
                match op {
                    RegisterOp::Write(key, value) => writeln!(text, "w {key} {value}")?,
                    RegisterOp::Read(key, Some(value)) => writeln!(text, "r {key} {value}")?,
                    RegisterOp::Read(_, None) => {}
                }
            }
        }
    }
    Ok(text)
}
