//! The encoding of messages, and the form in which a peer of 0.2.0 sends them.

use quorate_machine::EffectOf;
use quorate_paxos::{
    log::{Body, Log, Message},
    registers,
};
use quorate_subjects::paxos::log::samples;
use serde::{Serialize, de::DeserializeOwned};

/// Each message of the golden file `old` is read as the one that has its name in `current`.
fn assert_same_messages<M: Serialize + DeserializeOwned>(old: &str, current: &str) {
    for line in old.lines().filter(|line| !line.starts_with('#')) {
        let (name, digits) = line.split_once(": ").expect("a name and its bytes");
        let message: M = postcard::from_bytes(&hex::decode(digits).expect(name)).expect(name);

        let rewritten = format!("{name}: {}", hex::encode(postcard::to_vec(&message).expect(name)));
        assert!(current.lines().any(|line| line == rewritten), "{rewritten}");
    }
}

#[test]
fn messages_without_an_envelope_are_read_with_their_reserved_values() {
    assert_same_messages::<Message>(
        include_str!("golden/log_without_envelope.hex"),
        include_str!("golden/log.hex"),
    );
    assert_same_messages::<registers::Message>(
        include_str!("golden/registers_without_envelope.hex"),
        include_str!("golden/registers.hex"),
    );
}

#[test]
fn pre_votes_keep_their_names_in_a_self_describing_format() {
    let encode = |body| serde_json::to_string(&body).expect("a body");
    assert_eq!(encode(Body::PreVote), r#""Ask""#);
    assert_eq!(encode(Body::PreVoted { free: true }), r#"{"Answered":{"free":true}}"#);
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
