use std::borrow::Cow;

use bytes::Bytes;

/// The reply to a command, for every protocol version.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Reply {
    /// A status line, such as `OK`.
    Simple(Cow<'static, str>),
    /// An error line. Its first word is the code.
    Error(Cow<'static, str>),
    /// A number.
    Integer(i64),
    /// A byte string.
    Bulk(Bytes),
    /// No value.
    Nil,
    /// Replies in order.
    Array(Vec<Reply>),
    /// Pairs in order. RESP2 sends them as a flat array.
    Map(Vec<(Reply, Reply)>),
}

impl Reply {
    /// `OK`.
    pub const OK: Self = Self::Simple(Cow::Borrowed("OK"));

    /// A constant error line.
    pub const fn error(line: &'static str) -> Self {
        Self::Error(Cow::Borrowed(line))
    }

    /// A byte string.
    pub fn bulk(text: impl Into<Bytes>) -> Self {
        Self::Bulk(text.into())
    }

    /// A count, which saturates at the largest integer.
    pub fn count(count: impl TryInto<i64>) -> Self {
        Self::Integer(count.try_into().unwrap_or(i64::MAX))
    }

    /// `1` for yes, `0` for no.
    pub fn flag(yes: bool) -> Self {
        Self::Integer(i64::from(yes))
    }

    /// A byte string, or no value.
    pub fn optional(value: Option<Bytes>) -> Self {
        value.map_or(Self::Nil, Self::Bulk)
    }
}

/// The error lines that several commands need. All but the first are those of Redis.
pub(crate) mod lines {
    pub(crate) const DISK_FULL: &str = "OOM the disk of this node is full: writes that add data are rejected";
    pub(crate) const NOT_AN_INTEGER: &str = "ERR value is not an integer or out of range";
    pub(crate) const OVERFLOW: &str = "ERR increment or decrement would overflow";
    pub(crate) const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";
    pub(crate) const STRING_TOO_LONG: &str = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";
}
