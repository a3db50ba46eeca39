//! Messages and records encoded with postcard: decoding returns the original, and the size bounds hold.
//! `golden_bytes` in `laws.rs` checks that the bytes never change.
#![expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]

use std::{fmt::Debug, sync::Arc};

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen, QuickCheck};
use quorate_machine::NodeId;
use quorate_raft::{Body, Chunk, Entries, Entry, Index, LogId, Message, Payload, Record, Term};
use quorate_subjects::raft::{
    draw::{self, Scene},
    samples,
};
use serde::{Serialize, de::DeserializeOwned};

#[derive(Clone, Debug)]
struct SomeMessage(Message);

#[derive(Clone, Debug)]
struct SomeRecord(Record);

impl Arbitrary for SomeMessage {
    fn arbitrary(g: &mut Gen) -> Self {
        let scene = Scene::anywhere(g);
        Self(draw::message(g, scene))
    }
}

impl Arbitrary for SomeRecord {
    fn arbitrary(g: &mut Gen) -> Self {
        let scene = Scene::anywhere(g);
        Self(draw::record(g, scene))
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("encoding to memory does not fail")
}

#[track_caller]
fn assert_returns<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T) {
    assert_eq!(postcard::from_bytes::<T>(&encode(value)).as_ref(), Ok(value));
}

fn check(property: impl quickcheck::Testable) {
    QuickCheck::new().rng(Gen::from_size_and_seed(100, 11)).tests(20_000).quickcheck(property);
}

#[test]
fn every_message_round_trips_within_its_size_bound() {
    fn holds(SomeMessage(message): SomeMessage) {
        assert_returns(&message);
        assert!(encode(&message).len() <= message.bytes_bound());
    }
    check(holds as fn(SomeMessage));
}

#[test]
fn every_record_round_trips_within_its_size_bound() {
    fn holds(SomeRecord(record): SomeRecord) {
        assert_returns(&record);
        assert!(encode(&record).len() <= record.bytes_bound());
    }
    check(holds as fn(SomeRecord));
}

/// The highest number in every field.
#[test]
fn the_bounds_hold_at_the_extremes() {
    let number = u64::MAX;
    let id = LogId { term: Term(u64::MAX), index: Index(u64::MAX) };
    let entry = |length| Entry { term: id.term, payload: Payload::Data(vec![0xff; length].into()) };
    for length in [0, 1, 127, 128, 16_383, 16_384, 2_097_151, 2_097_152] {
        let bytes = Bytes::from(vec![0xff; length]);
        let entries: Entries = [entry(length), entry(0), entry(length)].into_iter().collect();
        let payloads: Arc<[Bytes]> = vec![bytes.clone(); 3].into();
        let bodies = [
            Body::Append { prev: id, entries: entries.clone(), committed: id.index, round: number },
            Body::Snapshot { last: id, part: u32::MAX, parts: u32::MAX, bytes: bytes.clone(), round: number },
            Body::Forward { incarnation: number, sequence: number, payloads },
            Body::Rejected { prev: id.index, hint: id, round: number },
            Body::Forwarded { incarnation: number, sequence: number, first: Some(id.index) },
        ];
        for body in bodies {
            let message = Message { term: id.term, body };
            assert!(encode(&message).len() <= message.bytes_bound(), "{message:?}");
        }
        let records = [
            Record::Append { first: id.index, entries, committed: id.index },
            Record::Part { last: id, part: u32::MAX, bytes: Chunk::from_stored(bytes) },
            Record::Snapshot { last: id, parts: u32::MAX, base: id, keep: true },
            Record::Vote { term: id.term, vote: Some(NodeId(number)) },
        ];
        for record in records {
            assert!(encode(&record).len() <= record.bytes_bound(), "{record:?}");
        }
    }
}

#[test]
fn garbage_is_an_error_or_a_value_and_never_a_panic() {
    fn holds(garbage: Vec<u8>) {
        // If garbage decodes, the result can be encoded and decoded again. A named kind may have a reserved value in a
        // field, which its first encoding changes.
        if let Ok(message) = postcard::from_bytes::<Message>(&garbage) {
            assert_returns(&postcard::from_bytes::<Message>(&encode(&message)).expect("a valid encoding"));
        }
        if let Ok(record) = postcard::from_bytes::<Record>(&garbage) {
            assert_returns(&record);
        }
    }
    check(holds as fn(Vec<u8>));
}

/// A truncated message is an error. A message with one changed byte is an error or another message.
#[test]
fn corrupt_bytes_never_decode_to_the_original() {
    fn holds(SomeMessage(message): SomeMessage, at: usize, change: u8) {
        let whole = encode(&message);
        let at = at % whole.len();
        let mut changed = whole.clone();
        changed[at] ^= change | 1;
        assert!(postcard::from_bytes::<Message>(&whole[..at]).is_err());

        // These are encoded with a field that means nothing.
        if !matches!(message.body, Body::TimeoutNow | Body::QuerySupport | Body::ReportSupport { .. }) {
            assert_ne!(postcard::from_bytes::<Message>(&changed).as_ref(), Ok(&message));
        }
    }
    check(holds as fn(SomeMessage, usize, u8));
}

/// The next release may write each kind under its own name, as a `Body` outside a message is written.
#[test]
fn every_kind_is_also_read_in_its_named_form() {
    for (name, message) in samples::messages() {
        let named = encode(&(message.term, &message.body));
        assert_eq!(postcard::from_bytes(&named), Ok(message), "{name}");
    }
}

/// A peer of 0.1.13 cannot decode a later one.
#[test]
fn no_kind_after_the_nudge_is_written() {
    let nudge = encode(&Body::Nudge)[0];
    for (name, message) in samples::messages() {
        let kind = encode(&message)[encode(&message.term).len()];
        assert!(kind <= nudge, "{name}");
    }
}
