//! The limits of the configuration, each at its value and one beyond.

use std::sync::Arc;

use quorate_machine::NodeId;
use quorate_vclock::{
    DotRange, VClock,
    broadcast::{Command, Config, Content, Entry, Members, Message, Origin, Snapshot, Want},
};

use super::rules::{Rig, TWO, dot, origin, single};

const STORE_ENTRIES: usize = 16;
const PAYLOAD_BYTES: usize = 8;
const STATE_BYTES: usize = 5;
/// `origins_max`, and `members_max` concurrent first broadcasts.
const CLOCK_LEN: usize = 2 + 2;

fn payload(bytes: usize) -> Content {
    Content::Payload(vec![0; bytes].into())
}

/// The first message of node 2, with this many origins among its causes.
fn entry(causes: usize, bytes: usize) -> Vec<Arc<Entry>> {
    vec![Arc::new(Entry { dot: dot(TWO, 1), after: clock(causes), payload: payload(bytes) })]
}

/// The first messages of node 2.
fn entries(count: usize) -> Vec<Arc<Entry>> {
    let entry = |counter| Entry { dot: dot(TWO, counter), after: clock(0), payload: payload(PAYLOAD_BYTES) };
    (1..).take(count).map(entry).map(Arc::new).collect()
}

/// The size of this many entries, as a node counts it.
fn size_of_entries(count: usize) -> usize {
    let mut rig = Rig::new(|_| ());
    rig.receive(Message::Data { entries: entries(count) });
    rig.node.status().store_bytes
}

fn small(config: &mut Config) {
    config.payload_bytes_max = PAYLOAD_BYTES;
    config.snapshot_bytes_max = STATE_BYTES;
    config.origins_max = 2;
    config.members_max = 2;
    config.store_bytes_max = size_of_entries(STORE_ENTRIES);
}

fn clock(origins: usize) -> VClock<Origin> {
    (10..).take(origins).map(|node| (origin(NodeId(node)), 1)).collect()
}

/// Requests the first messages of node 2, each in a range of its own.
fn request(ranges: usize, cut: VClock<Origin>) -> Message {
    let ranges = (1..).take(ranges).filter_map(|nth| DotRange::new(origin(TWO), nth, nth)).collect();
    Message::Digest { birth: 1, delivered: VClock::new(), answer: false, want: Some(Want { ranges, cut }) }
}

/// The most ranges that a node puts into one request.
fn ranges_max() -> usize {
    const GAPS: u64 = 500;
    let mut rig = Rig::new(|_| ());
    for gap in 1..=GAPS {
        rig.receive(single(dot(TWO, 2 * gap), payload(0)));
    }
    rig.receive_digest(&[(origin(TWO), 2 * GAPS)]);
    rig.run(2);
    rig.requests[0].1.ranges.len()
}

fn snapshot(cut: VClock<Origin>, state_bytes: usize, entries: Vec<Arc<Entry>>) -> Message {
    let snapshot = Snapshot { cut, members: Members::default(), state: vec![0; state_bytes].into() };
    Message::Snapshot { snapshot: snapshot.into(), entries }
}

/// The number of entries in each `Data` message that the node has sent.
fn batches(rig: &Rig) -> Vec<usize> {
    let len = |message: &Message| match message {
        Message::Data { entries } => Some(entries.len()),
        Message::Digest { .. } | Message::Snapshot { .. } => None,
    };
    rig.sent.iter().filter_map(len).collect()
}

