//! Nodes that have lost their disks, or start from the wrong one.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Durable, NodeId};
use quorate_replication::store::{
    Command, Config, Copies, Image, Message, Record, RecordError, RecoverError, Refusal, Store,
};
use quorate_subjects::replication::store::started_lab;

use crate::lab::{Envelope, Lab, RESENT_PUSH, asks_for_next_part, get, got, nobody, put, refusal, stored};

#[test]
pub(crate) fn a_node_that_lost_its_disk_gets_everything_and_a_new_origin() {
    let mut lab = Lab::new(2);
    lab.put(1, "key", "value", &nobody());
    let first = lab.status(1).origin;
    lab.meet(&[1, 2]);
    lab.wipe(1);
    lab.put(1, "key", "after", &nobody());
    assert!(!lab.has_reported_loss(1));
    let second = lab.status(1).origin;
    lab.meet(&[1, 2]);
    assert_eq!(lab.status(1).origin, second, "the lost writes are not of this origin");
    assert!(lab.has_reported_loss(1));
    assert_ne!(lab.status(1).origin, first);
    let mut values = lab.values(2, "key");
    values.sort();
    assert_eq!(values, ["after", "value"], "the new write is no old one");
    assert_eq!(lab.values(1, "key"), lab.values(2, "key"));
}

/// Only node 3 has the last write that node 1 has lost. If node 1 reused its dot for another write, node 3
/// would ignore that.
#[test]
pub(crate) fn a_node_with_an_old_backup_of_its_disk_takes_a_new_origin() {
    let mut lab = Lab::new(3);
    lab.put(1, "key", "one", &nobody());
    let copy = lab.image(1);
    lab.put(1, "key", "two", &nobody());
    lab.deliver_among(&[1, 2, 3]);
    lab.put(1, "key", "three", &nobody());
    lab.deliver_among(&[1, 3]);
    lab.start_from(1, copy);
    lab.deliver_among(&[1, 2]);
    assert!(lab.has_reported_loss(1));
    lab.put(1, "key", "four", &nobody());
    lab.meet(&[1, 2, 3]);
    for id in 1..=3 {
        let mut values = lab.values(id, "key");
        values.sort();
        assert_eq!(values, ["four", "one", "three", "two"], "node {id}");
    }
}

/// Nodes 1 and 2 have stored a write. Then node 2 loses its disk. Nodes 2 and 3 are a majority, but know
/// nothing of it.
#[test]
pub(crate) fn a_node_that_lost_its_disk_vouches_for_no_read_until_all_have_answered() {
    let mut lab = Lab::new(3);
    stored(lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]));
    lab.wipe(2);
    for reader in [2, 3] {
        let read = lab.run(reader, get("key", Copies::Majority, &nobody()), &[2, 3]);
        assert_eq!(refusal(&read), Some(Refusal::NoAnswer), "node {reader}");
    }
    assert!(!lab.status(2).vouches);
    lab.restart(2);
    assert!(!lab.status(2).vouches, "a restart changes nothing");
    lab.meet(&[1, 2, 3]);
    assert!(lab.status(2).vouches);
    let read = lab.run(3, get("key", Copies::Majority, &nobody()), &[2, 3]);
    assert_eq!(got(read).0, ["value"]);
}

#[test]
pub(crate) fn a_chunk_of_a_response_is_no_response() {
    let mut lab = Lab::with(2, |config| config.message_bytes_max = 1);
    lab.put_all(1, "value");
    lab.meet(&[1, 2]);
    lab.wipe(2);
    lab.deliver(|envelope| !asks_for_next_part(envelope));
    assert!(lab.flight.iter().any(asks_for_next_part), "it has got the first part");
    assert!(!lab.status(2).vouches);
    lab.deliver_among(&[1, 2]);
    assert!(lab.status(2).vouches);
}

