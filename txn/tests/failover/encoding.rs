//! Entries and snapshots in postcard. The fields of an entry are private, so the tests decode it into types of their own.

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_txn::saga::{
    Record, RecordError,
    replicated::{Entry, Log},
};
use serde::Deserialize;

#[derive(Clone, Debug, Deserialize)]
pub(crate) enum Content {
    Request { token: u64 },
    Claim { owner: NodeId, epoch: u64, changes: Option<u64> },
    Append { position: Position, changes: Vec<Change> },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Position {
    pub(crate) epoch: u64,
    pub(crate) owner: Option<NodeId>,
    pub(crate) changes: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[expect(dead_code, reason = "a field must be decoded to reach the next")]
pub(crate) enum Change {
    Record(Record),
    Answer { answer: Answer, records: Vec<Record> },
    Retried { number: u64, step: u32, attempts: u32, error: String, is_stuck: bool },
    Heartbeat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Answer {
    Accepted,
    UnknownPlan,
    Busy,
    TooLarge { bytes: u64, max: u64 },
    NotRunning,
    NotStuck,
    InvalidPlan,
    UnknownSaga,
    TooLate,
    InvalidResult,
    OtherCall,
    IdInUse,
    InvalidId,
    TooManyOutcomes,
    OtherPlan,
}

/// Only the records and the position are decoded.
#[derive(Clone, Debug, Deserialize)]
pub(crate) enum Part {
    Record(Record),
    Node,
    Retried,
    Request,
    Answer,
    Counts { position: Position },
}

pub(crate) fn encode(entry: &Entry) -> Bytes {
    postcard::to_vec(entry).expect("an entry can be encoded").into()
}

pub(crate) fn decode(data: &[u8]) -> Entry {
    postcard::from_bytes(data).expect("an entry")
}

pub(crate) fn content(data: &[u8]) -> Content {
    postcard::from_bytes(data).expect("an entry")
}

pub(crate) fn snapshot(log: &Log) -> Vec<Vec<u8>> {
    let mut parts = Vec::new();
    log.snapshot(&mut |part| parts.push(postcard::to_vec(part).expect("a part can be encoded")));
    parts
}

pub(crate) fn restore(mut bytes: &[u8]) -> Log {
    let read = || {
        let (part, rest) = postcard::take_from_bytes(bytes).expect("a part");
        bytes = rest;
        Ok::<_, RecordError>(part)
    };
    let log = Log::restore(read).expect("the records fit together");
    assert!(bytes.is_empty(), "the snapshot has a part after its last");
    log
}
