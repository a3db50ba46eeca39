//! How a transaction runs: one question to the machine, so that nothing comes between its commands.

use bytes::Bytes;

use super::pipeline::Group;
use crate::{
    command::{Local, Request},
    operation::Operation,
    query::Query,
    reply::Reply,
    transaction::{Step, Transaction, Version},
};

/// The commands do not fit into one log entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TooLong;

/// The commands of a transaction.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) question: Question,
    /// Where the reply to each command comes from.
    pub(super) sources: Vec<Source>,
}

/// What the machine is asked.
#[derive(Debug)]
pub(super) enum Question {
    Nothing,
    Group(Group),
    Transaction(Transaction),
}

/// Where a reply comes from.
#[derive(Debug)]
pub(super) enum Source {
    /// The connection.
    Local(Local),
    /// The next reply of the machine.
    Machine,
    /// The machine's next replies are this number of values, from which the query is answered.
    Values(Query, usize),
}

impl Plan {
    /// Reads alone are answered from one state. With a write among them, or if keys are watched, all commands
    /// become one log entry.
    ///
    /// Members of an earlier version can read that entry if it has only operations. So it is a
    /// [`Transaction`] only where it must be.
    pub(super) fn new(
        requests: Vec<Request>,
        watched: Vec<(Bytes, Version)>,
        batch_bytes_max: usize,
    ) -> Result<Self, TooLong> {
        let writes = requests.iter().any(|request| matches!(request, Request::Write(_)));
        let reads_more =
            |request: &Request| matches!(request, Request::Read(query) if !is_answered_by_values(query));
        let (plan, bytes) = if !watched.is_empty() || (writes && requests.iter().any(reads_more)) {
            Self::transaction(requests, watched)
        } else if writes {
            Self::writing(requests)
        } else {
            (Self::reading(requests), 0)
        };
        if bytes > batch_bytes_max { Err(TooLong) } else { Ok(plan) }
    }

    fn transaction(requests: Vec<Request>, unchanged: Vec<(Bytes, Version)>) -> (Self, usize) {
        let (mut steps, mut sources) = (Vec::new(), Vec::new());
        for request in requests {
            let step = match request {
                Request::Local(local) => {
                    sources.push(Source::Local(local));
                    continue;
                }
                Request::Write(operation) => Step::Write(operation),
                Request::Read(query) => Step::Read(query),
            };
            steps.push(step);
            sources.push(Source::Machine);
        }
        let transaction = Transaction { unchanged, steps };
        let bytes = transaction.bytes_bound();
        (Self { question: Question::Transaction(transaction), sources }, bytes)
    }

    fn reading(requests: Vec<Request>) -> Self {
        let (mut queries, mut sources) = (Vec::new(), Vec::new());
        for request in requests {
            sources.push(match request {
                Request::Local(local) => Source::Local(local),
                Request::Read(query) => {
                    queries.push(query);
                    Source::Machine
                }
                Request::Write(_) => continue, // there is none
            });
        }
        let question =
            if queries.is_empty() { Question::Nothing } else { Question::Group(Group::Reads(queries)) };
        Self { question, sources }
    }

    fn writing(requests: Vec<Request>) -> (Self, usize) {
        let (mut operations, mut sources) = (Vec::new(), Vec::new());
        for request in requests {
            sources.push(match request {
                Request::Local(local) => Source::Local(local),
                Request::Write(operation) => {
                    operations.push(operation);
                    Source::Machine
                }
                Request::Read(query) => {
                    let reads = in_log(&query);
                    let count = reads.len();
                    operations.extend(reads);
                    Source::Values(query, count)
                }
            });
        }
        let bytes = operations.iter().map(Operation::bytes_bound).sum();
        (Self { question: Question::Group(Group::Writes(operations)), sources }, bytes)
    }
}

/// Whether [`answer`] needs only the values of keys. No operation reads anything else.
const fn is_answered_by_values(query: &Query) -> bool {
    !matches!(query, Query::Ttl { .. } | Query::DbSize | Query::Keys { .. } | Query::Scan(_) | Query::Dump)
}

/// The operations that read these values.
fn in_log(query: &Query) -> Vec<Operation> {
    match query {
        Query::Get { key } | Query::Strlen { key } | Query::Type { key } => vec![Operation::get(key.clone())],
        Query::GetAll { keys } | Query::Exists { keys } => keys.iter().cloned().map(Operation::get).collect(),
        Query::Ttl { .. } | Query::DbSize | Query::Keys { .. } | Query::Scan(_) | Query::Dump => Vec::new(),
    }
}

/// The reply to a query, given the values of its keys.
pub(super) fn answer(query: &Query, values: Vec<Reply>) -> Reply {
    let lengths = values
        .iter()
        .filter_map(|value| if let Reply::Bulk(value) = value { Some(value.len()) } else { None });
    match query {
        Query::GetAll { .. } => Reply::Array(values),
        Query::Exists { .. } => Reply::count(lengths.count()),
        Query::Strlen { .. } => Reply::count(lengths.sum::<usize>()),
        Query::Type { .. } => Reply::Simple(if lengths.count() > 0 { "string" } else { "none" }.into()),
        Query::Get { .. }
        | Query::Ttl { .. }
        | Query::DbSize
        | Query::Keys { .. }
        | Query::Scan(_)
        | Query::Dump => values.into_iter().next().unwrap_or(Reply::Nil),
    }
}