#[test]
pub(crate) fn an_answer_to_an_earlier_incarnation_does_not_count() {
    let mut lab = Lab::new(3);
    let is_answer = |envelope: &Envelope| {
        (envelope.from, envelope.to) == (1, 2) && matches!(envelope.message, Message::Answer { .. })
    };
    while !lab.flight.iter().any(is_answer) {
        lab.flight.clear();
        lab.pass();
        lab.deliver(|envelope| matches!(envelope.message, Message::Ask { .. }));
    }
    lab.flight.retain(is_answer);
    let late = lab.flight.remove(0);
    lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]);

    // Each process begins with a random round, which may be above or below that of the response.
    for _ in 0..8 {
        lab.wipe(2);
        lab.receive(1, 2, late.message.clone());
        lab.meet(&[2, 3]);
        assert!(!lab.status(2).vouches, "node 1 has not answered");
    }
}

#[test]
pub(crate) fn a_write_of_a_majority_survives_the_loss_of_a_disk() {
    for lost in 1..=3 {
        let mut lab = Lab::new(3);
        stored(lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]));
        lab.wipe(lost);
        lab.meet(&[1, 2, 3]);
        for reader in 1..=3 {
            let read = lab.run(reader, get("key", Copies::Majority, &nobody()), &[1, 2, 3]);
            assert_eq!(got(read).0, ["value"], "node {reader}, after node {lost} lost its disk");
        }
    }
}

#[test]
pub(crate) fn a_node_does_not_start_from_the_disk_of_another_one() {
    let lab = Lab::new(2);
    let images = [1, 2].map(|id| lab.image(id));
    assert_eq!(images.map(|image| lab.accepts(1, image)), [Ok(()), Err(RecoverError::OtherNode)]);
}

/// Its writes were on one disk only.
#[test]
pub(crate) fn a_client_that_has_seen_lost_writes_is_rejected_until_it_starts_over() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "value", &nobody());
    lab.flight.clear();
    lab.wipe(1);
    for id in 1..=2 {
        let read = lab.run(id, get("key", Copies::One, &seen), &[1, 2]);
        assert_eq!(refusal(&read), Some(Refusal::NoAnswer));
        assert_eq!(lab.values(id, "key"), [""; 0]);
    }
}

/// Node 3 is permanently down. The others are restarted without it, and then with node 4.
#[test]
pub(crate) fn a_member_is_replaced_by_a_new_one() {
    let mut lab = Lab::with(4, |config| {
        let third = if config.id == NodeId(4) { 4 } else { 3 };
        config.members = [1, 2, third].map(NodeId).to_vec();
    });
    let seen = lab.put(1, "old", "value", &nobody());
    stored(lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2, 3]));
    lab.meet(&[1, 2, 3]);
    let late = lab.put(3, "late", "value", &seen);
    let message = lab.flight[0].message.clone();
    lab.delete(1, "old", &seen);
    lab.meet(&[1, 2]);
    assert_eq!((lab.status(1).tombstones, lab.status(4).keys), (1, 0));

    for members in [&[1, 2][..], &[1, 2, 4]] {
        for id in 1..=2 {
            lab.restart_with(id, members);
            lab.meet(&[1, 2, 4]);
        }
        lab.meet(&[1, 2, 4]);
    }
    lab.receive(3, 1, message);
    lab.meet(&[1, 2, 4]);
    for id in [1, 2, 4] {
        assert_eq!((lab.values(id, "key"), lab.status(id).keys), (vec!["value".to_owned()], 1), "node {id}");
    }
    assert!(lab.status(4).vouches);
    assert_eq!(got(lab.run(4, get("key", Copies::Majority, &nobody()), &[2, 4])).0, ["value"]);
    assert_eq!(refusal(&lab.run(4, get("late", Copies::One, &late), &[1, 2, 4])), Some(Refusal::NoAnswer));
}

/// Node 1 is rolled back by two writes, of which node 2 has received only the second. Returns that push.
fn roll_back_before_an_early_push(lab: &mut Lab) -> Message {
    let backup = lab.image(1);
    lab.put_lost(1, "lost", "value");
    lab.put(1, "stale", "value", &nobody());
    let push = lab.flight[0].message.clone();
    lab.deliver(|envelope| envelope.to == 2);

    lab.start_from(1, backup);
    lab.deliver(|_| true);
    push
}

