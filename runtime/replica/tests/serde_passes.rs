//! How often a program's serde code runs. It can be slow, for example if it converts to JSON or compresses.

use std::cell::Cell;

use quorate_replica::{
    Encoding, Request, Response, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine,
    write_state,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::lab::{ByPosition, Lab, Sum, config};

thread_local! {
    static ENCODINGS: Cell<usize> = const { Cell::new(0) };
    static DECODINGS: Cell<usize> = const { Cell::new(0) };
}

/// It is an enum, because plain data needs fewer checks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Counted {
    Text(#[serde(serialize_with = "encode", deserialize_with = "decode")] String),
}

fn encode<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    ENCODINGS.set(ENCODINGS.get() + 1);
    to.serialize_str(text)
}

fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    DECODINGS.set(DECODINGS.get() + 1);
    String::deserialize(from)
}

#[derive(Clone, Debug, PartialEq)]
struct Echo;

impl StateMachine for Echo {
    type Command = Counted;
    type Reply = Counted;
    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, command: Counted) -> Counted {
        command
    }

    fn snapshot(&mut self, _: &mut SnapshotWriter) {}

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        Ok(())
    }
}

#[test]
fn a_command_of_any_length_is_serialized_three_times() {
    fn check<const IS_BY_POSITION: bool>() {
        let state = Sum::new(|_: Counted, count| count + 1);
        let mut node = Lab::start(config(), ByPosition::<_, IS_BY_POSITION> { state });
        // Until a node knows its cluster's encoding, it needs both.
        node.write(Counted::Text(String::new()));

        for length in [1, 1_000, 100_000] {
            ENCODINGS.set(0);
            node.write(Counted::Text("x".repeat(length)));
            assert_eq!(ENCODINGS.get(), 3, "with {length} bytes");
        }
    }

    check::<false>();
    check::<true>();
}

#[test]
fn a_snapshot_checks_only_the_replies_of_sessions_that_were_used_since_the_last() {
    let write = |session, number| Request::Once { session, number, command: Counted::Text("paid".into()) };
    let mut state = Sessions::new(Echo);
    let mut sessions = Vec::new();
    for _ in 0..100 {
        let Response::Opened(session) = state.apply(Request::Open { sessions_max: 100 }) else { panic!() };
        state.apply(write(session, 1));
        sessions.push(session);
    }

    let unchecked = state.clone();
    write_state(&mut state, 1 << 18).unwrap();
    assert_eq!(state, unchecked, "nodes take their snapshots at different times");

    for used in [0, 3, 0] {
        for session in &sessions[..used] {
            state.apply(write(*session, 2));
        }

        ENCODINGS.set(0);
        DECODINGS.set(0);
        write_state(&mut state, 1 << 18).unwrap();
        // The table is read back as a whole too.
        assert_eq!(ENCODINGS.get(), 3 * (100 + used));
        assert_eq!(DECODINGS.get(), 100 + used);
    }
}
