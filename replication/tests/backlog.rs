//! Commands that wait. Each continues as soon as it can, whatever the others wait for.

use core::time::Duration;

use quorate_machine::Tag;
use quorate_replication::{
    Clock, Seen,
    store::{Copies, Event, Message, Refusal},
};

use crate::lab::{Envelope, Lab, clock, get, got, has_keys, nobody, put, put_large, refusal};

const SECOND: Duration = Duration::from_secs(1);
/// A value of this size fills any window.
const HUGE: usize = 32 << 20;

fn has_succeeded(lab: &Lab, tag: Tag) -> bool {
    matches!(lab.outcome(tag), Some(Event::Got { .. } | Event::Stored { .. }))
}

fn values_read(lab: &Lab, tag: Tag) -> Option<Vec<String>> {
    lab.outcome(tag).map(|event| got(event).0)
}

/// Submits a read, a write and a deletion to node 1.
fn submit_each_kind(lab: &mut Lab, copies: Copies, seen: &Seen) -> [Tag; 3] {
    let commands = [get("a", copies, seen), put("b", Some("v"), copies, seen), put("c", None, copies, seen)];
    commands.map(|command| lab.submit(1, command))
}

/// Gives each node a write of each other one.
fn make_origins_known(lab: &mut Lab) {
    for id in lab.all() {
        lab.put(id, "earlier", "v", &nobody());
    }
    lab.deliver(|_| true);
}

/// Delivers the probes of node 1 to this peer, and the responses.
fn probe(lab: &mut Lab, peer: u64) {
    let is_request = |envelope: &Envelope| matches!(envelope.message, Message::Ask { .. });
    lab.deliver(|envelope| envelope.from == 1 && envelope.to == peer && is_request(envelope));
    lab.deliver(|envelope| envelope.from == peer && envelope.to == 1);
}

#[test]
pub(crate) fn commands_that_wait_for_a_dead_node_delay_no_others() {
    let mut lab = Lab::new(3);
    make_origins_known(&mut lab);
    let on_dead_node = lab.put(3, "third", "v", &nobody());
    let on_live_node = lab.put(2, "second", "v", &nobody());

    let blocked = [
        submit_each_kind(&mut lab, Copies::All, &nobody()),
        submit_each_kind(&mut lab, Copies::Majority, &on_dead_node),
        submit_each_kind(&mut lab, Copies::One, &on_dead_node),
    ];
    let others = [
        submit_each_kind(&mut lab, Copies::Majority, &nobody()),
        submit_each_kind(&mut lab, Copies::Majority, &on_live_node),
        submit_each_kind(&mut lab, Copies::One, &on_live_node),
    ];
    lab.deliver_among(&[1, 2]);
    assert!(others.as_flattened().iter().all(|tag| has_succeeded(&lab, *tag)));
    assert_eq!(lab.status(1).requests, blocked.as_flattened().len());

    lab.meet(&[1, 2, 3]);
    assert!(blocked.as_flattened().iter().all(|tag| has_succeeded(&lab, *tag)));
}

#[test]
pub(crate) fn a_session_does_not_wait_behind_one_that_has_seen_more() {
    let mut lab = Lab::new(2);
    make_origins_known(&mut lab);
    let less = lab.put(2, "key", "first", &nobody());
    let first_push = lab.flight.pop().expect("the write is pushed");
    let more = lab.put(2, "key", "second", &less);

    let older = lab.submit(1, get("key", Copies::One, &more));
    let newer = [&less, &less].map(|seen| lab.submit(1, get("key", Copies::One, seen)));
    lab.receive(2, 1, first_push.message);
    for read in newer {
        assert_eq!(values_read(&lab, read).expect("its write has arrived"), ["first"]);
    }
    assert_eq!(lab.outcome(older), None);

    lab.deliver(has_keys);
    assert_eq!(values_read(&lab, older).expect("its write has arrived"), ["second"]);
}

#[test]
pub(crate) fn a_session_waits_for_the_first_writes_of_a_new_origin() {
    let mut lab = Lab::new(3);
    let on_second = lab.put(2, "second", "v", &nobody());
    let on_third = lab.put(3, "third", "v", &nobody());
    let older = lab.submit(1, get("third", Copies::One, &on_third));
    let newer = lab.submit(1, get("second", Copies::One, &on_second));

    lab.deliver(|envelope| !envelope.involves(3));
    assert_eq!(values_read(&lab, newer).expect("its write has arrived"), ["v"]);
    assert_eq!(lab.outcome(older), None);

    lab.deliver_among(&[1, 3]);
    assert_eq!(values_read(&lab, older).expect("its write has arrived"), ["v"]);
}

