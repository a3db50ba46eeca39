//! A node keeps what arrives early, and requests only the gap, from any peer that has it.

use core::time::Duration;

use quorate_replication::{
    Clock, Origin,
    store::{Copies, Event, Message},
};

use crate::{
    lab::{
        Envelope, GAP, KEYS, Lab, ONE_CHUNK, RESENT_PUSH, TRANSFER, ask, asks_for_gap, asks_for_transfer,
        clock, clocks, has_keys, incarnations, nobody, put,
    },
    transfers::with_chunks_in_flight,
};

const INTERVAL: Duration = Duration::from_millis(100);

/// Delivers everything without keys, and counts the messages with keys that are in flight then.
fn deltas_in_flight(lab: &mut Lab) -> usize {
    lab.deliver(|envelope| !has_keys(envelope));
    lab.flight.len()
}

#[test]
pub(crate) fn only_the_lost_pushes_are_sent_again_all_in_one_round_trip() {
    let mut lab = Lab::new(2);
    lab.put_all(1, "value");
    for lost in [7, 4, 1] {
        lab.flight.remove(lost);
    }

    lab.deliver(has_keys);
    lab.work(INTERVAL / 10);
    assert_eq!(deltas_in_flight(&mut lab), 3);
    lab.deliver(has_keys);
    assert_eq!(lab.status(2).keys, KEYS.len());
}

/// Node 2 receives only the second push of node 3, which then becomes unreachable.
#[test]
pub(crate) fn a_write_does_not_wait_for_the_author_of_a_lost_push() {
    let mut lab = Lab::new(3);
    lab.put(3, "lost", "value", &nobody());
    lab.deliver_among(&[1, 3]);
    lab.put(3, "early", "value", &nobody());
    lab.deliver(|envelope| envelope.from == 3);

    let tag = lab.submit(1, put("key", Some("value"), Copies::Majority, &nobody()));
    lab.deliver_among(&[1, 2]);
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
}

#[test]
pub(crate) fn the_author_learns_that_its_relayed_write_has_arrived() {
    let mut lab = Lab::new(3);
    let tag = lab.submit(3, put("key", Some("value"), Copies::All, &nobody()));
    lab.deliver_among(&[1, 3]);

    lab.put(1, "later", "value", &nobody());
    lab.deliver(|envelope| !envelope.involves(3));
    lab.deliver(|envelope| envelope.from == 2);
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
}

/// As on a transport with one stream per message, the probes of 3 s overtake ten pushes.
fn overtake_pushes(lab: &mut Lab) {
    lab.write_large(1, 10);
    lab.deliver_for(30, |envelope| !has_keys(envelope));
}

#[test]
pub(crate) fn few_pushes_are_sent_again_while_they_are_only_late() {
    let mut lab = Lab::new(2);
    overtake_pushes(&mut lab);
    let repeated = lab.flight.len() - 10;
    assert!(repeated <= 12, "{repeated} were sent again");
}

#[test]
pub(crate) fn a_minute_after_needless_requests_a_gap_is_requested_immediately() {
    let mut lab = Lab::new(2);
    overtake_pushes(&mut lab);
    lab.deliver(|_| true);
    lab.work(Duration::from_secs(60));
    lab.flight.clear();

    lab.put_lost(1, "lost", "value");
    lab.put(1, "early", "value", &nobody());
    lab.deliver(|_| true);
    assert_eq!(lab.values(2, "early"), ["value"]);
}

#[test]
pub(crate) fn a_response_that_is_only_queued_is_not_requested_again() {
    let mut lab = Lab::new(2);
    lab.put_lost(1, "lost", "value");
    lab.put(1, "early", "value", &nobody());
    lab.deliver(|envelope| envelope.to == 2);

    for _ in 0..10 {
        lab.deliver(|envelope| envelope.to == 1);
        lab.work(INTERVAL);
    }
    assert_eq!(lab.count(has_keys), 1);
}

#[test]
pub(crate) fn a_gap_is_requested_again_only_when_the_disk_can_take_it() {
    let mut lab = Lab::with(2, |config| config.requests_max = 2);
    lab.put_lost(1, "lost", "value");
    lab.put(1, "early", "value", &nobody());
    lab.deliver(|envelope| envelope.to == 2);

    // Two local writes fill the queue of the disk before the response arrives.
    lab.delay_disk(2, INTERVAL / 10);
    lab.submit(2, put("first", Some("value"), Copies::One, &nobody()));
    lab.submit(2, put("second", Some("value"), Copies::One, &nobody()));
    lab.deliver(|envelope| envelope.to == 1);
    lab.deliver(|envelope| envelope.to == 2);
    assert!(!lab.flight.iter().any(asks_for_gap), "the response would be dropped again");
    assert_eq!(lab.status(2).counters.dropped, 1);

    lab.work(INTERVAL / 10);
    assert!(lab.flight.iter().any(asks_for_gap), "the disk is idle");
    lab.delay_disk(2, Duration::ZERO);
    lab.deliver(|_| true);
    assert_eq!(lab.values(2, "early"), ["value"]);
}

