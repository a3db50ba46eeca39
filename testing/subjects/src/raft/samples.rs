//! One message and one record of each kind, in the order of their declarations.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_raft::{
    Batches, Body, Chunk, ClusterId, Entries, Entry, Envelope, Hello, Identity, Index, LogId, Message,
    Payload, Peer, Record, Stage, Standing, Term, WalId,
};

const LAST: LogId = LogId { term: Term(3), index: Index(300) };
const INDEX: Index = Index(7);
const CLUSTER: ClusterId = ClusterId(0x0102_0304_0506_0708);
const OWN: Peer = Peer { node: NodeId(3), wal: WalId(0x1112_1314_1516_1718) };
const HELLO: Hello = Hello {
    wal: OWN.wal,
    stage: Stage::Pledged,
    cluster: CLUSTER,
    list: 5,
    is_request: true,
    standing: Standing::OtherWal,
    is_upgraded: false,
};

pub fn messages() -> impl Iterator<Item = (&'static str, Message)> {
    let bodies = [
        ("pre-vote", Body::PreVote { last: LAST }),
        ("pre-voted", Body::PreVoted { campaign: Term(4), granted: true }),
        ("vote", Body::Vote { last: LAST }),
        ("voted", Body::Voted { granted: false }),
        ("append", Body::Append { prev: LAST, entries: entries(), committed: INDEX, round: 5 }),
        ("appended", Body::Appended { matched: INDEX, round: 5 }),
        ("rejected", Body::Rejected { prev: INDEX, hint: LAST, round: 5 }),
        ("commit", Body::Commit { committed: INDEX }),
        (
            "snapshot",
            Body::Snapshot { last: LAST, part: 1, parts: 2, bytes: Bytes::from_static(b"xy"), round: 5 },
        ),
        ("received", Body::Received { last: LAST, parts: 1, round: 5 }),
        (
            "forward",
            Body::Forward { incarnation: 1, sequence: 2, payloads: vec![Bytes::from_static(b"x")].into() },
        ),
        ("forwarded", Body::Forwarded { incarnation: 1, sequence: 2, first: Some(INDEX) }),
        ("ask read", Body::AskRead { incarnation: 1, sequence: 2 }),
        ("answered read", Body::AnsweredRead { incarnation: 1, sequence: 2, index: INDEX }),
        ("nudge", Body::Nudge),
        ("stepped down", Body::SteppedDown),
        ("timeout now", Body::TimeoutNow),
        ("not appended", Body::NotAppended { incarnation: 1, batches: Batches::After(2) }),
        ("removed", Body::Removed { at: INDEX }),
        ("missing range", Body::MissingRange { after: INDEX, upto: LAST.index }),
        ("rejected with ranges", Body::RejectedWithRanges { prev: INDEX, hint: LAST, round: 5 }),
        ("hello", Body::Hello(HELLO)),
        ("promised", Body::Promised { round: 5, duration: Duration::from_millis(300) }),
    ];
    let plain = bodies
        .into_iter()
        .map(|(name, body)| (name, Message { envelope: Envelope::ZERO, term: Term(9), body }));

    let envelope = Envelope { cluster: CLUSTER, from: OWN.wal, to: WalId(2) };
    let addressed = [("addressed nudge", Body::Nudge), ("addressed removed", Body::Removed { at: INDEX })];
    plain.chain(addressed.map(|(name, body)| (name, Message { envelope, term: Term(9), body })))
}

pub fn records() -> impl Iterator<Item = (&'static str, Record)> {
    let records = [
        ("incarnation", Record::Incarnation(2)),
        ("vote", Record::Vote { term: Term(9), vote: Some(NodeId(3)) }),
        ("append", Record::Append { first: INDEX, entries: entries(), committed: INDEX }),
        ("part", Record::Part { last: LAST, part: 1, bytes: Chunk::from_stored(Bytes::from_static(b"xy")) }),
        ("snapshot", Record::Snapshot { last: LAST, parts: 2, base: LAST, keep: true }),
        (
            "identity",
            Record::Identity(Identity {
                own: OWN,
                stage: Stage::Admitted,
                cluster: CLUSTER,
                initial: vec![OWN],
            }),
        ),
        ("promise", Record::Promise(Duration::from_millis(300))),
    ];
    records.into_iter()
}

fn entries() -> Entries {
    let noop = Entry { term: Term(3), payload: Payload::Noop };
    let data = Entry { term: Term(3), payload: Payload::Data(Bytes::from_static(b"ab")) };
    Entries::from_iter([noop, data])
}
