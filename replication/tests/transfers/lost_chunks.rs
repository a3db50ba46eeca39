//! Transfers whose chunks are lost, late, reordered or duplicated.

use core::time::Duration;
use std::sync::Arc;

use bytes::Bytes;
use quorate_replication::{
    Few,
    store::{Change, Copies, Message, Version},
};

use super::{overtake_chunks, with_chunks_in_flight};
use crate::lab::{
    Envelope, GAP, KEYS, Lab, ONE_CHUNK, ask, asks_for, asks_for_gap, asks_for_next_part, asks_for_transfer,
    get, has_keys, nobody, put,
};

/// The network works for two round trips every 300 ms.
#[test]
pub(crate) fn a_transfer_goes_on_although_most_messages_are_lost() {
    let mut lab = Lab::with(3, |config| config.message_bytes_max = 1);
    lab.put_all(1, "value");
    lab.meet(&[1, 2, 3]);
    lab.wipe(3);
    for _ in 0..2 * KEYS.len() {
        for _ in 0..3 {
            lab.flight.clear();
            lab.work(Duration::from_millis(100));
        }
        for _ in 0..2 {
            lab.deliver(|envelope| envelope.from == 3);
            lab.deliver(|envelope| envelope.to == 3);
        }
    }
    assert_eq!(lab.status(3).keys, KEYS.len());
}

#[test]
pub(crate) fn reordered_and_duplicated_chunks_are_kept() {
    let mut lab = with_chunks_in_flight(100);
    assert_eq!(lab.flight.len(), KEYS.len());
    lab.flight[1..].reverse();
    lab.flight.insert(2, lab.flight[0].clone());

    lab.deliver(has_keys);
    assert_eq!(lab.status(2).keys, KEYS.len());
    lab.deliver(|envelope| !has_keys(envelope));
    assert!(lab.flight.len() <= 1, "only the first gap is requested without a wait: {:?}", lab.flight);
}

#[test]
pub(crate) fn chunks_that_are_only_queued_are_not_requested_again() {
    let mut lab = with_chunks_in_flight(100);
    lab.work(Duration::from_secs(1));
    assert!(!lab.flight.iter().any(asks_for_gap));
}

/// Node 2 starts from an old backup, and gets the full state. It has the base state of the second chunk, but
/// only the first one says that absent keys are deleted.
#[test]
pub(crate) fn a_full_transfer_does_not_begin_with_its_second_chunk() {
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
    let seen = KEYS.map(|key| lab.put(1, key, "value", &nobody()));
    lab.meet(&[1, 2]);
    let backup = lab.image(2);
    lab.delete(1, "5", &seen[5]);
    lab.meet(&[1, 2]);

    lab.start_from(2, backup);
    lab.deliver(|envelope| !has_keys(envelope));
    lab.flight.swap(0, 1);
    lab.meet(&[1, 2]);
    assert_eq!(lab.values(2, "5"), [""; 0]);
}

/// Every chunk takes 300 ms.
fn assert_ends_with_late_chunks(lab: &mut Lab) {
    for _ in 0..2 * KEYS.len() {
        let chunks = lab.flight.split_off(0);
        overtake_chunks(lab, 3);
        lab.receive_all(chunks);
        lab.deliver(|envelope| !has_keys(envelope) && !asks_for_gap(envelope));
    }
    assert_eq!(lab.status(2).keys, KEYS.len());
}

#[test]
pub(crate) fn a_transfer_ends_although_probes_overtake_all_chunks() {
    assert_ends_with_late_chunks(&mut with_chunks_in_flight(1));
}

/// Node 2 has a chunk on disk that node 1 cannot continue, because it has lost its disk since.
#[test]
pub(crate) fn a_transfer_that_has_started_over_does_not_return_to_the_old_chunks() {
    let mut lab = with_chunks_in_flight(1);
    lab.deliver(has_keys);
    lab.wipe(1);
    lab.put_unsent(1, "new");

    lab.begin_transfer(2);
    lab.deliver(has_keys);
    lab.deliver(|envelope| !has_keys(envelope));
    overtake_chunks(&mut lab, 1);
    assert_ends_with_late_chunks(&mut lab);
}

#[test]
pub(crate) fn a_transfer_that_keeps_starting_over_does_not_congest_the_link() {
    let mut lab = with_chunks_in_flight(100);
    overtake_chunks(&mut lab, 50);
    let repeated = lab.flight.len() - KEYS.len();
    assert!(repeated <= 6, "{repeated} chunks were sent again");
}

/// As on a link that drops large messages. With a long backoff, the transfer would resume long after the fault.
#[test]
pub(crate) fn a_transfer_resumes_soon_after_its_chunks_were_lost_for_long() {
    for arrived in [0, 1] {
        let mut lab = with_chunks_in_flight(100);
        lab.flight.truncate(arrived);
        lab.deliver(has_keys);
        overtake_chunks(&mut lab, 100);
        for _ in 0..4 {
            lab.flight.clear();
            overtake_chunks(&mut lab, 25);
            assert!(lab.flight.iter().any(has_keys), "no chunk was sent for 2.5 s");
        }
    }
}

