//! What 0.1.13 can decode, and the messages that it sends as reserved values. `golden/log.hex` has their bytes.

use quorate_machine::{EffectOf, NodeId};
use quorate_paxos::{
    identity::{Peer, WalId},
    log::{Body, Index, Log, LogId, Members, Message, Voters},
};
use quorate_subjects::paxos::log::samples;

/// Each named kind, with the form that 0.1.13 has for it.
const FORMS: [(Body, Body); 3] = [
    (Body::Probe { target: Index(7) }, Body::Fetch { after: Index(7), held: Some((LogId::ZERO, 0)) }),
    (
        Body::FetchWithRanges { after: Index(7) },
        Body::Fetch { after: Index(7), held: Some((LogId::ZERO, 1)) },
    ),
    (
        Body::MissingRange { after: Index(3), upto: Index(7) },
        Body::AnsweredRead { incarnation: 3, sequence: u64::MAX - 1, upto: Index(7) },
    ),
];

/// The bytes of a message whose body is encoded as it is.
fn encode_as_it_is(message: &Message, body: &Body) -> Vec<u8> {
    postcard::to_vec(&(message.epoch, message.ballot, message.committed, body)).expect("a message")
}

#[test]
fn a_named_kind_is_written_in_the_old_form_and_read_in_both() {
    let (_, sample) = samples::messages().next().expect("a sample");
    for (named, old) in FORMS {
        let message = Message { body: named.clone(), ..sample.clone() };
        assert_eq!(postcard::to_vec(&message), Ok(encode_as_it_is(&message, &old)));

        for form in [old, named] {
            let bytes = encode_as_it_is(&message, &form);
            assert_eq!(postcard::from_bytes::<Message>(&bytes).as_ref(), Ok(&message), "{form:?}");
        }
    }
}

#[test]
fn pre_votes_keep_their_names_in_a_self_describing_format() {
    let encode = |body| serde_json::to_string(&body).expect("a body");
    assert_eq!(encode(Body::PreVote), r#""Ask""#);
    assert_eq!(encode(Body::PreVoted { free: true }), r#"{"Answered":{"free":true}}"#);
}

/// 0.1.13 decodes the voters of an entry or an epoch as plain `Voters`.
#[test]
fn voters_with_wal_ids_are_undecodable_for_the_last_release() {
    let members = |wal| {
        Members::new([1, 2].map(|node| Peer { node: NodeId(node), wal: WalId(wal * node) })).expect("two")
    };
    for (members, is_decodable) in [(members(0), true), (members(7), false)] {
        let bytes = postcard::to_vec(&members).expect("members");
        let text = serde_json::to_string(&members).expect("members");
        assert_eq!(postcard::from_bytes::<Members>(&bytes).as_ref(), Ok(&members));
        assert_eq!(serde_json::from_str::<Members>(&text).ok().as_ref(), Some(&members));

        let old = is_decodable.then(|| members.voters().clone());
        assert_eq!(postcard::from_bytes::<Voters>(&bytes).ok(), old);
        assert_eq!(serde_json::from_str::<Voters>(&text).ok(), old);
    }
}

#[test]
fn every_message_survives_a_self_describing_format() {
    for (name, message) in samples::messages() {
        let text = serde_json::to_string(&message).expect("a message");
        assert_eq!(serde_json::from_str::<Message>(&text).ok(), Some(message), "{name}");
    }
}

/// Larger values are moved by a call of `memcpy`, which is slower.
#[test]
fn an_effect_takes_at_most_128_bytes() {
    assert!(size_of::<EffectOf<Log>>() <= 128, "{} bytes", size_of::<EffectOf<Log>>());
}