#[test]
pub(crate) fn a_long_gap_is_left_to_a_transfer() {
    for (writes, is_long) in [(10, false), (40, true)] {
        let mut lab = Lab::new(2);
        lab.write_large(1, writes);
        lab.flight.clear();
        lab.work(INTERVAL);

        lab.deliver(|envelope| !asks_for_transfer(envelope));
        assert_eq!(lab.status(2).keys, if is_long { 1 } else { writes });
        lab.deliver(|_| true);
        assert_eq!(lab.status(2).keys, writes);
    }
}

#[test]
pub(crate) fn a_transfer_brings_the_pushes_that_no_peer_has_kept() {
    let mut lab = Lab::new(2);
    lab.put(1, "lost", "value", &nobody());
    lab.work(Duration::from_secs(10));
    lab.flight.clear();
    lab.work(INTERVAL);

    lab.deliver(|envelope| !asks_for_transfer(envelope));
    assert_eq!(lab.status(2).keys, 0);
    lab.deliver(|_| true);
    assert_eq!(lab.status(2).keys, 1);
}

/// Node 1 may have begun to count towards read quorums since it cut the chunk.
#[test]
pub(crate) fn a_chunk_that_is_sent_again_does_not_count_for_a_read() {
    let mut lab = with_chunks_in_flight(100);
    lab.flight.remove(3);
    lab.deliver(has_keys);
    assert_eq!(deltas_in_flight(&mut lab), 1);
    assert!(matches!(lab.flight[0].message, Message::Answer { vouches: false, .. }));
    lab.deliver(has_keys);
    assert_eq!(lab.status(2).keys, KEYS.len());
}

#[test]
fn a_request_for_an_impossible_gap_gets_only_a_clock() {
    const WRITES_MAX: u64 = (1 << 28) - 1;
    let gap_of = |writes: u64| GAP | (writes << 28);

    let mut lab = Lab::new(2);
    lab.put(1, "key", "value", &nobody());
    for (case, first_write, round) in [
        ("no first write", None, gap_of(1)),
        ("no writes", Some(1), gap_of(0)),
        ("a future write", Some(2), gap_of(1)),
        ("an end that overflows", Some(u64::MAX), gap_of(WRITES_MAX)),
        ("a transfer after the last possible write", Some(u64::MAX), TRANSFER),
    ] {
        let after = first_write.map(|first| Box::new(clock(lab.origin(1), first)));
        lab.flight.clear();
        lab.receive(2, 1, Message::Ask { seen: Clock::default(), after, round });
        assert!(matches!(&lab.flight[..], [response] if !has_keys(response)), "{case}: {:?}", lab.flight);
    }
}

#[test]
pub(crate) fn hundreds_of_gaps_are_filled_in_one_round_trip() {
    let mut lab = Lab::new(2);
    for key in 0..400 {
        lab.write(1, put(key.to_string(), Some("value"), Copies::One, &nobody()));
        if key % 2 == 0 {
            lab.flight.pop();
        }
    }

    lab.deliver(has_keys);
    lab.work(INTERVAL / 10);
    assert_eq!(deltas_in_flight(&mut lab), 200);
    lab.deliver(has_keys);
    assert_eq!(lab.status(2).keys, 400);
}

/// Node 4 reaches only node 2. By the time the push is on the disk of node 2, it knows that node 3 has the write.
#[test]
pub(crate) fn a_node_relays_a_push_that_only_one_of_its_peers_lacks() {
    let mut lab = Lab::new(4);
    lab.delay_disk(2, Duration::MAX);
    lab.put(1, "key", "value", &nobody());
    for _ in 0..5 {
        lab.deliver_among(&[1, 2, 3]);
        lab.work(INTERVAL);
    }
    lab.flight.clear();
    lab.delay_disk(2, Duration::ZERO);

    lab.deliver_for(5, |envelope| {
        matches!((envelope.from, envelope.to), (2, 4) | (4, 2)) && !asks_for_transfer(envelope)
    });
    assert_eq!(lab.values(4, "key"), ["value"]);
}

const fn is_ack(envelope: &Envelope) -> bool {
    matches!(envelope.message, Message::Have { .. })
}

