//! Commands on keys, whatever their values.
#![expect(clippy::unnecessary_wraps, reason = "the table of commands holds one type of parser")]

use bytes::Bytes;

use super::{
    CommandError, Request,
    error::{SHOWN_BYTES_MAX, shown},
    expiry::{MILLISECONDS, SECONDS, UNIX_MILLISECONDS, UNIX_SECONDS, time_ms},
};
use crate::{
    number,
    operation::{Change, End, ExpireWhen, Operation},
    query::{Query, Scan, TtlShape},
};

type Parsed = Result<Request, CommandError>;

pub(super) fn del(rest: &[Bytes]) -> Parsed {
    Ok(Request::Write(Operation::Del { keys: rest.to_vec() }))
}

pub(super) fn exists(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Exists { keys: rest.to_vec() }))
}

pub(super) fn type_of(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Type { key: first_argument(rest)? }))
}

pub(super) fn keys(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Keys { pattern: pattern(first_argument(rest)?)? }))
}

pub(super) fn dbsize(_: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::DbSize))
}

pub(super) fn dump_all(_: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Dump))
}

pub(super) fn flushall(rest: &[Bytes]) -> Parsed {
    match rest {
        [] => Ok(Request::Write(Operation::FlushAll)),
        [mode] if is_keyword(mode, "SYNC") || is_keyword(mode, "ASYNC") => {
            Ok(Request::Write(Operation::FlushAll))
        }
        _ => Err(CommandError::Syntax),
    }
}

pub(super) fn scan(rest: &[Bytes]) -> Parsed {
    /// The default COUNT of SCAN.
    const DEFAULT_COUNT: usize = 10;
    let cursor = number::unsigned(&first_argument(rest)?).ok_or(CommandError::InvalidCursor)?;

    let mut scan = Scan { cursor, pattern: None, count: DEFAULT_COUNT, type_name: None };
    for option in rest.get(1..).unwrap_or_default().chunks(2) {
        let [name, value] = option else { return Err(CommandError::Syntax) };
        match name.to_ascii_uppercase().as_slice() {
            b"MATCH" => scan.pattern = Some(pattern(value.clone())?),
            b"TYPE" => scan.type_name = Some(value.clone()),
            b"COUNT" => {
                let count = number::integer(value).ok_or(CommandError::NotAnInteger)?;
                scan.count = usize::try_from(count).map_err(|_| CommandError::Syntax)?;
                if scan.count == 0 {
                    return Err(CommandError::Syntax);
                }
            }
            _ => return Err(CommandError::Syntax),
        }
    }

    Ok(Request::Read(Query::Scan(scan)))
}

fn pattern(text: Bytes) -> Result<Bytes, CommandError> {
    const BYTES_MAX: usize = 1_000;
    if text.len() > BYTES_MAX { Err(CommandError::PatternTooLong { max: BYTES_MAX }) } else { Ok(text) }
}

pub(super) fn expire(rest: &[Bytes]) -> Parsed {
    parse_expire("expire", SECONDS, rest)
}

pub(super) fn pexpire(rest: &[Bytes]) -> Parsed {
    parse_expire("pexpire", MILLISECONDS, rest)
}

pub(super) fn expireat(rest: &[Bytes]) -> Parsed {
    parse_expire("expireat", UNIX_SECONDS, rest)
}

pub(super) fn pexpireat(rest: &[Bytes]) -> Parsed {
    parse_expire("pexpireat", UNIX_MILLISECONDS, rest)
}

fn parse_expire(command: &'static str, shape: TtlShape, rest: &[Bytes]) -> Parsed {
    let [key, time, options @ ..] = rest else { return Err(CommandError::Arity { command }) };
    let when = expire_when(options)?;
    let ms = time_ms(command, time, shape)?;
    let end = if shape.absolute { End::AtMs(ms) } else { End::AfterMs(ms) };
    Ok(Request::Write(Operation::Expire { key: key.clone(), end, when }))
}

fn expire_when(options: &[Bytes]) -> Result<ExpireWhen, CommandError> {
    let mut absent = false;
    let mut present = false;
    let mut later = false;
    let mut earlier = false;
    for option in options {
        match option.to_ascii_uppercase().as_slice() {
            b"NX" => absent = true,
            b"XX" => present = true,
            b"GT" => later = true,
            b"LT" => earlier = true,
            _ => return Err(CommandError::UnsupportedOption { option: shown(option, SHOWN_BYTES_MAX) }),
        }
    }

    if absent && (present || later || earlier) {
        return Err(CommandError::ExpirePresence);
    }

    let has_end = if absent { Some(false) } else { present.then_some(true) };
    match (later, earlier) {
        (true, true) => Err(CommandError::ExpireDirection),
        (true, false) => Ok(ExpireWhen { has_end, change: Some(Change::Later) }),
        (false, true) => Ok(ExpireWhen { has_end, change: Some(Change::Earlier) }),
        (false, false) => Ok(ExpireWhen { has_end, change: None }),
    }
}

pub(super) fn ttl(rest: &[Bytes]) -> Parsed {
    ttl_query(rest, SECONDS)
}

pub(super) fn pttl(rest: &[Bytes]) -> Parsed {
    ttl_query(rest, MILLISECONDS)
}

pub(super) fn expiretime(rest: &[Bytes]) -> Parsed {
    ttl_query(rest, UNIX_SECONDS)
}

pub(super) fn pexpiretime(rest: &[Bytes]) -> Parsed {
    ttl_query(rest, UNIX_MILLISECONDS)
}

fn ttl_query(rest: &[Bytes], shape: TtlShape) -> Parsed {
    Ok(Request::Read(Query::Ttl { key: first_argument(rest)?, shape }))
}

pub(super) fn persist(rest: &[Bytes]) -> Parsed {
    Ok(Request::Write(Operation::Persist { key: first_argument(rest)? }))
}

/// The first argument. It exists, because the table has checked the number of arguments.
fn first_argument(rest: &[Bytes]) -> Result<Bytes, CommandError> {
    rest.first().cloned().ok_or(CommandError::Syntax)
}

fn is_keyword(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}