#[test]
pub(crate) fn each_command_times_out_at_its_own_deadline() {
    let mut lab = Lab::new(3);
    let session = lab.put(3, "other", "v", &nobody());
    let gap = Duration::from_millis(10);
    let commands = [
        get("key", Copies::All, &nobody()),
        put("key", Some("v"), Copies::Majority, &nobody()),
        get("key", Copies::One, &session),
        get("key", Copies::Majority, &nobody()),
    ];
    let tags = commands.map(|command| {
        lab.work(gap);
        lab.submit(1, command)
    });

    lab.work(Duration::from_millis(2_960)); // one gap before the first deadline
    for tag in tags {
        assert_eq!(lab.outcome(tag), None);
        lab.work(gap);
        assert!(lab.outcome(tag).is_some());
    }
}

#[test]
pub(crate) fn held_writes_are_issued_in_the_order_of_their_submission() {
    let window = 4 << 20;
    let mut lab = Lab::with(2, |config| config.value_bytes_max = window);
    lab.submit(1, put_large("large", window, Copies::All));

    let held = ["a", "b", "c"].map(|value| lab.submit(1, put("key", Some(value), Copies::All, &nobody())));
    assert!(lab.values(1, "key").is_empty(), "the window is full");

    lab.deliver_among(&[1, 2]);
    assert!(held.iter().all(|tag| has_succeeded(&lab, *tag)));
    assert_eq!(lab.values(1, "key"), ["a", "b", "c"]);
}

#[test]
fn a_held_deletion_does_not_starve_behind_later_writes() {
    let window = 4 << 20;
    let mut lab = Lab::with(2, |config| config.value_bytes_max = 4 * window);
    let seen = lab.put(1, "key", "v", &nobody());
    lab.deliver(|_| true);

    // While the deletion reads its key, a later write fills the window, and another one is held.
    lab.submit(1, put("key", None, Copies::All, &seen));
    for bytes in [window, 4 * window] {
        lab.submit(1, put_large(bytes, bytes, Copies::All));
    }
    while lab.status(1).requests == 3 {
        let Envelope { from, to, message } = lab.flight.remove(0);
        lab.receive(from, to, message);
    }
    assert!(lab.values(1, "key").is_empty(), "the deletion is next");
}

#[test]
fn a_held_write_survives_the_timeout_of_an_earlier_one() {
    let window = 4 << 20;
    let mut lab = Lab::with(2, |config| config.value_bytes_max = window);

    let first = lab.submit(1, put_large("first", window, Copies::All));
    lab.work(Duration::from_millis(2_900));
    let held = lab.submit(1, put("key", Some("v"), Copies::All, &nobody()));
    lab.work(Duration::from_millis(100));
    assert_eq!(lab.outcome(first), Some(Event::Unknown { tag: first }));

    // The load goes on, and the link recovers.
    lab.submit(1, put_large("next", window, Copies::All));
    lab.deliver_among(&[1, 2]);
    assert!(has_succeeded(&lab, held), "{:?}", lab.outcome(held));
}

/// A write on node 1 would exceed `siblings_max`, and node 3 never responds to its read. Returns the token of the
/// value that is in its way.
fn with_a_write_that_waits_for_a_merge() -> (Lab, Seen) {
    let mut lab = Lab::with(3, |config| {
        config.siblings_max = 1;
        config.message_bytes_max = 400;
    });
    let seen = lab.put(1, "key", "old", &nobody());
    lab.meet(&[1, 2, 3]);

    lab.submit(1, put("key", Some("new"), Copies::All, &nobody()));
    lab.deliver_among(&[1, 2]);
    assert_eq!(lab.values(1, "key"), ["old"]);
    (lab, seen)
}

#[test]
pub(crate) fn a_write_is_issued_once_any_node_has_removed_the_siblings_in_its_way() {
    for node in [1, 2] {
        let (mut lab, seen) = with_a_write_that_waits_for_a_merge();
        lab.delete(node, "key", &seen);
        lab.deliver_among(&[1, 2]);
        assert_eq!(lab.values(1, "key"), ["new"], "deleted on node {node}");
    }
}

