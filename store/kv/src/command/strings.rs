//! Commands on values.
#![expect(clippy::unnecessary_wraps, reason = "the table of commands holds one type of parser")]

use bytes::Bytes;

use super::{
    CommandError, Request,
    expiry::{ExpiryChoice, ExpiryOptions, MILLISECONDS, SECONDS, positive_end},
};
use crate::{
    number,
    operation::{Condition, ExpireWhen, Expiry, Operation, Set, SetAnswer},
    query::{Query, TtlShape},
};

type Parsed = Result<Request, CommandError>;

pub(super) fn get(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Get { key: key(rest)? }))
}

pub(super) fn mget(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::GetAll { keys: rest.to_vec() }))
}

pub(super) fn strlen(rest: &[Bytes]) -> Parsed {
    Ok(Request::Read(Query::Strlen { key: key(rest)? }))
}

pub(super) fn set(rest: &[Bytes]) -> Parsed {
    let (set, token) = set_if(rest)?;
    if token.is_some() {
        return Err(CommandError::Conditional);
    }
    Ok(Request::Write(Operation::Set(set)))
}

/// Parses the arguments of SET. Also returns the value that the key must have (IFEQ), if there is one.
pub(super) fn set_if(rest: &[Bytes]) -> Result<(Set, Option<Bytes>), CommandError> {
    let [key, value, options @ ..] = rest else { return Err(CommandError::Arity { command: "set" }) };
    let mut set = plain(key, value);
    let mut condition = None;
    let mut token = None;
    let mut expiry = ExpiryOptions::default();
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match option.to_ascii_uppercase().as_slice() {
            b"NX" => set_exclusive(&mut condition, Condition::Absent)?,
            b"XX" => set_exclusive(&mut condition, Condition::Present)?,
            b"IFEQ" => token = Some(options.next().cloned().ok_or(CommandError::Syntax)?),
            b"GET" => set.answer = SetAnswer::Previous,
            b"KEEPTTL" => expiry.add_without_time()?,
            option => expiry.add_with_time(option, &mut options)?,
        }
    }

    if condition.is_some() && token.is_some() {
        return Err(CommandError::Syntax);
    }

    set.condition = condition.unwrap_or_default();
    set.expiry = match expiry.resolve("set")? {
        ExpiryChoice::Unspecified => Expiry::Never,
        ExpiryChoice::WithoutTime => Expiry::Keep,
        ExpiryChoice::Ends(end) => Expiry::Ends(end),
    };
    Ok((set, token))
}

/// Sets an option that excludes its alternatives. The same option may be repeated.
fn set_exclusive<T: PartialEq>(slot: &mut Option<T>, value: T) -> Result<(), CommandError> {
    match slot {
        Some(before) if *before != value => Err(CommandError::Syntax),
        Some(_) | None => {
            *slot = Some(value);
            Ok(())
        }
    }
}

pub(super) fn setnx(rest: &[Bytes]) -> Parsed {
    let [key, value] = rest else { return Err(CommandError::Arity { command: "setnx" }) };
    let set = Set { condition: Condition::Absent, answer: SetAnswer::Flag, ..plain(key, value) };
    Ok(Request::Write(Operation::Set(set)))
}

pub(super) fn getset(rest: &[Bytes]) -> Parsed {
    let [key, value] = rest else { return Err(CommandError::Arity { command: "getset" }) };
    let set = Set { answer: SetAnswer::Previous, ..plain(key, value) };
    Ok(Request::Write(Operation::Set(set)))
}

pub(super) fn setex(rest: &[Bytes]) -> Parsed {
    set_with_expiry("setex", SECONDS, rest)
}

pub(super) fn psetex(rest: &[Bytes]) -> Parsed {
    set_with_expiry("psetex", MILLISECONDS, rest)
}

fn set_with_expiry(command: &'static str, shape: TtlShape, rest: &[Bytes]) -> Parsed {
    let [key, time, value] = rest else { return Err(CommandError::Arity { command }) };
    let end = positive_end(command, time, shape)?;
    Ok(Request::Write(Operation::Set(Set { expiry: Expiry::Ends(end), ..plain(key, value) })))
}

pub(super) fn getdel(rest: &[Bytes]) -> Parsed {
    Ok(Request::Write(Operation::GetDel { key: key(rest)? }))
}

/// With options, these are two operations, and this is the second. The server [reads the
/// value](super::returns_value) before it.
pub(super) fn getex(rest: &[Bytes]) -> Parsed {
    let [key, options @ ..] = rest else { return Err(CommandError::Arity { command: "getex" }) };
    let key = key.clone();
    let mut expiry = ExpiryOptions::default();
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match option.to_ascii_uppercase().as_slice() {
            b"PERSIST" => expiry.add_without_time()?,
            option => expiry.add_with_time(option, &mut options)?,
        }
    }

    Ok(match expiry.resolve("getex")? {
        ExpiryChoice::Unspecified => Request::Read(Query::Get { key }),
        ExpiryChoice::WithoutTime => Request::Write(Operation::Persist { key }),
        ExpiryChoice::Ends(end) => {
            Request::Write(Operation::Expire { key, end, when: ExpireWhen::default() })
        }
    })
}

pub(super) fn mset(rest: &[Bytes]) -> Parsed {
    set_all("mset", false, rest)
}

pub(super) fn msetnx(rest: &[Bytes]) -> Parsed {
    set_all("msetnx", true, rest)
}

fn set_all(command: &'static str, if_none_exists: bool, rest: &[Bytes]) -> Parsed {
    if !rest.len().is_multiple_of(2) {
        return Err(CommandError::Arity { command });
    }
    let (pairs, _) = rest.as_chunks();
    let pairs = pairs.iter().map(|[key, value]| (key.clone(), value.clone())).collect();
    Ok(Request::Write(Operation::SetAll { pairs, if_none_exists }))
}

pub(super) fn append(rest: &[Bytes]) -> Parsed {
    let [key, tail] = rest else { return Err(CommandError::Arity { command: "append" }) };
    Ok(Request::Write(Operation::Append { key: key.clone(), tail: tail.clone() }))
}

pub(super) fn incr(rest: &[Bytes]) -> Parsed {
    increment(rest, 1)
}

pub(super) fn decr(rest: &[Bytes]) -> Parsed {
    increment(rest, -1)
}

pub(super) fn incrby(rest: &[Bytes]) -> Parsed {
    increment(rest, amount(rest)?)
}

pub(super) fn decrby(rest: &[Bytes]) -> Parsed {
    increment(rest, amount(rest)?.checked_neg().ok_or(CommandError::DecrementOverflow)?)
}

fn increment(rest: &[Bytes], by: i64) -> Parsed {
    Ok(Request::Write(Operation::Increment { key: key(rest)?, by }))
}

fn amount(rest: &[Bytes]) -> Result<i64, CommandError> {
    rest.get(1).and_then(|text| number::integer(text)).ok_or(CommandError::NotAnInteger)
}

/// The first argument. It exists, because the table has checked the number of arguments.
fn key(rest: &[Bytes]) -> Result<Bytes, CommandError> {
    rest.first().cloned().ok_or(CommandError::Syntax)
}

/// SET without options.
pub(super) fn plain(key: &Bytes, value: &Bytes) -> Set {
    Set {
        key: key.clone(),
        value: value.clone(),
        condition: Condition::Always,
        expiry: Expiry::Never,
        answer: SetAnswer::Status,
    }
}
