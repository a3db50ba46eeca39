//! Encoded messages and records: decoding returns the original, and the size bounds hold.
//! `golden_bytes` in `laws.rs` checks that the bytes never change.
#![expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]

use std::{fmt::Debug, sync::Arc};

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen, QuickCheck};
use quorate_machine::NodeId;
use quorate_raft::{
    Body, Chunk, ClusterId, Entries, Entry, Envelope, Hello, Identity, Index, LogId, Message, Payload, Peer,
    Record, Stage, Standing, Term, WalId,
};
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
    postcard::to_vec(value).expect("encoding to memory does not fail")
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
    let cluster = ClusterId(number);
    let wal = WalId(number);
    let envelope = Envelope { cluster, from: wal, to: wal };
    let stage = Stage::Admitted;
    let hello = Hello {
        wal,
        stage,
        cluster,
        list: number,
        is_request: true,
        standing: Standing::Unknown,
        is_upgraded: false,
    };
    let own = Peer { node: NodeId(number), wal };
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
            Body::Hello(hello),
        ];
        for body in bodies {
            let message = Message { envelope, term: id.term, body };
            assert!(encode(&message).len() <= message.bytes_bound(), "{message:?}");
        }
        let records = [
            Record::Append { first: id.index, entries, committed: id.index },
            Record::Part { last: id, part: u32::MAX, bytes: Chunk::from_stored(bytes) },
            Record::Snapshot { last: id, parts: u32::MAX, base: id, keep: true },
            Record::Vote { term: id.term, vote: Some(NodeId(number)) },
            Record::Identity(Identity { own, stage, cluster, initial: vec![own; 64] }),
        ];
        for record in records {
            assert!(encode(&record).len() <= record.bytes_bound(), "{record:?}");
        }
    }
}

#[test]
fn garbage_is_an_error_or_a_value_and_never_a_panic() {
    fn holds(garbage: Vec<u8>) {
        // If garbage decodes, the result can be encoded and decoded again.
        if let Ok(message) = postcard::from_bytes::<Message>(&garbage) {
            assert_returns(&message);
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
        assert_ne!(postcard::from_bytes::<Message>(&changed).as_ref(), Ok(&message));
    }
    check(holds as fn(SomeMessage, usize, u8));
}

/// 0.2.0 omits the envelope zero.
#[test]
fn every_kind_is_also_read_without_an_envelope() {
    for (name, message) in samples::messages().filter(|(_, message)| message.envelope == Envelope::ZERO) {
        let named = encode(&(message.term, &message.body));
        assert_eq!(postcard::from_bytes(&named), Ok(message), "{name}");
    }
}

/// 0.2.0 writes these bytes between two WALs with the id zero.
#[test]
fn reserved_values_are_read_as_their_kinds() {
    let written: [(&str, &[u8]); 6] = [
        ("stepped down", b"\x09\x07\x00"),
        ("timeout now", b"\x09\x0b\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00\x00"),
        ("not appended", b"\x09\x0b\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x82\x80\x80\x80\x80\x80\x80\x80\x80\x01\x01\x01"),
        ("removed", b"\x09\x0d\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x02\x07"),
        ("missing range", b"\x09\x0d\x07\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01\xac\x02"),
        ("rejected with ranges", b"\x09\x06\x07\x03\xac\x02\x85\x80\x80\x80\x80\x80\x80\x80\x80\x01"),
    ];
    for (name, bytes) in written {
        let (_, message) = samples::messages().find(|(sample, _)| *sample == name).expect("a sample");
        assert_eq!(postcard::from_bytes(bytes), Ok(message), "{name}");
    }
}

/// Each kind of message returns with the envelope zero, and with each of its ids. No prefix of its bytes decodes.
#[track_caller]
fn assert_envelopes_return(encode: fn(&Message) -> Vec<u8>, decode: fn(&[u8]) -> Option<Message>) {
    let envelopes = [
        Envelope::ZERO,
        Envelope { cluster: ClusterId(u64::MAX), ..Envelope::ZERO },
        Envelope { from: WalId(1), ..Envelope::ZERO },
        Envelope { to: WalId(1 << 63), ..Envelope::ZERO },
        Envelope { cluster: ClusterId(1), from: WalId(2), to: WalId(3) },
    ];
    for (name, sample) in samples::messages() {
        for envelope in envelopes {
            let message = Message { envelope, ..sample.clone() };
            let bytes = encode(&message);
            assert_eq!(decode(&bytes), Some(message), "{name}");
            for end in 0..bytes.len() {
                assert_eq!(decode(&bytes[..end]), None, "{end} bytes of {name}");
            }
        }
    }
}

#[test]
fn envelopes_return_from_postcard() {
    assert_envelopes_return(encode, |bytes| postcard::from_bytes(bytes).ok());
}

#[test]
fn envelopes_return_from_json() {
    let encode = |message: &Message| serde_json::to_vec(message).expect("JSON can hold a message");
    assert_envelopes_return(encode, |bytes| serde_json::from_slice(bytes).ok());
    assert_envelopes_return(encode, |bytes| serde_json::from_value(serde_json::from_slice(bytes).ok()?).ok());
}

#[test]
fn envelopes_return_from_message_pack() {
    let decode = |bytes: &[u8]| rmp_serde::from_slice(bytes).ok();
    assert_envelopes_return(|message| rmp_serde::to_vec(message).expect("an array"), decode);
    assert_envelopes_return(|message| rmp_serde::to_vec_named(message).expect("a map"), decode);
}

/// Serde buffers the content of such an enum, and then decodes it with a deserializer of its own.
#[test]
fn envelopes_return_inside_a_tagged_enum() {
    #[derive(Serialize, serde::Deserialize)]
    #[serde(tag = "protocol")]
    enum Frame {
        Raft { message: Message },
    }

    assert_envelopes_return(
        |message| {
            serde_json::to_vec(&Frame::Raft { message: message.clone() }).expect("JSON can hold a message")
        },
        |bytes| serde_json::from_slice(bytes).ok().map(|Frame::Raft { message }| message),
    );
}

#[test]
fn an_envelope_of_another_length_is_an_error() {
    for length in [0, 23, 24, 25] {
        let envelope = vec![1_u8; length];
        let binary = encode(&(Term(1), 127_u8, &envelope, Body::Nudge));
        assert_eq!(postcard::from_bytes::<Message>(&binary).is_ok(), length == 24, "{length} bytes");

        let text = format!(r#"{{"term": 1, "body": {{"Addressed": [{envelope:?}, "Nudge"]}}}}"#);
        assert_eq!(serde_json::from_str::<Message>(&text).is_ok(), length == 24, "{length} numbers");
    }
}