#[test]
pub(crate) fn a_transfer_backs_off_further_if_its_chunks_are_only_late() {
    let mut lab = with_chunks_in_flight(100);
    overtake_chunks(&mut lab, 10);
    let late = lab.flight.remove(1);
    lab.receive(1, 2, late.message);
    overtake_chunks(&mut lab, 130);

    lab.flight.clear();
    overtake_chunks(&mut lab, 50);
    assert!(lab.flight.is_empty(), "{:?}", lab.flight);
}

#[test]
fn a_late_chunk_that_does_not_fit_reveals_no_gap() {
    let mut lab = with_chunks_in_flight(100);
    overtake_chunks(&mut lab, 1);
    let late = lab.flight.remove(1);
    lab.receive(1, 2, late.message);
    lab.work(Duration::from_secs(1));
    assert_eq!(lab.count(asks_for_gap), 0);
}

/// After a partition in which both sides have written, the base state of the first chunk has writes that its sender
/// lacks. It may have fewer of them than the whole transfer brings, or more.
#[test]
pub(crate) fn the_duplicate_of_a_first_chunk_causes_no_request() {
    for own_writes in [0, 1, 3, 20] {
        let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
        lab.put_all(1, "value");
        for nth in 0..own_writes {
            lab.write(2, put(format!("own {nth}"), Some("value"), Copies::One, &nobody()));
        }
        lab.flight.clear();
        lab.begin_transfer(2);
        lab.flight.retain(|envelope| envelope.to == 2);
        assert_eq!(lab.flight.len(), KEYS.len());

        let first = lab.flight.remove(0);
        lab.receive(1, 2, first.message.clone());
        lab.receive(1, 2, first.message);
        lab.work(Duration::from_millis(10));
        assert!(!lab.flight.iter().any(asks_for_gap), "{own_writes} own writes: {:?}", lab.flight);

        lab.deliver(|envelope| envelope.to == 2);
        assert_eq!(lab.status(2).keys, KEYS.len() + own_writes);
    }
}

/// Takes the ten chunks out of flight. Returns the first four and the last three, so that a gap of three is between them.
fn split_at_gap(lab: &mut Lab) -> (Vec<Envelope>, Vec<Envelope>) {
    lab.flight.retain(|envelope| envelope.to == 2);
    let chunks = lab.flight.split_off(0);
    (chunks[..4].to_vec(), chunks[7..].to_vec())
}

#[test]
fn after_a_lost_chunk_the_next_gap_is_filled_in_one_round_trip() {
    let mut lab = with_chunks_in_flight(100);
    let (mut before_gap, after_gap) = split_at_gap(&mut lab);
    before_gap.remove(1);
    lab.receive_all(before_gap);
    lab.deliver(|envelope| !asks_for_next_part(envelope));
    lab.flight.clear();

    lab.receive_all(after_gap);
    lab.receive(2, 1, ask(GAP)); // the rejection of another request must change nothing
    lab.deliver(|envelope| !has_keys(envelope));
    assert_eq!(lab.count(has_keys), 3, "the response has the whole gap");
}

#[test]
fn a_late_chunk_of_a_transfer_that_has_started_over_is_ignored() {
    let mut lab = with_chunks_in_flight(1);
    let first = lab.flight[0].message.clone();
    lab.wipe(1);
    lab.put_unsent(1, "new");
    lab.receive(1, 2, first.clone());
    lab.deliver(asks_for_next_part);
    lab.deliver(has_keys);

    lab.delay_disk(2, Duration::MAX);
    lab.receive(1, 2, first);
    assert_eq!(lab.unsynced(2).count(), 0);
}

#[test]
fn a_transfer_ends_when_late_pushes_have_brought_its_writes() {
    for (case, arriving_chunks) in [("before its first chunk", 0), ("after its first chunk", 1)] {
        let mut lab = with_chunks_in_flight(200);
        lab.flight.truncate(arriving_chunks);
        lab.deliver(has_keys);

        // Each lab draws the same origins, so these are the pushes that node 2 has missed.
        lab.flight = Lab::new(2).put_unsent(1, "value");
        lab.deliver(has_keys);

        // A probe would reveal the lost chunks to a transfer that still waits for them.
        lab.work(Duration::from_millis(300));
        lab.deliver(|envelope| !asks_for_gap(envelope) && !asks_for_next_part(envelope));
        assert_eq!(lab.count(asks_for_gap), 0, "{case}");
    }
}

/// The guide allows 16 MiB for a transfer, which four of the nine chunks fill.
#[test]
fn chunks_that_wait_for_a_lost_one_take_bounded_memory() {
    let mut lab = with_chunks_in_flight(100);
    let value = Some(Bytes::from(vec![0; 4 << 20]));
    for mut chunk in lab.flight.split_off(1) {
        let Message::Answer { changes, .. } = &mut chunk.message else { panic!("it is no chunk") };
        let version = Version { value: value.clone(), ..changes.keys[0].versions[0] };
        Arc::make_mut(changes).keys =
            Few::one(Change { versions: Few::one(version), ..changes.keys[0].clone() });
        lab.receive(1, 2, chunk.message);
    }
    assert_eq!(lab.status(2).counters.dropped, 9 - 4);
}

