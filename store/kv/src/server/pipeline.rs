//! Divides a pipeline into pieces that can be executed together.

use bytes::Bytes;

use super::{limits::Limits, members, request::Decoded, session};
use crate::{
    command::{self, CommandError, Conditional, Local, Request},
    operation::Operation,
    query::Query,
    reply::Reply,
    store::SCANNED_MAX,
};

/// The error line if the key does not fit twice into a log entry, as GETEX with an option requires.
const GETEX_KEY_TOO_LONG: &str = "ERR the key is too long for this command";

/// The requests of a client, in order.
#[derive(Debug)]
pub(super) struct Pipeline {
    work: Vec<Work>,
    /// The most bytes of writes in one log entry.
    batch_bytes_max: usize,
    /// The bytes of the last group of writes.
    write_bytes: usize,
    /// The bytes of the last group of reads.
    read_bytes: usize,
    /// The number of keys that the scans in the last group of reads look at.
    scanned_keys: usize,
    commands: usize,
    bytes: usize,
}

/// A piece of a pipeline.
#[derive(Debug)]
pub(super) enum Work {
    /// The reply is already known.
    Answer(Reply),
    /// The connection replies.
    Local(Local),
    /// Changes the connection's read mode, or handles its session token.
    Session(session::Step),
    /// An operator's command.
    Members(members::Request),
    /// The core replies.
    Submit(Group),
    /// The core replies, and its first reply counts.
    SubmitForFirstReply(Group),
    /// The core finds all keys that match this pattern, in many steps.
    Keys(Bytes),
    /// The core replies once a value has been compared.
    Compare(Conditional),
    /// Notes the versions of these keys, so that the next transaction depends on them.
    Watch(Vec<Bytes>),
    /// The reply is already known, and no keys are watched any more.
    Unwatch(Reply),
    /// The core replies to all these commands at once.
    Transaction(Vec<Request>),
}

/// Consecutive commands for the core. A group waits for the one before it, because a read must include
/// earlier writes and no later ones. A client that alternates reads and writes would wait for the disk at
/// each write, so reads between writes go into the log entry of those writes.
#[derive(Debug)]
pub(super) enum Group {
    Reads(Vec<Query>),
    Writes(Vec<Operation>),
}

impl Pipeline {
    pub(super) const fn new(batch_bytes_max: usize) -> Self {
        Self {
            work: Vec::new(),
            batch_bytes_max,
            write_bytes: 0,
            read_bytes: 0,
            scanned_keys: 0,
            commands: 0,
            bytes: 0,
        }
    }

    pub(super) fn has_capacity(&self, limits: &Limits) -> bool {
        self.commands < limits.pipeline_commands_max && self.bytes <= limits.pipeline_bytes_max
    }

    /// Whether further requests are likely to share a commit or a read index with these. Otherwise they would only
    /// delay the replies.
    pub(super) fn should_grow(&self, limits: &Limits) -> bool {
        // A group of writes can have reads before it, and reads after it that the next write will join.
        let has_few_groups = (1..=3).contains(&self.work.len());
        let is_group = |work: &Work| matches!(work, Work::Submit(_));
        self.has_capacity(limits) && has_few_groups && self.work.iter().all(is_group)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.work.is_empty()
    }

