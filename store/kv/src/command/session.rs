//! Commands for local reads and session tokens. Only a connection can execute them: see `server/session.rs`.
//! These parsers validate the arguments, and give the replies for callers that have no connection.

use bytes::Bytes;
use quorate_replica::Seen;

use super::{CommandError, Local, Request};
use crate::reply::Reply;

type Parsed = Result<Request, CommandError>;

#[expect(clippy::unnecessary_wraps, reason = "the table of commands holds one type of parser")]
pub(super) fn mode(_: &[Bytes]) -> Parsed {
    Ok(Request::Local(Local::Answer(Reply::OK)))
}

/// ROLE: without a cluster, this node is the master.
#[expect(clippy::unnecessary_wraps, reason = "the table of commands holds one type of parser")]
pub(super) fn role(_: &[Bytes]) -> Parsed {
    let alone = vec![Reply::bulk("master"), Reply::Integer(0), Reply::Array(Vec::new())];
    Ok(Request::Local(Local::Answer(Reply::Array(alone))))
}

/// QUORATE.SEEN: without a connection, the token is empty.
pub(super) fn seen(rest: &[Bytes]) -> Parsed {
    let reply = match rest {
        [] => Reply::bulk(Seen::default().to_string()),
        [text] => token(text).map(|_| Reply::OK)?,
        _ => return Err(CommandError::Arity { command: "quorate.seen" }),
    };
    Ok(Request::Local(Local::Answer(reply)))
}

/// A token that QUORATE.SEEN has returned.
pub(crate) fn token(text: &[u8]) -> Result<Seen, CommandError> {
    std::str::from_utf8(text).ok().and_then(|text| text.parse().ok()).ok_or(CommandError::Token)
}
