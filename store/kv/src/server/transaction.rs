//! MULTI, EXEC, DISCARD, WATCH and UNWATCH. The commands between MULTI and EXEC wait here, and then run
//! together or not at all.

use bytes::Bytes;

use super::{pipeline::Work, request::Decoded};
use crate::{
    command::{self, CommandError, Local, Request},
    query::Query,
    reply::Reply,
};

const NESTED: &str = "ERR MULTI calls can not be nested";
const WATCH_TOO_LATE: &str = "ERR WATCH inside MULTI is not allowed";
const NOT_ALLOWED: &str = "ERR Command not allowed inside a transaction";
const TOO_LONG: &str = "ERR the transaction does not fit into one log entry";
const REJECTED_BEFORE: &str = "EXECABORT Transaction discarded because of previous errors.";

/// The transaction of one client, if it has begun one.
#[derive(Debug)]
pub(super) struct Transaction {
    /// The most bytes of operations in one log entry.
    batch_bytes_max: usize,
    open: Option<Open>,
}

#[derive(Debug, Default)]
struct Open {
    requests: Vec<Request>,
    /// The length of these requests as they were sent.
    bytes: usize,
    /// A command was rejected, so EXEC must not run the others.
    rejected: bool,
}

impl Transaction {
    pub(super) const fn new(batch_bytes_max: usize) -> Self {
        Self { batch_bytes_max, open: None }
    }

    pub(super) const fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// The memory of the waiting commands.
    pub(super) fn bytes(&self) -> usize {
        self.open.as_ref().map_or(0, |open| open.bytes + open.requests.capacity() * size_of::<Request>())
    }

    /// Begins a transaction if this is MULTI, or prepares one if this is WATCH.
    pub(super) fn begin(&mut self, request: &Decoded) -> Option<Work> {
        if self.is_open() {
            return None;
        }

        let (name, rest) = request.words.split_first()?;
        match (name.to_ascii_uppercase().as_slice(), rest) {
            (b"MULTI", []) => {
                self.open = Some(Open::default());
                Some(Work::Answer(Reply::OK))
            }
            (b"WATCH", [_, ..]) => Some(Work::Watch(copy_words(rest))),
            (b"UNWATCH", []) => Some(Work::Unwatch(Reply::OK)),
            _ => None,
        }
    }

    /// Takes a command for the open transaction. Returns `None` if there is none, or if the command ends it
    /// and then runs as usual.
    pub(super) fn take(&mut self, request: &Decoded) -> Option<Work> {
        let open = self.open.as_mut()?;
        let (name, rest) = request.words.split_first()?;
        let work = match (name.to_ascii_uppercase().as_slice(), rest) {
            (b"MULTI", []) => Work::Answer(Reply::error(NESTED)),
            (b"WATCH", [_, ..]) => Work::Answer(Reply::error(WATCH_TOO_LATE)),
            (b"EXEC", _) => self.execute(rest),
            (b"DISCARD", []) => {
                self.open = None;
                Work::Unwatch(Reply::OK)
            }
            (b"RESET", []) | (b"QUIT", _) => {
                self.open = None;
                return None;
            }
            // Only the connection can answer them, and most would change it in the middle of a reply.
            (b"AUTH" | b"HELLO" | b"READONLY" | b"READWRITE" | b"ROLE" | b"QUORATE.SEEN", _) => {
                Work::Answer(open.reject(NOT_ALLOWED.into()))
            }
            _ => Work::Answer(open.queue(request, self.batch_bytes_max)),
        };
        Some(work)
    }

    fn execute(&mut self, rest: &[Bytes]) -> Work {
        let open = self.open.take().unwrap_or_default();
        if !rest.is_empty() {
            return Work::Unwatch(aborted("wrong number of arguments for 'exec' command"));
        }
        if open.rejected {
            return Work::Unwatch(Reply::error(REJECTED_BEFORE));
        }
        Work::Transaction(open.requests)
    }
}

/// The reply to EXEC if nothing is done.
pub(super) fn aborted(reason: &str) -> Reply {
    Reply::Error(format!("EXECABORT Transaction discarded because of: {reason}").into())
}

/// The words share the connection's input buffer, which would stay in memory with each of them.
fn copy_words(words: &[Bytes]) -> Vec<Bytes> {
    words.iter().map(|word| Bytes::copy_from_slice(word)).collect()
}

impl Open {
    fn queue(&mut self, request: &Decoded, bytes_max: usize) -> Reply {
        if self.rejected {
            // Nothing will run, so only find out whether this command is wrong, too.
            return match command::parse(&request.words) {
                Ok(_) => queued(),
                Err(error) => self.on_error(&error),
            };
        }
        if self.bytes + request.bytes > bytes_max {
            return self.reject(TOO_LONG.into());
        }

        let words = copy_words(&request.words);
        match command::parse(&words) {
            // These look at all keys, in many steps.
            Ok(Request::Read(Query::Keys { .. } | Query::Scan(_) | Query::Dump)) => {
                self.reject(NOT_ALLOWED.into())
            }
            Ok(Request::Write(_)) if command::returns_value(&words) => self.reject(NOT_ALLOWED.into()),
            Ok(parsed) => self.push(parsed, request.bytes),
            Err(error) => self.on_error(&error),
        }
    }

    fn push(&mut self, request: Request, bytes: usize) -> Reply {
        self.requests.push(request);
        self.bytes += bytes;
        queued()
    }

    /// As in Redis, an unknown command aborts the transaction, and wrong arguments are an error among the
    /// replies of EXEC.
    fn on_error(&mut self, error: &CommandError) -> Reply {
        let line = error.to_string();
        let aborts = matches!(
            error,
            CommandError::Unknown { .. }
                | CommandError::UnknownSubcommand { .. }
                | CommandError::Arity { .. }
                | CommandError::Conditional
        );
        if aborts {
            return self.reject(line);
        }

        let bytes = line.len();
        self.push(Request::Local(Local::Answer(Reply::Error(line.into()))), bytes)
    }

    fn reject(&mut self, line: String) -> Reply {
        *self = Self { rejected: true, ..Self::default() };
        Reply::Error(line.into())
    }
}

fn queued() -> Reply {
    Reply::Simple("QUEUED".into())
}