#[test]
fn a_duplicate_is_acknowledged_during_a_sync_and_causes_no_record() {
    let mut lab = Lab::new(2);
    lab.put(1, "key", "value", &nobody());
    let push = lab.flight[0].message.clone();
    lab.deliver(has_keys);
    lab.delay_disk(2, Duration::MAX);
    lab.submit(2, put("own", Some("value"), Copies::One, &nobody()));

    lab.receive(1, 2, push);
    assert_eq!(lab.count(is_ack), 2, "one for the push, and one for its duplicate");

    lab.meet(&[1, 2]);
    assert_eq!(lab.unsynced(2).count(), 1, "responses to probes cause no record either");
}

#[test]
fn a_relayed_push_is_acknowledged_to_its_author() {
    let mut lab = Lab::new(3);
    let push = lab.put_unsent(3, "value").remove(0);
    let Message::Tell(changes) = push.message else { panic!("it is no push") };

    lab.receive(1, 2, Message::Answer { round: RESENT_PUSH, vouches: false, changes });
    assert_eq!(lab.count(|envelope| is_ack(envelope) && envelope.to == 3), 1);
}

#[test]
fn a_push_does_not_replace_the_acknowledgement_of_a_later_record() {
    let mut lab = Lab::new(2);
    lab.delay_disk(2, Duration::MAX);
    lab.submit(2, put("own", Some("value"), Copies::One, &nobody()));
    let tag = lab.submit(1, put("key", Some("value"), Copies::All, &nobody()));
    lab.deliver(has_keys);

    lab.delay_disk(2, Duration::ZERO);
    lab.deliver(|envelope| envelope.to == 1);
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
}

/// Node 1 reports one write of each origin, and then two. Returns the number of requests for gaps.
fn requests_for_growing_gaps(mut lab: Lab, origins: &[(Origin, u64)]) -> usize {
    for writes in [1, 2] {
        let counts: Vec<_> = origins.iter().map(|(origin, _)| (*origin, writes)).collect();
        lab.receive(1, 2, Message::Have { seen: clocks(&counts) });
        lab.work(INTERVAL);
    }
    lab.count(asks_for_gap)
}

/// Node 2 has requested a lost push, and needed the response.
fn after_useful_response() -> Lab {
    let mut lab = Lab::new(2);
    lab.flight = lab.put_unsent(1, "value").split_off(1);
    lab.deliver(|_| true);
    lab
}

#[test]
fn a_growing_gap_is_requested_again_only_after_a_useful_response() {
    assert_eq!(requests_for_growing_gaps(Lab::new(2), &incarnations(1, 1)), 1);
    assert_eq!(requests_for_growing_gaps(after_useful_response(), &incarnations(1, 1)), 2);
}

/// The guide states this limit.
#[test]
fn at_most_256_gaps_are_requested_concurrently() {
    let own_and_relayed = [incarnations(1, 300), incarnations(3, 100)].concat();
    assert_eq!(requests_for_growing_gaps(after_useful_response(), &own_and_relayed), 256);
}

/// One gap is requested, and the other one waits.
#[test]
fn the_rejection_of_another_request_starts_no_transfer() {
    let mut lab = Lab::new(2);
    lab.flight = lab.put_unsent(1, "value");
    lab.flight.remove(5);
    lab.flight.remove(0);
    lab.deliver(has_keys);

    lab.receive(2, 1, ask(GAP));
    lab.deliver(|envelope| envelope.to == 2);
    assert_eq!(lab.count(asks_for_transfer), 0);
}

#[test]
fn the_next_probe_reveals_a_lost_response_however_rare_anti_entropy_is() {
    for (compare_every, within) in [(INTERVAL, INTERVAL / 2), (100 * INTERVAL, INTERVAL)] {
        let mut lab = Lab::with(2, |config| config.compare_every = compare_every);
        lab.work(INTERVAL / 2);
        lab.flight = lab.put_unsent(1, "value").split_off(1);
        lab.deliver(has_keys);
        lab.flight.clear();

        lab.work(within);
        lab.deliver(|_| true);
        assert_eq!(lab.status(2).keys, KEYS.len(), "anti-entropy every {compare_every:?}");
    }
}

/// The first push is lost. The others arrive, and then one delta with all writes.
#[test]
fn early_pushes_that_a_delta_has_covered_cause_no_record() {
    let mut lab = Lab::new(2);
    lab.flight = lab.put_unsent(1, "value").split_off(1);
    lab.delay_disk(2, Duration::MAX);
    lab.receive(2, 1, ask(ONE_CHUNK | 1));
    lab.deliver(has_keys);
    assert_eq!(lab.unsynced(2).count(), 1);
}