fn assert_new_writes_arrive(lab: &mut Lab) {
    lab.put(1, "first", "value", &nobody());
    lab.put(1, "second", "value", &nobody());
    lab.deliver(|_| true);
    assert_eq!(lab.values(2, "second"), ["value"]);
    assert_eq!(lab.values(2, "stale"), [""; 0]);
}

#[test]
pub(crate) fn an_early_push_from_before_a_rollback_does_not_replace_a_new_write() {
    let mut lab = Lab::new(2);
    roll_back_before_an_early_push(&mut lab);
    assert_new_writes_arrive(&mut lab);
}

/// A response to a request for a gap arrives after the transfer that has shown its write to be lost.
#[test]
pub(crate) fn a_late_response_from_before_a_rollback_does_not_replace_a_new_write() {
    let mut lab = Lab::new(2);
    let Message::Tell(changes) = roll_back_before_an_early_push(&mut lab) else { panic!("it is no push") };
    lab.receive(1, 2, Message::Answer { round: RESENT_PUSH, vouches: false, changes });
    lab.work(Duration::from_millis(100));
    assert_new_writes_arrive(&mut lab);
}

#[test]
fn the_early_pushes_of_a_lost_disk_are_freed() {
    let mut lab = Lab::new(2);
    lab.put_lost(1, "lost", "value");
    let value = Bytes::from(vec![7; 1_000]);
    let key = "early".into();
    lab.write(1, Command::Put { key, value: Some(value.clone()), copies: Copies::One, seen: nobody() });
    lab.deliver(|envelope| envelope.to == 2);

    lab.wipe(1);
    assert!(!value.is_unique(), "node 2 holds the push");
    lab.meet(&[1, 2]);
    assert!(value.is_unique());
}

/// The third node's new clocks wait for writes on a longer link, so an inbox is never empty.
#[test]
pub(crate) fn the_early_pushes_of_a_lost_disk_are_freed_under_load() {
    const MILLI: Duration = Duration::from_millis(1);

    let ids = [0, 1, 2].map(NodeId);
    let [_, writer, wiped] = ids;
    let write = |key: &str| put(key.to_owned(), Some("value"), Copies::One, &nobody());
    let mut lab = started_lab(0, ids.map(|id| Config::new(id, ids)));
    lab.run(1_000 * MILLI);

    let value = Bytes::from(vec![7; 600]);
    lab.lose(|_, _, _| true);
    lab.submit(wiped, write("lost"));
    lab.run(MILLI);
    lab.lose(|_, _, _| false);
    let key = "early".into();
    lab.submit(wiped, Command::Put { key, value: Some(value.clone()), copies: Copies::One, seen: nobody() });
    lab.run(MILLI);
    lab.crash(wiped);
    lab.replace_disk(wiped, Image::default());
    lab.run(1_000 * MILLI);
    lab.lost();
    assert!(!value.is_unique(), "the others hold the push");

    lab.delay(move |from, to, _| if from == wiped || to == wiped { 5 * MILLI } else { 50 * MILLI });
    for id in ids {
        lab.delay_disk(id, 5 * MILLI);
    }
    for nth in 0..1_000 {
        lab.submit(writer, write(&format!("a{nth}")));
        if nth == 300 {
            lab.start(wiped, Config::new(wiped, ids)).expect("the defaults are valid");
        }
        if nth >= 300 {
            lab.submit(wiped, write(&format!("b{nth}")));
        }
        lab.run(MILLI);
    }

    lab.take_events();
    assert!(value.is_unique());
}

#[test]
fn an_image_takes_the_values_of_a_delta_unless_the_wal_lacks_an_earlier_one() {
    let from = NodeId(1);
    let image_with = |nth_push, value| {
        let push = Lab::new(2).put_unsent(1, value).remove(nth_push);
        let Message::Tell(changes) = push.message else { panic!("it is no push") };
        let mut image = Image::default();
        Store::absorb(&mut image, Record::Learned { from, is_answer: false, changes }).map(|()| image)
    };

    assert_ne!(image_with(0, "one"), image_with(0, "two"), "the images differ only in a value");
    assert_eq!(image_with(1, "one"), Err(RecordError::Gap { from }.into()));
}