#[test]
pub(crate) fn a_write_is_issued_once_a_transfer_has_removed_the_siblings_in_its_way() {
    let (mut lab, seen) = with_a_write_that_waits_for_a_merge();
    lab.delete(2, "key", &seen);
    lab.put_unsent(2, "fills further chunks");
    lab.restart(2); // so it cannot send its pushes again

    lab.meet_repeatedly(&[1, 2], 2);
    assert_eq!(lab.values(1, "key"), ["new"]);
}

#[test]
pub(crate) fn reads_of_one_key_complete_although_an_older_one_has_timed_out() {
    let mut lab = Lab::new(3);
    lab.delay_disk(2, Duration::from_millis(3_500));
    lab.put(1, "key", "v", &nobody());
    let read = || get("key", Copies::Majority, &nobody());

    let oldest = lab.submit(1, read());
    lab.deliver_among(&[1, 2]);
    lab.work(SECOND);
    let at_all = lab.submit(1, get("key", Copies::All, &nobody()));
    let later = [lab.submit(1, read()), lab.submit(1, read())];
    let of_another_key = lab.submit(1, get("other", Copies::Majority, &nobody()));
    lab.deliver_among(&[1, 2]);
    assert!(has_succeeded(&lab, of_another_key));

    lab.work(2 * SECOND);
    assert_eq!(lab.outcome(oldest).as_ref().and_then(refusal), Some(Refusal::NoAnswer));
    assert_eq!(lab.status(1).requests, 3);

    lab.work(Duration::from_millis(600));
    lab.deliver_among(&[1, 2]);
    assert!(later.iter().all(|tag| has_succeeded(&lab, *tag)));
    assert_eq!(lab.outcome(at_all), None);
}

#[test]
pub(crate) fn a_read_does_not_wait_behind_one_of_a_higher_level_or_another_key() {
    let mut lab = Lab::new(3);
    lab.delay_disk(3, 60 * SECOND);
    lab.put(1, "a", "v", &nobody());
    let first_push = lab.flight.iter().find(|envelope| envelope.to == 2).expect("a push").clone();
    lab.put(1, "b", "v", &nobody());

    let commands = [("a", Copies::All), ("b", Copies::Majority), ("a", Copies::Majority)];
    let [.., read] = commands.map(|(key, copies)| lab.submit(1, get(key, copies, &nobody())));
    probe(&mut lab, 2);
    probe(&mut lab, 3);
    assert_eq!(lab.status(1).requests, 3);

    lab.receive(1, 2, first_push.message);
    lab.deliver(|envelope| envelope.to == 1);
    assert!(has_succeeded(&lab, read));
    assert_eq!(lab.status(1).requests, 2);
}

#[test]
pub(crate) fn a_read_completes_when_a_peer_that_has_its_value_responds() {
    let mut lab = Lab::new(3);
    lab.put(1, "key", "v", &nobody());
    lab.deliver_among(&[1, 3]);

    let read = lab.submit(1, get("key", Copies::Majority, &nobody()));
    probe(&mut lab, 2);
    assert_eq!(lab.outcome(read), None);
    probe(&mut lab, 3);
    assert!(has_succeeded(&lab, read));
}

#[test]
pub(crate) fn a_read_completes_when_its_own_node_begins_to_count() {
    let mut lab = Lab::new(6);
    lab.put(1, "key", "v", &nobody());
    lab.deliver_among(&[1, 2, 3]);

    // Node 5 responds to a probe from before the read. That only lets node 1 count again.
    lab.restart_with(1, &[1, 2, 3, 4, 5]);
    lab.deliver(|envelope| envelope.to == 5);
    let read = lab.submit(1, get("key", Copies::Majority, &nobody()));
    for peer in [2, 3, 4] {
        probe(&mut lab, peer);
    }
    assert_eq!(lab.outcome(read), None);

    lab.deliver(|envelope| envelope.from == 5 && envelope.to == 1);
    assert!(has_succeeded(&lab, read));
}