#[test]
fn a_message_of_a_peer_is_invalid_exactly_if_it_exceeds_a_limit() {
    type Make = fn(usize) -> Message;
    let digest = |len| Message::Digest { birth: 1, delivered: clock(len), answer: false, want: None };
    let limits: [(&str, usize, Make); 9] = [
        ("payload", PAYLOAD_BYTES, |len| Message::Data { entries: entry(0, len) }),
        ("causes", CLOCK_LEN, |len| Message::Data { entries: entry(len, 0) }),
        ("digest", CLOCK_LEN, digest),
        ("ranges of a request", ranges_max(), |len| request(len, clock(0))),
        ("cut of a request", CLOCK_LEN, |len| request(1, clock(len))),
        ("cut of a snapshot", CLOCK_LEN, |len| snapshot(clock(len), 0, vec![])),
        ("state", STATE_BYTES, |len| snapshot(clock(1), len, vec![])),
        ("attached payload", PAYLOAD_BYTES, |len| snapshot(clock(1), 0, entry(0, len))),
        ("attached messages", STORE_ENTRIES, |len| snapshot(clock(1), 0, entries(len))),
    ];

    for (name, limit, message) in limits {
        let invalid = [limit, limit + 1].map(|len| {
            let mut rig = Rig::new(small);
            rig.receive(message(len));
            rig.node.counters().invalid
        });
        assert_eq!(invalid, [0, 1], "{name}");
    }
}

#[test]
fn a_full_store_accepts_only_deliverable_messages_whose_origins_fit_into_a_clock() {
    let mut rig = Rig::new(small);
    rig.receive(Message::Data { entries: entries(STORE_ENTRIES + 1) });
    assert_eq!(rig.node.delivered().total(), STORE_ENTRIES as u128);
    assert_eq!(rig.node.counters().full, 1);

    for (name, dot, causes, is_accepted) in [
        ("a message that waits for another origin", dot(NodeId(3), 1), clock(1), false),
        ("the second origin", dot(NodeId(3), 1), clock(0), true),
        ("the third origin", dot(NodeId(4), 1), clock(0), true),
        ("the last origin that fits", dot(NodeId(5), 1), clock(0), true),
        ("one origin too many", dot(NodeId(6), 1), clock(0), false),
        ("the second message of an origin", dot(NodeId(3), 2), clock(0), true),
        ("the third message of an origin", dot(NodeId(3), 3), clock(0), true),
        ("a message after a gap", dot(NodeId(4), 3), clock(0), false),
    ] {
        let dropped = rig.node.counters().full;
        let entry = Entry { dot, after: causes, payload: payload(PAYLOAD_BYTES) };
        rig.receive(Message::Data { entries: vec![entry.into()] });

        assert_eq!(rig.node.delivered().contains(&dot), is_accepted, "{name}");
        assert_eq!(rig.node.counters().full, dropped + u64::from(!is_accepted), "{name}");
        assert_eq!(rig.node.waiting(), 0, "{name}");
    }
}

#[test]
fn waiting_messages_take_half_of_the_store() {
    let mut rig = Rig::new(small);
    let deliverable = 1..=4;
    let after_a_gap = 100..120;
    for counter in deliverable.chain(after_a_gap) {
        rig.receive(single(dot(TWO, counter), payload(PAYLOAD_BYTES)));
    }
    assert_eq!(rig.node.waiting(), STORE_ENTRIES / 2);
}

#[test]
fn a_response_fills_its_batches_up_to_the_limit_of_a_repair() {
    let eight = size_of_entries(8);
    for (repair_bytes_max, expected) in [(eight, [3, 3, 2]), (eight - 1, [3, 3, 1])] {
        let mut rig = Rig::new(|config| {
            small(config);
            config.batch_bytes_max = size_of_entries(3);
            config.repair_bytes_max = repair_bytes_max;
        });
        rig.receive(Message::Data { entries: entries(10) });
        rig.receive(request(10, clock(0)));
        assert_eq!(batches(&rig), expected, "with a limit of {repair_bytes_max} bytes");
    }
}

#[test]
fn the_send_window_is_twice_a_repair_but_at_least_16_mib() {
    const MIB: usize = 1 << 20;
    for (repair_bytes_max, window_mib) in [(1, 16), (9 * MIB, 18)] {
        let mut rig = Rig::new(|config| config.repair_bytes_max = repair_bytes_max);
        for _ in 0..20 {
            rig.submit(Command::Broadcast(vec![0; MIB].into()));
        }
        assert_eq!(batches(&rig).len(), window_mib, "with repairs of {repair_bytes_max} bytes");
    }
}
