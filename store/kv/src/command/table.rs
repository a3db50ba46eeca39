//! The table of all commands.

use bytes::Bytes;

use super::{CommandError, Request, conditional, keys, local, scripts, session, strings};

/// A command's entry in the table.
#[derive(Clone, Copy, Debug)]
pub struct Spec {
    /// Its name, in lower case.
    pub name: &'static str,
    /// The number of words.
    pub arity: Arity,
    /// The properties that COMMAND shows.
    pub flags: &'static [Flag],
    /// The positions of the keys.
    pub keys: KeyPositions,
    /// Its group in the Redis manual.
    pub group: &'static str,
    /// The version of Redis that introduced it, or that of quorate for its own commands.
    pub since: &'static str,
    /// A summary in one line.
    pub summary: &'static str,
    /// Parses the words after the name.
    pub(super) parse: fn(&[Bytes]) -> Result<Request, CommandError>,
}

/// The number of words of a command, including its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arity {
    /// Exactly this number.
    Exactly(u8),
    /// At least this number.
    AtLeast(u8),
}

/// A property of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// It may change the store.
    Write,
    /// It does not change the store.
    ReadOnly,
    /// It is rejected when the memory limit is reached.
    DenyOom,
    /// Its time does not depend on the size of the store.
    Fast,
    /// It is meant for operators.
    Admin,
}

/// The positions of a command's keys. The name has position 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyPositions {
    /// The first key; 0 if there are none.
    pub first: i64,
    /// The last key; -1 is the last word.
    pub last: i64,
    /// The distance between two keys.
    pub step: i64,
}

impl Arity {
    pub(crate) fn allows(self, words: usize) -> bool {
        match self {
            Self::Exactly(wanted) => words == usize::from(wanted),
            Self::AtLeast(wanted) => words >= usize::from(wanted),
        }
    }

    /// The number in the format of COMMAND: negative for "at least".
    pub(super) fn signed(self) -> i64 {
        match self {
            Self::Exactly(words) => i64::from(words),
            Self::AtLeast(words) => -i64::from(words),
        }
    }
}

impl Flag {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::ReadOnly => "readonly",
            Self::DenyOom => "denyoom",
            Self::Fast => "fast",
            Self::Admin => "admin",
        }
    }
}

impl KeyPositions {
    const NONE: Self = Self { first: 0, last: 0, step: 0 };
    const FIRST: Self = Self { first: 1, last: 1, step: 1 };
    const ALL: Self = Self { first: 1, last: -1, step: 1 };
    const PAIRS: Self = Self { first: 1, last: -1, step: 2 };
}

/// Makes a [`Spec`] of each row.
macro_rules! specs {
    ($(
        $name:literal => $parse:path, $arity:ident($words:literal), $keys:ident, [$($flag:ident),*],
        $group:literal, $since:literal, $summary:literal;
    )*) => {
        &[$(Spec {
            name: $name,
            arity: Arity::$arity($words),
            flags: &[$(Flag::$flag),*],
            keys: KeyPositions::$keys,
            group: $group,
            since: $since,
            summary: $summary,
            parse: $parse,
        }),*]
    };
}