/// Node 2 acknowledges this many chunks, and waits. Returns the number of chunks that its next request gets.
fn chunks_for_repeated_request(acks: usize, wait: Duration, next_round: fn(u64) -> u64) -> usize {
    let mut lab = with_chunks_in_flight(100);
    let Message::Answer { round, .. } = lab.flight[0].message else { panic!("it is no chunk") };
    lab.flight.truncate(acks);
    lab.deliver(|_| true);
    lab.work(wait);

    lab.receive(2, 1, ask(next_round(round)));
    lab.count(has_keys)
}

#[test]
fn a_repeated_request_gets_one_chunk_after_recent_silence_and_none_if_it_was_overtaken() {
    let second = Duration::from_secs(1);
    let newer = |round| round + 1;
    let older = |round| round - 1;

    assert_eq!(chunks_for_repeated_request(0, second, newer), 1, "after a short silence");
    assert_eq!(chunks_for_repeated_request(0, 20 * second, newer), KEYS.len(), "after a long silence");
    assert_eq!(chunks_for_repeated_request(1, Duration::ZERO, newer), KEYS.len(), "after an acknowledgement");
    assert_eq!(chunks_for_repeated_request(0, Duration::ZERO, older), 0, "an overtaken request");
}

/// Node 3 has this many of ten chunks of 6 kB from node 1. After 300 ms it requests a sample of node 2's small writes.
fn with_sample_requested(chunks: usize) -> Lab {
    static VALUE: [u8; 6_000] = [b'x'; 6_000];
    let mut lab = Lab::with(3, |config| config.message_bytes_max = 10_000);
    lab.put_unsent(1, core::str::from_utf8(&VALUE).expect("ASCII"));
    lab.put_unsent(2, "small");
    lab.begin_transfer(3);
    lab.flight.truncate(chunks);
    lab.deliver(has_keys);

    while lab.count(asks_for_one_chunk) == 0 {
        wait_for_chunks(&mut lab, 1);
    }
    lab
}

const fn asks_for_one_chunk(envelope: &Envelope) -> bool {
    asks_for(ONE_CHUNK, envelope)
}

/// For this many tenths of a second, only nodes 2 and 3 exchange probes.
fn wait_for_chunks(lab: &mut Lab, tenths: usize) {
    lab.deliver_for(tenths, |envelope| !envelope.involves(1) && !asks_for_one_chunk(envelope));
}

#[test]
fn a_lost_sample_is_requested_again_but_not_soon() {
    let mut lab = with_sample_requested(1);
    wait_for_chunks(&mut lab, 10);
    assert_eq!(lab.count(asks_for_one_chunk), 1);

    wait_for_chunks(&mut lab, 20);
    assert!(lab.count(asks_for_one_chunk) > 1);
}

/// The sample suggests that node 2 has 7 kB.
#[test]
fn a_peer_with_less_than_half_of_the_rest_of_a_transfer_is_asked_for_all() {
    for (case, chunks, keys_of_node_2) in [("54 kB are left", 1, KEYS.len()), ("6 kB are left", 9, 0)] {
        let mut lab = with_sample_requested(chunks);
        lab.work(Duration::from_millis(50));
        lab.flight.retain(asks_for_one_chunk);
        lab.flight.push(lab.flight[0].clone()); // a duplicate must change nothing

        lab.deliver(|envelope| envelope.to != 1 && !asks_for_transfer(envelope));
        assert_eq!(lab.count(asks_for_transfer), 0, "{case}: the transfer is not affected");
        assert_eq!(lab.status(3).keys, keys_of_node_2, "{case}");
    }
}

/// The first chunk is requested again and again for a second.
#[test]
fn a_chunk_resets_the_backoff_of_a_transfer() {
    let mut lab = with_chunks_in_flight(100);
    overtake_chunks(&mut lab, 10);
    lab.flight.drain(..lab.flight.len() - 1);
    lab.deliver(has_keys);
    lab.deliver(asks_for_next_part);
    lab.flight.remove(0);
    lab.deliver(has_keys);
    assert_eq!(lab.count(asks_for_gap), 1);

    overtake_chunks(&mut lab, 1);
    lab.flight.clear();
    lab.submit(2, get("0", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !asks_for_gap(envelope));
    assert_eq!(lab.count(asks_for_gap), 1, "the first gap of the next request does not wait either");
}

/// Both nodes have written, so the base state of the first chunk counts more writes than its end.
#[test]
fn after_a_lost_first_chunk_the_next_gap_does_not_wait() {
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 100);
    lab.put_unsent(1, "value");
    lab.put_unsent(2, "own");
    lab.begin_transfer(2);
    let (mut before_gap, after_gap) = split_at_gap(&mut lab);
    before_gap.remove(0);

    for arriving in [before_gap, after_gap] {
        lab.flight = arriving;
        lab.deliver(|envelope| envelope.to == 2 || asks_for_gap(envelope));
    }
    assert_eq!(lab.values(2, "9"), ["value", "own"]);
}
