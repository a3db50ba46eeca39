//! The limits of the configuration, each at its value and one beyond.

use std::sync::Arc;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_vclock::{
    DotRange, VClock,
    broadcast::{Command, Config, Content, Entry, Members, Message, Origin, Snapshot, Want},
};

use super::rules::{Rig, TWO, dot, origin};

const STORE_ENTRIES: u64 = 16;

fn entry(node: NodeId, counter: u64) -> Arc<Entry> {
    let payload = Content::Payload(zeros(8));
    Arc::new(Entry { dot: dot(node, counter), after: VClock::new(), payload })
}

fn entries(counters: impl Iterator<Item = u64>) -> Vec<Arc<Entry>> {
    counters.map(|counter| entry(TWO, counter)).collect()
}

/// The size of this many entries, as a node counts it.
fn size_of_entries(count: u64) -> usize {
    let mut rig = Rig::new(|_| ());
    rig.hear(Message::Data { entries: entries(1..=count) });
    rig.node.status().store_bytes
}

/// A clock may have four origins: `origins_max`, and `members_max` concurrent first broadcasts.
fn small(config: &mut Config) {
    config.payload_bytes_max = 8;
    config.snapshot_bytes_max = 5;
    config.origins_max = 2;
    config.members_max = 2;
    config.store_bytes_max = size_of_entries(STORE_ENTRIES);
}

fn clock(origins: u64) -> VClock<Origin> {
    (0..origins).map(|nth| (origin(NodeId(10 + nth)), 1)).collect()
}

fn zeros(len: u64) -> Bytes {
    (0..len).map(|_| 0).collect()
}

fn data(after: VClock<Origin>, payload: Bytes) -> Vec<Arc<Entry>> {
    vec![Arc::new(Entry { dot: dot(TWO, 1), after, payload: Content::Payload(payload) })]
}

/// Requests the first messages of node 2, each in a range of its own.
fn request(ranges: u64, cut: VClock<Origin>) -> Message {
    let ranges = (1..=ranges).filter_map(|counter| DotRange::new(origin(TWO), counter, counter)).collect();
    Message::Digest { birth: 1, delivered: VClock::new(), answer: false, want: Some(Want { ranges, cut }) }
}

fn snapshot(cut: VClock<Origin>, state: Bytes, entries: Vec<Arc<Entry>>) -> Message {
    Message::Snapshot { snapshot: Arc::new(Snapshot { cut, members: Members::default(), state }), entries }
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
    type Make = fn(u64) -> Message;
    let limits: [(&str, u64, Make); 9] = [
        ("payload", 8, |len| Message::Data { entries: data(clock(0), zeros(len)) }),
        ("causes", 4, |len| Message::Data { entries: data(clock(len), zeros(0)) }),
        ("digest", 4, |len| Message::Digest { birth: 1, delivered: clock(len), answer: false, want: None }),
        ("ranges of a request", 64, |len| request(len, clock(0))),
        ("cut of a request", 4, |len| request(1, clock(len))),
        ("cut of a snapshot", 4, |len| snapshot(clock(len), zeros(0), vec![])),
        ("state", 5, |len| snapshot(clock(1), zeros(len), vec![])),
        ("attached payload", 8, |len| snapshot(clock(1), zeros(0), data(clock(0), zeros(len)))),
        ("attached messages", STORE_ENTRIES, |len| snapshot(clock(1), zeros(0), entries(1..=len))),
    ];

    for (name, limit, message) in limits {
        let invalid = [limit, limit + 1].map(|len| {
            let mut rig = Rig::new(small);
            rig.hear(message(len));
            rig.node.counters().nonsense
        });
        assert_eq!(invalid, [0, 1], "{name}");
    }
}

#[test]
fn a_full_store_accepts_only_deliverable_messages_whose_origins_fit_into_a_clock() {
    let mut rig = Rig::new(small);
    rig.hear(Message::Data { entries: entries(1..=STORE_ENTRIES + 1) });
    assert_eq!(rig.node.delivered().total(), STORE_ENTRIES.into());

    for (node, counter) in [(3, 1), (4, 1), (5, 1), (6, 1), (3, 2), (3, 3), (4, 3)] {
        rig.hear(Message::Data { entries: vec![entry(NodeId(node), counter)] });
    }
    let counters = [3, 4, 5, 6].map(|node| rig.node.delivered().get(&origin(NodeId(node))));
    assert_eq!(counters, [3, 1, 1, 0], "node 6 would be the fifth origin");
    assert_eq!((rig.node.counters().full, rig.node.waiting()), (3, 0));
}

#[test]
fn waiting_messages_take_half_of_the_store() {
    let mut rig = Rig::new(small);
    for counter in (1..=4).chain(100..120) {
        rig.hear(Message::Data { entries: vec![entry(TWO, counter)] });
    }
    assert_eq!(rig.node.waiting() as u64, STORE_ENTRIES / 2);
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
        rig.hear(Message::Data { entries: entries(1..=10) });
        rig.hear(request(10, clock(0)));
        assert_eq!(batches(&rig), expected);
    }
}

#[test]
fn the_send_window_is_twice_a_repair_but_at_least_16_mib() {
    for (repair_bytes_max, window) in [(1, 16), (9 << 20, 18)] {
        let mut rig = Rig::new(|config| config.repair_bytes_max = repair_bytes_max);
        for _ in 0..20 {
            rig.submit(Command::Broadcast(vec![0; 1 << 20].into()));
        }
        assert_eq!(batches(&rig).len(), window);
    }
}

#[test]
fn a_full_store_drops_a_message_that_waits_for_another_origin() {
    let mut rig = Rig::new(small);
    rig.hear(Message::Data { entries: entries(1..=STORE_ENTRIES) });

    let waiting = Entry { dot: dot(NodeId(3), 1), after: clock(1), payload: Content::Payload(zeros(8)) };
    rig.hear(Message::Data { entries: vec![Arc::new(waiting)] });
    assert_eq!((rig.node.counters().full, rig.node.waiting()), (1, 0));
}