/// All commands. The most frequent ones come first.
pub const TABLE: &[Spec] = specs! {
    // name => parser, number of words, positions of keys, flags, group, since, summary
    "get" => strings::get, Exactly(2), FIRST, [ReadOnly, Fast], "string", "1.0.0",
        "Read a key";
    "set" => strings::set, AtLeast(3), FIRST, [Write, DenyOom], "string", "1.0.0",
        "Write a key, optionally with a condition or a TTL";
    "incr" => strings::incr, Exactly(2), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Add 1 to a counter";
    "mget" => strings::mget, AtLeast(2), ALL, [ReadOnly, Fast], "string", "1.0.0",
        "Read several keys from one state";
    "mset" => strings::mset, AtLeast(3), PAIRS, [Write, DenyOom], "string", "1.0.1",
        "Write several keys atomically";
    "msetnx" => strings::msetnx, AtLeast(3), PAIRS, [Write, DenyOom], "string", "1.0.1",
        "Write several keys atomically, unless one of them exists";
    "decr" => strings::decr, Exactly(2), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Subtract 1 from a counter";
    "incrby" => strings::incrby, Exactly(3), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Add a number to a counter";
    "decrby" => strings::decrby, Exactly(3), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Subtract a number from a counter";
    "append" => strings::append, Exactly(3), FIRST, [Write, DenyOom, Fast], "string", "2.0.0",
        "Extend a value at its end";
    "strlen" => strings::strlen, Exactly(2), FIRST, [ReadOnly, Fast], "string", "2.2.0",
        "Return a value's length in bytes";
    "setnx" => strings::setnx, Exactly(3), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Write a key unless it exists";
    "setex" => strings::setex, Exactly(4), FIRST, [Write, DenyOom], "string", "2.0.0",
        "Write a key with a TTL in seconds";
    "psetex" => strings::psetex, Exactly(4), FIRST, [Write, DenyOom], "string", "2.6.0",
        "Write a key with a TTL in milliseconds";
    "getset" => strings::getset, Exactly(3), FIRST, [Write, DenyOom, Fast], "string", "1.0.0",
        "Write a key, and return the previous value";
    "getdel" => strings::getdel, Exactly(2), FIRST, [Write, Fast], "string", "6.2.0",
        "Read and delete a key";
    "getex" => strings::getex, AtLeast(2), FIRST, [Write, Fast], "string", "6.2.0",
        "Read a key, and change its TTL";
    "del" => keys::del, AtLeast(2), ALL, [Write], "generic", "1.0.0",
        "Delete keys";
    "delex" => conditional::delex, AtLeast(2), FIRST, [Write, Fast], "string", "8.4.0",
        "Delete a key if it has the given value";
    "unlink" => keys::del, AtLeast(2), ALL, [Write, Fast], "generic", "4.0.0",
        "Delete keys";
    "exists" => keys::exists, AtLeast(2), ALL, [ReadOnly, Fast], "generic", "1.0.0",
        "Count how many of the given keys exist";
    "type" => keys::type_of, Exactly(2), FIRST, [ReadOnly, Fast], "generic", "1.0.0",
        "Return string if a key exists, and none otherwise";
    "keys" => keys::keys, Exactly(2), NONE, [ReadOnly], "generic", "1.0.0",
        "List the keys that match a glob pattern";
    "scan" => keys::scan, AtLeast(2), NONE, [ReadOnly], "generic", "2.8.0",
        "List the next keys from a cursor";
    "expire" => keys::expire, AtLeast(3), FIRST, [Write, Fast], "generic", "1.0.0",
        "Give a key a TTL in seconds";
    "pexpire" => keys::pexpire, AtLeast(3), FIRST, [Write, Fast], "generic", "2.6.0",
        "Give a key a TTL in milliseconds";
    "expireat" => keys::expireat, AtLeast(3), FIRST, [Write, Fast], "generic", "1.2.0",
        "Make a key expire at a Unix time in seconds";
    "pexpireat" => keys::pexpireat, AtLeast(3), FIRST, [Write, Fast], "generic", "2.6.0",
        "Make a key expire at a Unix time in milliseconds";
    "ttl" => keys::ttl, Exactly(2), FIRST, [ReadOnly, Fast], "generic", "1.0.0",
        "Return a key's remaining TTL in seconds";
    "pttl" => keys::pttl, Exactly(2), FIRST, [ReadOnly, Fast], "generic", "2.6.0",
        "Return a key's remaining TTL in milliseconds";
    "expiretime" => keys::expiretime, Exactly(2), FIRST, [ReadOnly, Fast], "generic", "7.0.0",
        "Return the Unix time in seconds at which a key expires";
    "pexpiretime" => keys::pexpiretime, Exactly(2), FIRST, [ReadOnly, Fast], "generic", "7.0.0",
        "Return the Unix time in milliseconds at which a key expires";
    "persist" => keys::persist, Exactly(2), FIRST, [Write, Fast], "generic", "2.2.0",
        "Remove a key's TTL";
    "multi" => local::multi, Exactly(1), NONE, [Fast], "transactions", "1.2.0",
        "Begin a transaction";
    "exec" => local::exec, Exactly(1), NONE, [Fast], "transactions", "1.2.0",
        "Execute all commands of a transaction";
    "discard" => local::discard, Exactly(1), NONE, [Fast], "transactions", "2.0.0",
        "Abandon a transaction";
    "watch" => local::watch, AtLeast(2), ALL, [Fast], "transactions", "2.2.0",
        "Execute the next transaction only if these keys have not changed";
    "unwatch" => local::watch, Exactly(1), NONE, [Fast], "transactions", "2.2.0",
        "Forget all watched keys";
    "eval" => scripts::eval, AtLeast(3), NONE, [Write], "scripting", "2.6.0",
        "Acquire, renew or release a lock with the script of a known client library";
    "evalsha" => scripts::eval, AtLeast(3), NONE, [Write], "scripting", "2.6.0",
        "Acquire, renew or release a lock with the SHA-1 of a known client library's script";
    "script" => scripts::script, AtLeast(2), NONE, [], "scripting", "2.6.0",
        "Return the SHA-1 of a known client library's script";
    "dbsize" => keys::dbsize, Exactly(1), NONE, [ReadOnly, Fast], "server", "1.0.0",
        "Return the number of keys";
    "flushall" => keys::flushall, AtLeast(1), NONE, [Write], "server", "1.0.0",
        "Remove all keys";
    "flushdb" => keys::flushall, AtLeast(1), NONE, [Write], "server", "1.0.0",
        "Remove all keys";
    "time" => local::time, Exactly(1), NONE, [Fast], "server", "2.6.0",
        "Return this node's wall clock";
    "info" => local::info, AtLeast(1), NONE, [], "server", "1.0.0",
        "Return this node's status and counters";
    "config" => local::config, AtLeast(2), NONE, [Admin], "server", "2.0.0",
        "Get configuration parameters";
    "command" => local::command, AtLeast(1), NONE, [], "server", "2.8.13",
        "Get details about the commands";
    "ping" => local::ping, AtLeast(1), NONE, [Fast], "connection", "1.0.0",
        "Check that the node responds";
    "echo" => local::echo, Exactly(2), NONE, [Fast], "connection", "1.0.0",
        "Return the argument";
    "select" => local::select, Exactly(2), NONE, [Fast], "connection", "1.0.0",
        "Select database 0, the only one";
    "auth" => local::auth, AtLeast(2), NONE, [Fast], "connection", "1.0.0",
        "Send the password";
    "hello" => local::hello, AtLeast(1), NONE, [Fast], "connection", "6.0.0",
        "Negotiate the protocol version";
    "client" => local::client, AtLeast(2), NONE, [], "connection", "2.4.0",
        "Name or identify the connection";
    "reset" => local::reset, Exactly(1), NONE, [Fast], "connection", "6.2.0",
        "Reset the connection";
    "quit" => local::quit, AtLeast(1), NONE, [Fast], "connection", "1.0.0",
        "Close the connection";
    "role" => session::role, Exactly(1), NONE, [Fast], "server", "2.8.12",
        "Return this node's role and its replication state";
    "readonly" => session::mode, Exactly(1), NONE, [Fast], "cluster", "3.0.0",
        "Serve reads locally, possibly stale";
    "readwrite" => session::mode, Exactly(1), NONE, [Fast], "cluster", "3.0.0",
        "Make reads linearizable again";
    "quorate.seen" => session::seen, AtLeast(1), NONE, [Fast], "cluster", "0.1.0",
        "Return this connection's read-your-writes token, or merge another one into it";
    "quorate.dump" => keys::dump_all, Exactly(1), NONE, [ReadOnly, Admin], "server", "0.1.0",
        "Return a consistent snapshot of the store, in chunks";
};
