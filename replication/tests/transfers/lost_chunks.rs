//! Transfers whose chunks are lost, late, reordered or duplicated.

use core::time::Duration;

use bytes::Bytes;
use quorate_replication::{
    Clock, Few,
    store::{Change, Copies, Message, Version},
};

use super::{overtake_chunks, with_chunks_in_flight};
use crate::{
    gaps::is_transfer_request,
    lab::{Envelope, KEYS, Lab, asks_for_gap, asks_for_next_part, get, has_keys, nobody, put},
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
        for chunk in chunks {
            lab.receive(chunk.from, chunk.to, chunk.message);
        }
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

    lab.restart(2);
    lab.deliver(|envelope| !has_keys(envelope));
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
    lab.receive(late.from, late.to, late.message);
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
        lab.restart(2);
        lab.deliver(|envelope| !has_keys(envelope));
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

#[test]
fn after_a_lost_chunk_the_next_gap_is_filled_in_one_round_trip() {
    let mut lab = with_chunks_in_flight(100);
    let after_second_gap = lab.flight.split_off(7);
    lab.flight.truncate(4);
    lab.flight.remove(1);
    lab.deliver(|envelope| !asks_for_next_part(envelope));

    lab.flight = after_second_gap;
    lab.deliver(has_keys);
    lab.receive(2, 1, Message::Ask { seen: Clock::default(), after: None, round: 0b101 << 61 }); // is rejected
    lab.deliver(|envelope| !has_keys(envelope));
    assert_eq!(lab.count(has_keys), 3);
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
    for chunks in [0, 1] {
        let mut lab = with_chunks_in_flight(200);
        lab.flight.truncate(chunks);
        lab.deliver(has_keys);
        lab.flight = Lab::with(2, |_| {}).put_unsent(1, "value"); // each lab draws the same origins
        lab.deliver(has_keys);

        lab.work(Duration::from_millis(300));
        lab.deliver(|envelope| !asks_for_gap(envelope) && !asks_for_next_part(envelope));
        assert_eq!(lab.count(asks_for_gap), 0, "after {chunks} chunks");
    }
}

#[test]
fn chunks_that_wait_for_a_lost_one_take_bounded_memory() {
    let mut lab = with_chunks_in_flight(100);
    let value = Some(Bytes::from(vec![0; 4 << 20]));
    for mut chunk in lab.flight.split_off(1) {
        let Message::Answer { changes, .. } = &mut chunk.message else { panic!("it is no chunk") };
        let version = Version { value: value.clone(), ..changes.keys[0].versions[0] };
        changes.keys = Few::one(Change { versions: Few::one(version), ..changes.keys[0].clone() });
        lab.receive(1, 2, chunk.message);
    }
    assert_eq!(lab.status(2).counters.dropped, 9 - 4);
}

/// Node 2 repeats its request for a transfer, with or without having acknowledged a chunk.
#[test]
fn a_repeated_request_gets_one_chunk_after_recent_silence_and_none_if_it_was_overtaken() {
    for (acks, seconds, newer, chunks) in [(0, 3, 1, 1), (0, 4, 1, 10), (1, 0, 1, 10), (0, 0, -1, 0)] {
        let mut lab = with_chunks_in_flight(100);
        let Message::Answer { round, .. } = lab.flight[0].message else { panic!("it is no chunk") };
        lab.flight.truncate(acks);
        lab.deliver(|_| true);
        lab.work(Duration::from_secs(seconds));

        let round = round.wrapping_add_signed(newer);
        lab.receive(2, 1, Message::Ask { seen: Clock::default(), after: None, round });
        assert_eq!(lab.count(has_keys), chunks, "{acks} acknowledgements, {seconds} s");
    }
}

/// Node 3 has this many of ten chunks of 6 kB from node 1. After 300 ms it requests a sample of node 2's small writes.
fn with_sample_requested(chunks: usize) -> Lab {
    static VALUE: [u8; 6_000] = [b'x'; 6_000];
    let mut lab = Lab::with(3, |config| config.message_bytes_max = 10_000);
    lab.put_unsent(1, core::str::from_utf8(&VALUE).expect("ASCII"));
    lab.put_unsent(2, "small");
    lab.restart(3);
    lab.deliver(|envelope| !has_keys(envelope));
    lab.flight.truncate(chunks);
    lab.deliver(has_keys);

    while lab.count(asks_for_one_chunk) == 0 {
        wait_for_chunks(&mut lab, 1);
    }
    lab
}

const fn asks_for_one_chunk(envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Ask { round, .. } if round >> 63 == 0)
}

/// For this many tenths of a second, only nodes 2 and 3 exchange probes.
fn wait_for_chunks(lab: &mut Lab, tenths: usize) {
    for _ in 0..tenths {
        lab.work(Duration::from_millis(100));
        lab.deliver(|envelope| envelope.from != 1 && envelope.to != 1 && !asks_for_one_chunk(envelope));
    }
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
    for (chunks, keys) in [(7, KEYS.len()), (8, 0)] {
        let mut lab = with_sample_requested(chunks);
        lab.work(Duration::from_millis(50));
        lab.flight.retain(asks_for_one_chunk);
        lab.flight.push(lab.flight[0].clone());
        lab.deliver(|envelope| envelope.to != 1 && !is_transfer_request(envelope));
        assert_eq!(lab.count(is_transfer_request), 0, "the transfer is not affected");
        assert_eq!(lab.status(3).keys, keys, "after {chunks} chunks");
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
    lab.restart(2);
    lab.deliver(|envelope| !has_keys(envelope));
    lab.flight.retain(|envelope| envelope.to == 2);

    let after_second_gap = lab.flight.split_off(7);
    lab.flight = lab.flight[1..4].to_vec();
    lab.deliver(|envelope| envelope.to == 2 || asks_for_gap(envelope));

    lab.flight = after_second_gap;
    lab.deliver(|envelope| envelope.to == 2 || asks_for_gap(envelope));
    assert_eq!(lab.values(2, "9").len(), 2);
}
