//! Compare-and-set commands: DELEX and SET with IFEQ, and the lock [scripts](super::scripts).
//!
//! No operation of the log compares values. So the server reads the keys, and what the command
//! [decides](Conditional::decide) becomes a [`Transaction`](crate::Transaction) that depends on their
//! versions.

use bytes::Bytes;

use super::{CommandError, Request, error::shown, keys, scripts, strings};
use crate::{
    core::Core,
    operation::{End, ExpireWhen, Expiry, Operation, Set, SetAnswer},
    query::{Query, TtlShape},
    reply::Reply,
};

/// A command whose writes depend on what its keys hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Conditional {
    pub(crate) keys: Vec<Bytes>,
    /// The value with which the keys are compared.
    pub(super) token: Bytes,
    pub(super) action: Action,
}

/// The change of all keys, if all have the value. The reply is the number of changed keys, except for SET.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Set(Set),
    /// Removes those keys that have the value. If no key exists, the reply is this number.
    Release {
        none: i64,
    },
    /// Sets all keys to the value, if none exists.
    Take(End),
    /// Lets the keys expire at this time.
    Renew(End),
    /// Lets the keys expire this many milliseconds later than they would. All must have an expiry.
    Prolong(i64),
}

/// The value and the expiry of a key: the replies to GET and PEXPIRETIME.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    value: Reply,
    ends_at_ms: Reply,
}

impl Held {
    pub(crate) fn by(core: &Core, key: &Bytes) -> Self {
        let shape = TtlShape { absolute: true, milliseconds: true };
        let ends_at_ms = core.look(&Query::Ttl { key: key.clone(), shape });
        Self { value: core.look(&Query::Get { key: key.clone() }), ends_at_ms }
    }
}

impl Conditional {
    /// Parses a command that [`parse`](super::parse) has rejected with [`CommandError::Conditional`].
    pub(crate) fn parse(words: &[Bytes]) -> Result<Self, CommandError> {
        let (name, rest) = words.split_first().ok_or(CommandError::Syntax)?;
        match name.to_ascii_uppercase().as_slice() {
            b"SET" => {
                let (set, token) = strings::set_if(rest)?;
                let token = token.ok_or(CommandError::Syntax)?;
                Ok(Self { keys: vec![set.key.clone()], token, action: Action::Set(set) })
            }
            b"DELEX" => match rest {
                [key, option, token] if option.eq_ignore_ascii_case(b"IFEQ") => {
                    let action = Action::Release { none: 0 };
                    Ok(Self { keys: vec![key.clone()], token: token.clone(), action })
                }
                [_, option, _] => Err(CommandError::UnsupportedOption { option: shown(option, 128) }),
                _ => Err(CommandError::Arity { command: "delex" }),
            },
            _ => scripts::parse(words),
        }
    }

    /// The writes, and the reply if they succeed.
    pub(crate) fn decide(&self, held: &[Held]) -> (Vec<Operation>, Reply) {
        let token = Reply::Bulk(self.token.clone());
        let wanted = if matches!(self.action, Action::Take(_)) { &Reply::Nil } else { &token };
        let fitting = self.keys.iter().zip(held).filter(|(_, held)| held.value == *wanted);
        let mut writes: Vec<_> = fitting.filter_map(|(key, held)| self.write(key, held)).collect();
        if writes.len() < self.keys.len() && !matches!(self.action, Action::Release { .. }) {
            writes.clear();
        }
        let reply = match (&self.action, held) {
            (Action::Set(set), [held, ..]) if set.answer == SetAnswer::Previous => held.value.clone(),
            (Action::Set(_), _) if writes.is_empty() => Reply::Nil,
            (Action::Set(_), _) => Reply::OK,
            (Action::Release { none }, _) if held.iter().all(|held| held.value == Reply::Nil) => {
                Reply::Integer(*none)
            }
            _ => Reply::count(writes.len()),
        };
        (writes, reply)
    }

    fn write(&self, key: &Bytes, held: &Held) -> Option<Operation> {
        let key = key.clone();
        let expire = |key, end| Operation::Expire { key, end, when: ExpireWhen::default() };
        Some(match &self.action {
            Action::Set(set) => Operation::Set(set.clone()),
            Action::Release { .. } => Operation::Del { keys: vec![key] },
            Action::Take(end) => {
                Operation::Set(Set { expiry: Expiry::Ends(*end), ..strings::plain(&key, &self.token) })
            }
            Action::Renew(end) => expire(key, *end),
            Action::Prolong(ms) => {
                let Reply::Integer(at_ms @ 0..) = held.ends_at_ms else { return None };
                expire(key, End::AtMs(at_ms.saturating_add(*ms)))
            }
        })
    }
}

/// DELEX without a condition is DEL.
pub(super) fn delex(rest: &[Bytes]) -> Result<Request, CommandError> {
    if let [_] = rest { keys::del(rest) } else { Err(CommandError::Conditional) }
}
