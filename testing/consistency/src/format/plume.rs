//! The text format of Plume and `PolySI` for sessions of register transactions.

use alloc::{borrow::ToOwned as _, string::String};
use core::fmt::{self, Write as _};

use super::{FormatError, Mistake, sessions::Sessions};
use crate::txn::RegisterOp;

/// The transaction number of operations that did not commit.
const ABORTED: i64 = -1;

/// The contents of a line.
struct ParsedLine {
    op: RegisterOp<u64, u64>,
    session: u64,
    /// The number of the transaction, or [`ABORTED`].
    txn: i64,
}

/// Reads one line per operation. The value 0 is a key's initial value, unless it is written.
pub(super) fn read(text: &str) -> Result<Sessions, FormatError> {
    let mut sessions = Sessions::default();
    for (line, content) in (1..).zip(text.lines()) {
        let content = content.trim();
        if content.is_empty() {
            continue;
        }

        let ParsedLine { op, session, txn } =
            parse_line(content).map_err(|mistake| FormatError { line, mistake })?;
        match u64::try_from(txn) {
            Ok(txn) => sessions.add(line, session, txn, op),
            Err(_) => sessions.add_aborted(line, session, [op]),
        }
    }
    sessions.treat_zero_as_initial();
    Ok(sessions)
}

fn parse_line(content: &str) -> Result<ParsedLine, Mistake> {
    let parts = content.strip_suffix(')').and_then(|content| content.split_once('('));
    let malformed =
        || Mistake::Part("to be `w(KEY,VALUE,SESSION,TXN)` or `r(KEY,VALUE,SESSION,TXN)`, with numbers");
    let (f, numbers) = parts.ok_or_else(malformed)?;

    let mut numbers = numbers.split(',').map(str::trim);
    let mut number = || numbers.next().and_then(|number| number.parse::<u64>().ok());
    let key = number();
    let value = number();
    let session = number();
    let txn = numbers.next().and_then(|number| number.parse::<i64>().ok()).filter(|txn| *txn >= ABORTED);
    let (Some(key), Some(value), Some(session), Some(txn), None) = (key, value, session, txn, numbers.next())
    else {
        return Err(malformed());
    };

    match f {
        "w" => Ok(ParsedLine { op: RegisterOp::Write(key, value), session, txn }),
        "r" => Ok(ParsedLine { op: RegisterOp::Read(key, Some(value)), session, txn }),
        _ => Err(Mistake::UnknownOperation(f.to_owned())),
    }
}

pub(super) fn write(sessions: &Sessions) -> Result<String, fmt::Error> {
    let mut text = String::new();
    let mut next_id = 0_i64;
    for (session_id, session) in (0_u64..).zip(sessions.by_session()) {
        for txn in session {
            let id = if txn.is_aborted { ABORTED } else { next_id };
            if !txn.is_aborted {
                next_id += 1;
            }
            for op in &txn.ops {
                let (f, key, value) = match op {
                    RegisterOp::Write(key, value) => ('w', key, *value),
                    RegisterOp::Read(key, value) => ('r', key, value.unwrap_or(0)),
                };
                writeln!(text, "{f}({key},{value},{session_id},{id})")?;
            }
        }
    }
    Ok(text)
}