    /// The total length of the requests.
    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) const fn commands(&self) -> u64 {
        self.commands as u64
    }

    pub(super) fn into_work(self) -> Vec<Work> {
        self.work
    }

    /// Adds a request whose work is already known. `waiting_bytes` is the memory of the queued commands that
    /// it executes, if it is EXEC.
    pub(super) fn push_work(&mut self, work: Work, request: &Decoded, waiting_bytes: usize) {
        self.count(request);
        self.bytes += waiting_bytes;
        self.work.push(work);
    }

    pub(super) fn push(&mut self, request: &Decoded) {
        self.count(request);
        match command::parse(&request.words) {
            Ok(Request::Read(Query::Keys { pattern })) => self.work.push(Work::Keys(pattern)),
            Ok(Request::Read(query)) => self.push_read(query, request.bytes),
            Ok(Request::Write(operation)) if command::returns_value(&request.words) => {
                self.push_read_and_write(&request.words, operation);
            }
            Ok(Request::Write(operation)) => self.push_write(operation, request.bytes),
            Ok(Request::Local(local)) => {
                let step = session::Step::of(&request.words);
                self.work.push(step.map_or(Work::Local(local), Work::Session));
            }
            Err(CommandError::Conditional) => {
                let rejection = |error: CommandError| Work::Answer(Reply::Error(error.to_string().into()));
                self.work.push(Conditional::parse(&request.words).map_or_else(rejection, Work::Compare));
            }
            Err(_) if members::is_admin_command(&request.words) => {
                self.work.push(members::parse(&request.words).map_or_else(Work::Answer, Work::Members));
            }
            Err(error) => self.work.push(Work::Answer(Reply::Error(error.to_string().into()))),
        }
    }

    fn count(&mut self, request: &Decoded) {
        self.commands += 1;
        self.bytes += request.bytes;
    }

    fn push_read(&mut self, query: Query, bytes: usize) {
        let keys = scanned_keys(&query);
        if let Some(Work::Submit(Group::Reads(queries))) = self.work.last_mut()
            && self.scanned_keys.saturating_add(keys) <= SCANNED_MAX
        {
            self.scanned_keys += keys;
            self.read_bytes += bytes;
            queries.push(query);
            return;
        }

        self.scanned_keys = keys;
        self.read_bytes = bytes;
        self.work.push(Work::Submit(Group::Reads(vec![query])));
    }

    fn push_write(&mut self, operation: Operation, bytes: usize) {
        self.join_reads(bytes);
        if let Some(Work::Submit(Group::Writes(operations))) = self.work.last_mut()
            && self.write_bytes + bytes <= self.batch_bytes_max
        {
            self.write_bytes += bytes;
            operations.push(operation);
            return;
        }

        self.write_bytes = bytes;
        self.work.push(Work::Submit(Group::Writes(vec![operation])));
    }

    /// Adds an operation whose reply is the value before it.
    fn push_read_and_write(&mut self, words: &[Bytes], operation: Operation) {
        let key = words.get(1).cloned().unwrap_or_default();
        let operations = vec![Operation::get(key), operation];
        let bytes: usize = operations.iter().map(Operation::bytes_bound).sum();
        self.work.push(if bytes > self.batch_bytes_max {
            Work::Answer(Reply::error(GETEX_KEY_TOO_LONG))
        } else {
            Work::SubmitForFirstReply(Group::Writes(operations))
        });
    }

    /// Moves the last reads into the group of writes before them, if the next write fits into that group,
    /// too.
    fn join_reads(&mut self, next_bytes: usize) {
        let [.., Work::Submit(Group::Writes(operations)), Work::Submit(Group::Reads(queries))] =
            &mut *self.work
        else {
            return;
        };

        let bytes = self.write_bytes + self.read_bytes;
        if bytes + next_bytes > self.batch_bytes_max {
            return;
        }

        let Some(reads) = queries.iter().map(as_operation).collect::<Option<Vec<_>>>() else { return };
        operations.extend(reads);
        self.write_bytes = bytes;
        self.work.pop();
    }
}

/// The operation that answers this query, if there is one.
fn as_operation(query: &Query) -> Option<Operation> {
    if let Query::Get { key } = query { Some(Operation::get(key.clone())) } else { None }
}

/// How many keys a query scans. A dump counts as unlimited, so that it gets a group of its own: only then
/// does the core write it in many short steps.
fn scanned_keys(query: &Query) -> usize {
    match query {
        Query::Scan(scan) => scan.count.min(SCANNED_MAX),
        Query::Keys { .. } | Query::Dump => usize::MAX,
        Query::Get { .. }
        | Query::GetAll { .. }
        | Query::Strlen { .. }
        | Query::Exists { .. }
        | Query::Type { .. }
        | Query::Ttl { .. }
        | Query::DbSize => 0,
    }
}

impl Group {
    /// The number of replies.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Reads(queries) => queries.len(),
            Self::Writes(operations) => operations.len(),
        }
    }

    /// Splits the writes that store values from the others, in order, if there are both. On a full disk, the
    /// core would reject them together.
    pub(super) fn split_by_disk_need(&self) -> Vec<Self> {
        let Self::Writes(operations) = self else { return Vec::new() };
        let has_value_write = operations.iter().any(Operation::writes_value);
        let has_other = || operations.iter().any(|operation| !operation.writes_value());
        if !has_value_write || !has_other() {
            return Vec::new();
        }

        // Each write of a value is a group of its own.
        let parts = operations.chunk_by(|one, next| !one.writes_value() && !next.writes_value());
        parts.map(|part| Self::Writes(part.to_vec())).collect()
    }
}
