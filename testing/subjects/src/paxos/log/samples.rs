//! One message and one record of each kind, in the order of their declarations.

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_paxos::{
    log::{Body, Entries, Entry, Epoch, Index, LogId, Message, Payload, Record, Vote},
    synod::Ballot,
};
use quorate_quorum::Voters;

const BALLOT: Ballot = Ballot { round: 3, node: NodeId(2) };
const LAST: LogId = LogId { ballot: BALLOT, index: Index(300) };
const INDEX: Index = Index(7);
const VOTE: Vote = Vote { epoch: INDEX, ballot: BALLOT };

pub fn messages() -> impl Iterator<Item = (&'static str, Message)> {
    let bodies = [
        ("ask", Body::PreVote),
        ("answered", Body::PreVoted { free: true }),
        ("prepare", Body::Prepare),
        ("promised", Body::Promised { vote: VOTE, last: INDEX }),
        ("accept", Body::Accept { prev: LAST, entries: entries(), found: INDEX }),
        ("accepted", Body::Accepted { upto: INDEX }),
        ("commit", Body::Commit),
        ("fetch", Body::Fetch { after: INDEX, held: Some((LAST, 3)) }),
        ("fetched", Body::Fetched { prev: LAST, entries: entries() }),
        (
            "part",
            Body::Part { last: LAST, epoch: epoch(), part: 1, parts: 2, bytes: Bytes::from_static(b"xy") },
        ),
        ("forward", Body::Forward { incarnation: 1, sequence: 2, entries: entries() }),
        ("forwarded", Body::Forwarded { incarnation: 1, sequence: 2, first: Some(INDEX) }),
        ("ask read", Body::AskRead { incarnation: 1, sequence: 2 }),
        ("answered read", Body::AnsweredRead { incarnation: 1, sequence: 2, upto: INDEX }),
        ("nudge", Body::Nudge),
        ("probe", Body::Probe { target: INDEX }),
        ("fetch with ranges", Body::FetchWithRanges { after: INDEX }),
        ("missing range", Body::MissingRange { after: INDEX, upto: LAST.index }),
    ];
    let message = |body| Message { epoch: INDEX, ballot: BALLOT, committed: INDEX, body };
    bodies.into_iter().map(move |(name, body)| (name, message(body)))
}

pub fn records() -> impl Iterator<Item = (&'static str, Record)> {
    let records = [
        ("incarnation", Record::Incarnation(2)),
        ("promise", Record::Promise(BALLOT)),
        ("append", Record::Append { first: INDEX, entries: entries(), committed: INDEX }),
        ("vote", Record::Vote { vote: VOTE, last: INDEX }),
        ("part", Record::Part { part: 1, bytes: Bytes::from_static(b"xy") }),
        ("snapshot", Record::Snapshot { last: LAST, epoch: epoch(), parts: 2, base: LAST, keep: true }),
    ];
    records.into_iter()
}

fn epoch() -> Epoch {
    Epoch { since: INDEX, voters: Arc::new(voters()) }
}

fn voters() -> Voters {
    Voters::majority([1, 2, 3].map(NodeId)).expect("distinct ids")
}

fn entries() -> Entries {
    let data = Entry { ballot: BALLOT, payload: Payload::Data(Bytes::from_static(b"ab")) };
    let change = Entry { ballot: BALLOT, payload: Payload::Voters(Arc::new(voters())) };
    Entries::from_iter([data, change])
}
