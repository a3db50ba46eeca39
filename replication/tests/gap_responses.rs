//! The response to a request for a gap may not fit into the buffer of what has arrived early. The node must not repeat
//! that request, because the same response may be dropped again.

use core::{mem, time::Duration};

use bytes::Bytes;
use quorate_replication::store::{Command, Copies, Event, Message};

use crate::lab::{Envelope, GAP, KIND_MASK, Lab, TRANSFER, has_keys, nobody, put};

const LATENCY: Duration = Duration::from_micros(500);

/// Runs a fast network for half a second. It delivers the messages that the filter allows, which may be at most this many.
fn run(lab: &mut Lab, messages_max: usize, mut allows: impl FnMut(&Envelope) -> bool) {
    let mut messages = 0;
    for _ in 0..1_000 {
        let mut arriving = mem::take(&mut lab.flight);
        arriving.retain(&mut allows);
        messages += arriving.len();
        assert!(messages <= messages_max, "{messages} messages were sent");

        lab.work(LATENCY);
        lab.receive_all(arriving);
    }
}

fn rejects_gap(envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Answer { round, .. } if round & KIND_MASK == GAP)
        && !has_keys(envelope)
}

const fn is_transfer(envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Answer { round, .. } if round & KIND_MASK == TRANSFER)
}

/// Node 1 gets three writes of node 2 in one delta, which it keeps like a push. Node 3 has only the second push, so both
/// of its gaps are in that delta.
fn cut_three_writes_in_two_ways(lab: &mut Lab) {
    lab.put_lost(2, "first", "value");
    lab.put(2, "second", "value", &nobody());
    lab.flight.retain(|envelope| envelope.to == 3);
    let second_push = lab.flight.remove(0);
    lab.put_lost(2, "third", "value");

    // After a restart, node 2 has no pushes to send again, so node 1 requests a transfer.
    lab.restart(2);
    lab.deliver_for(3, |envelope| !envelope.involves(3) && !has_keys(envelope));
    lab.flight.retain(has_keys);

    // The new process has not requested that transfer.
    lab.restart(1);
    lab.deliver(has_keys);
    assert_eq!(lab.values(1, "third"), ["value"]);

    lab.flight = vec![second_push];
    lab.deliver(has_keys);
}

#[test]
pub(crate) fn a_response_that_overlaps_an_early_push_is_applied() {
    let mut lab = Lab::new(3);
    cut_three_writes_in_two_ways(&mut lab);

    let mut has_transfer = false;
    run(&mut lab, 100, |envelope| {
        has_transfer |= is_transfer(envelope) && envelope.to == 3;
        !envelope.involves(2)
    });
    assert_eq!(lab.status(3).keys, 3);
    assert!(!has_transfer, "the response was dropped");
}

/// While a command waits, a gap is requested again at once, so a response that does not fill it would be repeated.
#[test]
pub(crate) fn responses_that_overlap_an_early_push_do_not_multiply() {
    let mut lab = Lab::new(3);
    cut_three_writes_in_two_ways(&mut lab);
    let tag = lab.submit(1, put("key", Some("value"), Copies::Majority, &nobody()));
    run(&mut lab, 100, |envelope| !envelope.involves(2));
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
}

/// Node 3 also lacks an earlier write, on which the response depends. The rejections of that gap are lost.
#[test]
pub(crate) fn a_transfer_replaces_a_response_that_can_be_neither_applied_nor_held() {
    let mut lab = Lab::new(3);
    lab.put(1, "base", "value", &nobody());
    lab.deliver_among(&[1, 2]);
    cut_three_writes_in_two_ways(&mut lab);

    let tag = lab.submit(1, put("key", Some("value"), Copies::Majority, &nobody()));
    run(&mut lab, 100, |envelope| !envelope.involves(2) && !rejects_gap(envelope));
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
}

#[test]
pub(crate) fn responses_that_overlap_an_early_chunk_do_not_multiply() {
    const VALUE: &str = "a value that is so long that no two of them fit into one chunk of 100 bytes";
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
    let mut tokens = Vec::new();
    for key in 0..15 {
        tokens.push(lab.write(1, put(key.to_string(), Some(VALUE), Copies::One, &nobody())));
    }
    lab.flight.clear();
    lab.begin_transfer(2);
    let chunks = mem::take(&mut lab.flight);

    // Most keys get new versions, so the sender's next process cuts the same transfer at other places.
    for key in (0..15).filter(|key| key % 5 != 0) {
        lab.write(1, put(key.to_string(), Some(VALUE), Copies::One, &tokens[key]));
    }
    lab.restart(1);
    lab.flight.clear();
    for nth in [0, 5, 7, 9] {
        lab.receive(1, 2, chunks[nth].message.clone());
    }

    // The chunk after the first one would end the transfer, but it is lost twice.
    let Message::Answer { changes: second, .. } = &chunks[1].message else { panic!("{:?}", chunks[1]) };
    let mut losses = 0;
    run(&mut lab, 100, |envelope| {
        let Message::Answer { changes, .. } = &envelope.message else { return true };
        let is_lost = changes.since == second.since && losses < 2;
        losses += usize::from(is_lost);
        !is_lost
    });
    assert_eq!(lab.status(2).keys, 15);
}

/// Nodes 1 to 4 each write this many large values, and node 5 gets all of them but the first. Together they fill its buffer.
const WRITES: usize = 257;

fn write_large(lab: &mut Lab, id: u64, nth: usize) {
    static VALUE: [u8; 64 << 10] = [7; 64 << 10];
    let key = format!("{id} {nth:03}").into();
    let value = Some(Bytes::from_static(&VALUE));
    lab.write(id, Command::Put { key, value, copies: Copies::One, seen: nobody() });
}

/// From now on, the writers cannot reach each other.
fn write_the_rest(lab: &mut Lab) {
    for nth in 1..WRITES {
        for id in 1..=4 {
            write_large(lab, id, nth);
        }
    }
    lab.flight.retain(|envelope| envelope.to == 5);
}

#[test]
pub(crate) fn a_response_drains_the_full_buffer_of_early_pushes() {
    let mut lab = Lab::new(5);
    for id in 1..=4 {
        write_large(&mut lab, id, 0);
    }
    lab.deliver_among(&[1, 2, 3, 4]);
    write_the_rest(&mut lab);

    let mut repeated = 0;
    run(&mut lab, 20_000, |envelope| {
        let is_response = matches!(envelope.message, Message::Answer { .. }) && has_keys(envelope);
        repeated += usize::from(is_response && envelope.to == 5);
        envelope.involves(5)
    });
    assert_eq!(lab.status(5).keys, 4 * WRITES);
    assert!(repeated <= 40, "{repeated} deltas were sent again");
}

/// The lost pushes depend on each other, and their responses arrive in the opposite order.
#[test]
pub(crate) fn a_transfer_replaces_a_response_that_the_full_buffer_drops() {
    let mut lab = Lab::new(5);
    for id in (1..=4).rev() {
        write_large(&mut lab, id, 0);
        lab.deliver_among(&[1, 2, 3, 4]);
    }
    write_the_rest(&mut lab);

    let mut has_transfer = false;
    run(&mut lab, 20_000, |envelope| {
        has_transfer |= is_transfer(envelope) && envelope.to == 5;
        envelope.involves(5)
    });
    assert_eq!(lab.status(5).keys, 4 * WRITES);
    assert!(has_transfer, "node 5 has only repeated its requests");
}
