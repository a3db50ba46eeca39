//! Redis commands: a table, and one parser per command.

mod conditional;
mod docs;
mod error;
mod expiry;
mod keys;
mod local;
mod manual;
mod scripts;
mod session;
mod strings;
mod table;

use bytes::Bytes;

pub(crate) use self::scripts::{MANUAL_SHA1, sha1_if_of_manual};
pub(crate) use self::{
    conditional::{Conditional, KeyState},
    local::DEFAULT_USER,
    session::token,
};
pub use self::{
    docs::Description,
    error::CommandError,
    local::{Hello, Local},
    table::{Arity, Flag, KeyPositions, Spec, TABLE},
};
use crate::{operation::Operation, query::Query};

/// A parsed command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// The connection answers it without the store.
    Local(Local),
    /// A read.
    Read(Query),
    /// A write.
    Write(Operation),
}

/// Parses a command. `arguments` begin with its name.
///
/// For GETEX with options, this returns only the operation that changes the expiry. The command's reply is
/// the value before that operation.
///
/// # Errors
/// The same [error](CommandError) that Redis would return.
pub fn parse(arguments: &[Bytes]) -> Result<Request, CommandError> {
    let Some((name, rest)) = arguments.split_first() else { return Err(CommandError::Syntax) };
    let Some(spec) = find(name) else { return Err(error::unknown_command(name, rest)) };
    if !spec.arity.allows(arguments.len()) {
        return Err(CommandError::Arity { command: spec.name });
    }
    (spec.parse)(rest)
}

/// Whether the reply is the value that the key had before the operation, which does not return it.
pub(crate) fn returns_value(arguments: &[Bytes]) -> bool {
    matches!(arguments, [name, _key, _option, ..] if name.eq_ignore_ascii_case(b"GETEX"))
}

/// Finds a command by its name, ignoring case.
pub fn find(name: &[u8]) -> Option<&'static Spec> {
    TABLE.iter().find(|spec| spec.name.as_bytes().eq_ignore_ascii_case(name))
}