#[test]
pub(crate) fn a_read_completes_when_the_tombstone_that_it_waits_for_is_purged() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "v", &nobody());
    lab.delete(1, "key", &seen);
    lab.deliver_among(&[1, 2]);

    // The response and an overtaken acknowledgement both wait for a sync, during which the purge begins.
    let sync = Duration::from_millis(150);
    lab.delay_disk(1, sync);
    lab.submit(1, put("other", Some("v"), Copies::One, &nobody()));
    let read = lab.submit(1, get("key", Copies::Majority, &nobody()));
    probe(&mut lab, 2);
    lab.receive(2, 1, Message::Have { seen: clock(lab.origin(1), 1) });
    lab.work(sync);
    assert_eq!(lab.outcome(read), None);

    lab.work(sync);
    assert_eq!(values_read(&lab, read), Some(vec![]));
}

#[test]
pub(crate) fn a_write_is_issued_once_a_new_origin_is_durable() {
    let mut lab = Lab::new(2);
    lab.put(1, "earlier", "v", &nobody());

    lab.delay_disk(1, SECOND);
    lab.receive(2, 1, Message::Have { seen: clock(lab.origin(1), 9) }); // reveals that the disk has lost writes
    let write = lab.submit(1, put("key", Some("v"), Copies::One, &nobody()));
    assert_eq!(lab.status(1).origin, None);

    lab.work(2 * SECOND);
    assert!(has_succeeded(&lab, write));
}

/// The write leaves the queue of the window to read its key, and the next one takes its place in the window.
#[test]
pub(crate) fn a_held_write_is_not_rejected_for_siblings_while_its_window_is_full_again() {
    let mut lab = Lab::with(2, |config| {
        config.value_bytes_max = 16 << 20;
        config.siblings_max = 1;
    });
    let first = lab.submit(1, put_large("first", 4 << 20, Copies::All));
    let held = lab.submit(1, put("key", Some("new"), Copies::All, &nobody()));
    let second = lab.submit(1, put_large("second", 16 << 20, Copies::All));
    let sibling = lab.put(1, "key", "old", &nobody());

    // Node 2 acknowledges the first write and the sibling. The second write is issued, but not yet durable.
    lab.delay_disk(1, SECOND);
    lab.deliver_among(&[1, 2]);
    assert!(has_succeeded(&lab, first));
    assert_eq!(lab.unsynced(1).count(), 1);

    // Node 2 responds to the read of the held write, but the second write does not reach it.
    lab.work(Duration::from_millis(100));
    probe(&mut lab, 2);
    lab.delay_disk(1, Duration::ZERO);
    assert_eq!(lab.outcome(second), None);
    assert_eq!(lab.outcome(held), None);

    lab.delete(1, "key", &sibling);
    lab.deliver_among(&[1, 2]);
    assert!(has_succeeded(&lab, held));
    assert_eq!(lab.values(1, "key"), ["new"]);
}

#[test]
fn held_writes_of_different_levels_are_issued_in_the_order_of_their_submission() {
    let mut lab = Lab::with(2, |config| config.value_bytes_max = HUGE);
    lab.submit(1, put_large("first", HUGE, Copies::All));
    lab.submit(1, put_large("second", HUGE, Copies::Majority));
    lab.submit(1, put("key", Some("a"), Copies::All, &nobody()));
    lab.submit(1, put("key", Some("b"), Copies::Majority, &nobody()));
    assert!(lab.values(1, "key").is_empty(), "both writes are held");

    lab.receive(2, 1, Message::Have { seen: clock(lab.origin(1), 2) });
    assert_eq!(lab.values(1, "key"), ["a", "b"]);
}

#[test]
fn anti_entropy_probes_all_peers_while_a_command_waits() {
    let mut lab = Lab::new(3);
    lab.submit(1, put("key", Some("v"), Copies::All, &nobody()));
    lab.work(SECOND / 10);

    let probes = lab.flight.iter().filter(|envelope| envelope.from == 1 && !has_keys(envelope));
    assert_eq!(probes.map(|probe| probe.to).collect::<Vec<_>>(), [2, 3]);
}

/// The first write times out after 3 s, when the held one has 2 s left.
#[test]
fn after_a_timeout_any_message_rejects_the_held_writes() {
    let mut lab = Lab::with(2, |config| config.value_bytes_max = HUGE);
    lab.submit(1, put_large("first", HUGE, Copies::All));
    lab.work(2 * SECOND);
    let held = lab.submit(1, put("key", Some("v"), Copies::All, &nobody()));
    lab.work(SECOND);
    assert_eq!(lab.outcome(held), None);

    lab.receive(2, 1, Message::Have { seen: Clock::default() });
    assert_eq!(lab.outcome(held).as_ref().and_then(refusal), Some(Refusal::Busy));
}
