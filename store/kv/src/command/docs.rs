//! Replies to COMMAND: the table in the format of Redis.

use bytes::Bytes;

use super::{
    CommandError,
    table::{Spec, TABLE},
};
use crate::{glob, reply::Reply};

/// A request for a part of the table. Its reply can be thousands of times as long, so a pipeline or a transaction holds
/// only the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Description {
    /// COMMAND LIST: the names that match a pattern. Without one, there are none.
    List(Option<Vec<u8>>),
    /// COMMAND and COMMAND INFO, with the names of commands.
    Info(Vec<Bytes>),
    /// COMMAND DOCS, with the names of commands.
    Docs(Vec<Bytes>),
}

impl Description {
    /// Creates the reply.
    pub fn reply(&self) -> Reply {
        match self {
            Self::List(pattern) => list(pattern.as_deref()),
            Self::Info(names) => info(names),
            Self::Docs(names) => docs(names),
        }
    }
}

/// COMMAND COUNT.
pub(super) fn count() -> Reply {
    Reply::count(TABLE.len())
}

/// The pattern for the filter of COMMAND LIST. There are no modules and no access categories.
pub(super) fn pattern(filter: &[Bytes]) -> Result<Option<Vec<u8>>, CommandError> {
    match filter {
        [] => Ok(Some(b"*".to_vec())),
        [by, kind, value] if by.eq_ignore_ascii_case(b"FILTERBY") => match &*kind.to_ascii_uppercase() {
            b"PATTERN" => Ok(Some(value.to_ascii_lowercase())),
            b"MODULE" | b"ACLCAT" => Ok(None),
            _ => Err(CommandError::Syntax),
        },
        _ => Err(CommandError::Syntax),
    }
}

fn list(pattern: Option<&[u8]>) -> Reply {
    let wanted = |spec: &&Spec| pattern.is_some_and(|pattern| glob::matches(pattern, spec.name.as_bytes()));
    Reply::Array(TABLE.iter().filter(wanted).map(|spec| Reply::bulk(spec.name)).collect())
}

/// COMMAND and COMMAND INFO: all commands, or the named ones; nil for unknown names.
fn info(names: &[Bytes]) -> Reply {
    if names.is_empty() {
        return Reply::Array(TABLE.iter().map(describe).collect());
    }
    let described = names.iter().map(|name| super::find(name).map_or(Reply::Nil, describe));
    Reply::Array(described.collect())
}

/// COMMAND DOCS: all commands, or the named ones. Unknown names are left out.
fn docs(names: &[Bytes]) -> Reply {
    if names.is_empty() {
        return Reply::Map(TABLE.iter().map(document).collect());
    }
    Reply::Map(names.iter().filter_map(|name| super::find(name)).map(document).collect())
}

fn describe(spec: &Spec) -> Reply {
    let flags = spec.flags.iter().map(|flag| Reply::Simple(flag.name().into()));
    Reply::Array(vec![
        Reply::bulk(spec.name),
        Reply::Integer(spec.arity.signed()),
        Reply::Array(flags.collect()),
        Reply::Integer(spec.keys.first),
        Reply::Integer(spec.keys.last),
        Reply::Integer(spec.keys.step),
        Reply::Array(Vec::new()), // access categories; there is no access control
        Reply::Array(Vec::new()), // tips
        Reply::Array(Vec::new()), // key specifications; the three positions above suffice
        Reply::Array(Vec::new()), // subcommands
    ])
}

fn document(spec: &Spec) -> (Reply, Reply) {
    let fields = [("summary", spec.summary), ("since", spec.since), ("group", spec.group)];
    let fields = fields.map(|(name, value)| (Reply::bulk(name), Reply::bulk(value)));
    (Reply::bulk(spec.name), Reply::Map(fields.into()))
}
