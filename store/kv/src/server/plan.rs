//! Plans how a transaction runs. It is a single submission to the core, so that nothing comes between its
//! commands.

use super::pipeline::Group;
use crate::{
    command::{Local, Request},
    operation::Operation,
    query::Query,
    reply::Reply,
    transaction::{Step, Transaction},
};

/// The commands do not fit into one log entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TooLong;

/// The commands of a transaction.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) submission: Submission,
    /// Where the reply to each command comes from.
    pub(super) sources: Vec<Source>,
}

/// What is submitted to the core.
#[derive(Debug)]
pub(super) enum Submission {
    Nothing,
    Group(Group),
    Transaction(Transaction),
}

/// Where a reply comes from.
#[derive(Debug)]
pub(super) enum Source {
    /// The connection replies itself.
    Local(Local),
    /// The next reply of the core.
    Core,
    /// The core's next replies are this number of values, from which the query is answered.
    Values(Query, usize),
}

impl Plan {
    /// Reads alone are answered from one state. With a write among them, or if keys are watched, all commands
    /// become one log entry.
    ///
    /// Plain operations share their entry with those of other clients. A [`Transaction`] needs its own, and the
    /// first one adds a version to every key of a snapshot. So reads become operations where they can.
    pub(super) fn new(
        requests: Vec<Request>,
        watched: Transaction,
        batch_bytes_max: usize,
    ) -> Result<Self, TooLong> {
        let has_writes = requests.iter().any(|request| matches!(request, Request::Write(_)));
        let reads_more_than_values =
            |request: &Request| matches!(request, Request::Read(query) if !is_answered_by_values(query));
        let needs_transaction =
            !watched.unchanged.is_empty() || (has_writes && requests.iter().any(reads_more_than_values));

        // Each plan comes with the size of its log entry.
        let (plan, bytes) = if needs_transaction {
            Self::transaction(requests, watched)
        } else if has_writes {
            Self::with_writes(requests)
        } else {
            (Self::read_only(requests), 0)
        };
        if bytes > batch_bytes_max { Err(TooLong) } else { Ok(plan) }
    }

    fn transaction(requests: Vec<Request>, watched: Transaction) -> (Self, usize) {
        let mut steps = Vec::new();
        let mut sources = Vec::new();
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
            sources.push(Source::Core);
        }

        let transaction = Transaction { steps, ..watched };
        let bytes = transaction.bytes_bound();
        (Self { submission: Submission::Transaction(transaction), sources }, bytes)
    }

    fn read_only(requests: Vec<Request>) -> Self {
        let mut queries = Vec::new();
        let mut sources = Vec::new();
        for request in requests {
            match request {
                Request::Local(local) => sources.push(Source::Local(local)),
                Request::Read(query) => {
                    queries.push(query);
                    sources.push(Source::Core);
                }
                Request::Write(_) => {} // the caller has checked that there is none
            }
        }

        let submission =
            if queries.is_empty() { Submission::Nothing } else { Submission::Group(Group::Reads(queries)) };
        Self { submission, sources }
    }

    fn with_writes(requests: Vec<Request>) -> (Self, usize) {
        let mut operations = Vec::new();
        let mut sources = Vec::new();
        for request in requests {
            match request {
                Request::Local(local) => sources.push(Source::Local(local)),
                Request::Write(operation) => {
                    operations.push(operation);
                    sources.push(Source::Core);
                }
                Request::Read(query) => {
                    let reads = as_operations(&query);
                    sources.push(Source::Values(query, reads.len()));
                    operations.extend(reads);
                }
            }
        }

        let bytes = operations.iter().map(Operation::bytes_bound).sum();
        (Self { submission: Submission::Group(Group::Writes(operations)), sources }, bytes)
    }
}

/// Whether [`answer`] needs only the values of keys. No operation reads anything else.
const fn is_answered_by_values(query: &Query) -> bool {
    !matches!(query, Query::Ttl { .. } | Query::DbSize | Query::Keys { .. } | Query::Scan(_) | Query::Dump)
}

/// The operations that read these values.
fn as_operations(query: &Query) -> Vec<Operation> {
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
