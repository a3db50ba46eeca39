//! One message and one record of each kind, in the order of their declarations.

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_paxos::{
    identity::{Envelope, Peer, WalId},
    log::{Body, Chunk, Entries, Entry, Epoch, Index, LogId, Members, Message, Payload, Record, Vote},
    synod::Ballot,
};
use quorate_quorum::Voters;

use crate::paxos::envelopes::{SAMPLE_ENVELOPE, SAMPLE_HELLO, sample_identity};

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
        ("part", chunk(epoch())),
        ("forward", Body::Forward { incarnation: 1, sequence: 2, entries: entries() }),
        ("forwarded", Body::Forwarded { incarnation: 1, sequence: 2, first: Some(INDEX) }),
        ("ask read", Body::AskRead { incarnation: 1, sequence: 2 }),
        ("answered read", Body::AnsweredRead { incarnation: 1, sequence: 2, upto: INDEX }),
        ("nudge", Body::Nudge),
        ("probe", Body::Probe { target: INDEX }),
        ("fetch with ranges", Body::FetchWithRanges { after: INDEX }),
        ("missing range", Body::MissingRange { after: INDEX, upto: LAST.index }),
        ("hello", Body::Hello(SAMPLE_HELLO)),
        ("part with WAL ids", chunk(named_epoch())),
    ];
    let message = |envelope, body| Message { envelope, epoch: INDEX, ballot: BALLOT, committed: INDEX, body };
    let plain = bodies.map(|(name, body)| (name, message(Envelope::ZERO, body)));

    let addressed = [("addressed nudge", Body::Nudge), ("addressed probe", Body::Probe { target: INDEX })];
    plain.into_iter().chain(addressed.map(|(name, body)| (name, message(SAMPLE_ENVELOPE, body))))
}

pub fn records() -> impl Iterator<Item = (&'static str, Record)> {
    let change = Entry { ballot: BALLOT, payload: Payload::Voters(named_epoch().voters) };
    let records = [
        ("incarnation", Record::Incarnation(2)),
        ("promise", Record::Promise(BALLOT)),
        ("append", Record::Append { first: INDEX, entries: entries(), committed: INDEX }),
        ("vote", Record::Vote { vote: VOTE, last: INDEX }),
        ("part", Record::Part { part: 1, bytes: Bytes::from_static(b"xy") }),
        ("snapshot", Record::Snapshot { last: LAST, epoch: epoch(), parts: 2, base: LAST, keep: true }),
        ("identity", Record::Identity(sample_identity())),
        (
            "append with WAL ids",
            Record::Append { first: INDEX, entries: vec![change].into(), committed: INDEX },
        ),
        (
            "snapshot with WAL ids",
            Record::Snapshot { last: LAST, epoch: named_epoch(), parts: 2, base: LAST, keep: true },
        ),
    ];
    records.into_iter()
}

fn chunk(epoch: Epoch) -> Body {
    Body::Part(Box::new(Chunk { last: LAST, epoch, part: 1, parts: 2, bytes: Bytes::from_static(b"xy") }))
}

fn named_epoch() -> Epoch {
    let peers = [(1, 0), (2, 300)].map(|(node, wal)| Peer { node: NodeId(node), wal: WalId(wal) });
    Epoch { since: INDEX, voters: Arc::new(Members::new(peers).expect("distinct ids")) }
}

fn epoch() -> Epoch {
    Epoch { since: INDEX, voters: Arc::new(voters()) }
}

fn voters() -> Members {
    Members::without_wal_ids(Voters::majority([1, 2, 3].map(NodeId)).expect("distinct ids"))
}

fn entries() -> Entries {
    let data = Entry { ballot: BALLOT, payload: Payload::Data(Bytes::from_static(b"ab")) };
    let change = Entry { ballot: BALLOT, payload: Payload::Voters(Arc::new(voters())) };
    Entries::from_iter([data, change])
}
