//! Deleted values stay deleted, whatever happens to messages and disks.

use core::time::Duration;

use quorate_machine::NodeId;
use quorate_replication::{
    Seen,
    store::{Config, Copies, Message, Refusal},
};
use quorate_subjects::replication::store::started_lab;

use crate::lab::{KEYS, Lab, get, got, nobody, put, refusal, stored};

/// All three nodes have the value "old", which node 1 has written. Returns the token of its client.
fn with_old_value() -> (Lab, Seen) {
    let mut lab = Lab::new(3);
    let seen = lab.put(1, "key", "old", &nobody());
    lab.meet(&[1, 2, 3]);
    (lab, seen)
}

#[test]
pub(crate) fn a_deletion_without_a_read_is_rejected() {
    let mut lab = Lab::new(2);
    let _ = lab.put(1, "key", "value", &nobody());
    let other = lab.put(1, "other", "value", &nobody());
    for seen in [nobody(), other] {
        let deletion = lab.run(1, put("key", None, Copies::One, &seen), &[1]);
        assert_eq!(refusal(&deletion), Some(Refusal::Unread));
        assert_eq!(lab.values(1, "key"), ["value"]);
    }
}

/// Node 3 has missed a write of the majority. Of that key it has nothing, or only an earlier deletion.
#[test]
pub(crate) fn a_lagging_node_confirms_no_deletion_of_unread_values() {
    for (copies, was_deleted) in
        [Copies::Majority, Copies::All].into_iter().flat_map(|c| [(c, false), (c, true)])
    {
        let mut lab = Lab::new(3);
        if was_deleted {
            let seen = lab.put(3, "key", "old", &nobody());
            lab.delete(3, "key", &seen);
        }
        stored(lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]));
        let delete = || put("key", None, copies, &nobody());
        assert_eq!(refusal(&lab.run(3, delete(), &[3])), Some(Refusal::NoAnswer));
        let tag = lab.submit(3, delete());
        lab.meet(&[1, 2, 3]);
        assert_eq!(lab.outcome(tag).as_ref().and_then(refusal), Some(Refusal::Unread));
        assert_eq!(lab.values(3, "key"), ["value"]);
    }
}

/// All nodes have "old", and node 3 misses its replacement. Returns the token of a client that knows only "old".
fn node_3_misses(next: Option<&'static str>) -> (Lab, Seen) {
    let mut lab = Lab::new(3);
    let seen = stored(lab.run(1, put("key", Some("old"), Copies::All, &nobody()), &[1, 2, 3]));
    stored(lab.run(1, put("key", next, Copies::Majority, &seen), &[1, 2]));
    assert_eq!(lab.values(3, "key"), ["old"]);
    (lab, seen)
}

#[test]
pub(crate) fn every_node_rejects_the_deletion_of_an_overwritten_value() {
    for (id, copies) in [1, 3].into_iter().flat_map(|id| [(id, Copies::Majority), (id, Copies::All)]) {
        let (mut lab, seen) = node_3_misses(Some("new"));
        let outcome = lab.run(id, put("key", None, copies, &seen), &[1, 2, 3]);
        assert_eq!(refusal(&outcome), Some(Refusal::Unread), "node {id}, {copies:?}");
    }
}

#[test]
pub(crate) fn every_node_confirms_the_deletion_of_a_deleted_key() {
    for id in [1, 3] {
        let (mut lab, _) = node_3_misses(None);
        stored(lab.run(id, put("key", None, Copies::Majority, &nobody()), &[1, 2, 3]));
    }
}

/// Node 3 is down, so the tombstones of both other nodes stay.
#[test]
pub(crate) fn tombstones_are_not_siblings() {
    let mut lab = Lab::with(3, |config| config.siblings_max = 2);
    for id in [2, 1] {
        let seen = stored(lab.run(id, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]));
        stored(lab.run(id, put("key", None, Copies::Majority, &seen), &[1, 2]));
    }
    assert_eq!(lab.status(2).tombstones, 2);
    let seen = lab.put(2, "key", "first", &nobody());
    lab.delay_disk(2, Duration::MAX);
    lab.submit(2, put("key", None, Copies::One, &seen));
    lab.submit(2, put("key", Some("second"), Copies::One, &nobody()));
    lab.delay_disk(2, Duration::ZERO);
    assert_eq!(lab.values(2, "key"), ["second"]);
}

/// Node 3 is down, so no tombstone is purged. Each round has two concurrent deletions.
#[test]
pub(crate) fn a_key_has_one_tombstone_per_deleting_node() {
    let mut lab = Lab::new(3);
    for _ in 0..5 {
        let seen = stored(lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1, 2]));
        lab.delay_disk(1, Duration::MAX);
        lab.submit(1, put("key", None, Copies::One, &seen));
        lab.submit(1, put("key", None, Copies::One, &seen));
        lab.delay_disk(1, Duration::ZERO);
        lab.deliver_among(&[1, 2]);
    }
    assert_eq!([lab.status(1).tombstones, lab.status(2).tombstones], [1, 1]);
}

/// Another client keeps rewriting a sibling, so node 1 is always one write ahead of the acknowledgements.
#[test]
pub(crate) fn steady_writes_of_a_key_do_not_starve_its_deletion() {
    let mut lab = Lab::new(3);
    let seen = stored(lab.run(1, put("key", Some("old"), Copies::All, &nobody()), &[1, 2, 3]));
    let tag = lab.submit(1, put("key", None, Copies::Majority, &seen));
    let mut writer = nobody();
    for _ in 0..10 {
        let sent = core::mem::take(&mut lab.flight);
        writer = lab.put(1, "key", "new", &writer);
        lab.receive_all(sent);
    }
    stored(lab.outcome(tag).expect("an outcome after two round trips"));
}

/// Only node 1 has the first deletion when its client retries with more replicas.
#[test]
pub(crate) fn a_retried_deletion_is_on_as_many_nodes_as_it_asks_for() {
    let (mut lab, seen) = with_old_value();
    lab.delete(1, "key", &seen);
    lab.flight.clear();
    let tag = lab.submit(1, put("key", None, Copies::All, &seen));
    while lab.outcome(tag).is_none() {
        match lab.flight.pop() {
            Some(envelope) => lab.receive(envelope.from, envelope.to, envelope.message),
            None => lab.pass(),
        }
    }
    stored(lab.outcome(tag).expect("an outcome"));
    assert_eq!([lab.values(2, "key"), lab.values(3, "key")], [[""; 0]; 2]);
}

/// Node 2 has not seen the deletion, so node 1 keeps it.
#[test]
pub(crate) fn deletions_of_nothing_take_no_space() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "value", &nobody());
    lab.delete(1, "key", &seen);
    let bytes = lab.status(1).bytes;
    for key in KEYS {
        lab.delete(1, key, &nobody());
        lab.delete(1, "key", &seen);
        let again = lab.put(1, "key", "value", &nobody());
        lab.delete(1, "key", &again);
    }
    assert_eq!((lab.status(1).keys, lab.status(1).bytes), (1, bytes));
    lab.meet(&[1, 2]);
    assert_eq!([lab.status(1).keys, lab.status(2).keys], [0, 0]);
}

#[test]
pub(crate) fn a_deleted_value_does_not_come_back_through_a_node_that_was_away() {
    let (mut lab, seen) = with_old_value();
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2]);
    assert_eq!(lab.status(1).tombstones, 1, "node 3 has not seen the deletion, so it is kept");
    assert_eq!(lab.values(3, "key"), ["old"]);
    lab.meet(&[1, 2, 3]);
    assert_eq!([lab.values(1, "key"), lab.values(2, "key"), lab.values(3, "key")], [[""; 0]; 3]);
}

#[test]
pub(crate) fn a_deleted_value_does_not_come_back_through_a_late_message() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "old", &nobody());
    let late = lab.flight.clone();
    lab.meet(&[1, 2]);
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2]);
    assert_eq!([lab.status(1).keys, lab.status(2).keys], [0, 0], "both have forgotten it");
    lab.flight.extend(late);
    lab.meet(&[1, 2]);
    assert_eq!([lab.status(1).keys, lab.status(2).keys], [0, 0]);
}

#[test]
pub(crate) fn a_deleted_value_does_not_come_back_through_an_old_backup_of_a_disk() {
    let (mut lab, seen) = with_old_value();
    let copy = lab.image(3);
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2, 3]);
    assert_eq!(lab.status(1).keys, 0, "all have forgotten it");
    lab.start_from(3, copy);
    assert_eq!(lab.values(3, "key"), ["old"]);
    lab.meet(&[1, 2, 3]);
    assert_eq!([lab.status(1).keys, lab.status(2).keys, lab.status(3).keys], [0; 3]);
}

/// Node 2 has everything from node 1, including which tombstones that one has purged.
#[test]
pub(crate) fn a_node_that_lost_its_disk_learns_which_tombstones_are_purged() {
    let mut lab = Lab::new(3);
    let seen = lab.put(1, "key", "old", &nobody());
    lab.put(1, "other", "value", &nobody());
    lab.meet(&[1, 2, 3]);
    let copy = lab.image(3);
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2, 3]);
    lab.wipe(2);
    lab.meet(&[1, 2]);
    assert_eq!(lab.values(2, "other"), ["value"]);
    lab.start_from(3, copy);
    lab.meet(&[2, 3]);
    assert_eq!(lab.values(3, "key"), [""; 0]);
}

/// Read repair sends the others the values that they lack. Node 3 also lacks a purged tombstone.
#[test]
pub(crate) fn a_read_does_not_hide_a_purged_tombstone_from_an_old_backup_of_a_disk() {
    let (mut lab, seen) = with_old_value();
    let copy = lab.image(3);
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2, 3]);
    lab.start_from(3, copy);
    lab.deliver(|envelope| envelope.from == 3);
    lab.flight.clear();
    lab.put_lost(1, "other", "value");
    lab.submit(1, get("other", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !matches!(envelope.message, Message::Answer { .. }) || envelope.to == 1);
    lab.meet(&[1, 2, 3]);
    assert_eq!(lab.values(3, "other"), ["value"]);
    assert_eq!(lab.values(3, "key"), [""; 0]);
}

/// Node 1 has purged the tombstone. Node 2 learns of another value from it, and must keep the tombstone for
/// node 3.
#[test]
pub(crate) fn a_tombstone_that_only_others_have_purged_is_kept() {
    let (mut lab, seen) = with_old_value();
    lab.put(3, "key", "beside", &nobody());
    lab.deliver_among(&[1, 3]);
    let copy = lab.image(3);
    lab.delete(2, "key", &seen);
    lab.deliver(|envelope| envelope.to != 2);
    lab.meet(&[1, 3]);
    assert_eq!([lab.status(1).tombstones, lab.status(2).tombstones], [0, 1]);
    lab.restart(1); // without its recent pushes, it sends the key as it is now
    lab.meet(&[1, 2]);
    assert_eq!(lab.values(2, "key"), ["beside"]);
    lab.start_from(3, copy);
    assert_eq!(lab.values(3, "key"), ["old", "beside"]);
    lab.meet(&[2, 3]);
    assert_eq!(lab.values(3, "key"), ["beside"]);
}

#[test]
pub(crate) fn a_tombstone_is_purged_once_all_have_seen_it() {
    let mut lab = Lab::new(3);
    let seen = lab.put(1, "key", "old", &nobody());
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2]);
    assert_eq!([lab.status(1).tombstones, lab.status(2).tombstones], [1, 1]);
    lab.meet_repeatedly(&[1, 2, 3], 2);
    for id in 1..=3 {
        assert_eq!((lab.status(id).tombstones, lab.status(id).keys, lab.status(id).bytes), (0, 0, 0));
        lab.restart(id);
        assert_eq!(lab.status(id).keys, 0);
    }
}

#[test]
pub(crate) fn steady_deletions_on_all_nodes_leave_few_tombstones() {
    let mut lab = Lab::new(3);
    for round in 0..30 {
        for id in 1..=3 {
            let key = format!("{id} {round}");
            let seen = lab.write(id, put(key.clone(), Some("value"), Copies::One, &nobody()));
            lab.write(id, put(key, None, Copies::One, &seen));
        }
        lab.deliver_among(&[1, 2, 3]);
        lab.pass();
        assert!(lab.status(1).tombstones <= 9, "{} tombstones in round {round}", lab.status(1).tombstones);
    }
}

/// One read would see a deletion without a concurrent write, and another one that write without the deletion.
#[test]
pub(crate) fn a_purge_does_not_complete_an_open_read() {
    let [reader, second, third] = [1, 2, 3];
    let (mut lab, seen) = with_old_value();

    // The second node responds to the read before it has the tombstone.
    lab.submit(reader, put("key", None, Copies::Majority, &seen));
    let open_read = lab.submit(reader, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| envelope.from == reader && envelope.to == second);
    lab.deliver(|envelope| envelope.from == second && envelope.to == reader);

    // The two others order a write before the deletion. Its push to the reader is lost.
    lab.submit(third, put("key", Some("new"), Copies::Majority, &nobody()));
    lab.flight.retain(|envelope| envelope.from != third || envelope.to != reader);
    let other_read = lab.submit(third, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !envelope.involves(reader));
    assert_eq!(got(lab.outcome(other_read).expect("a majority has responded")).0, ["old", "new"]);

    // Both acknowledge the tombstone. The reader's anti-entropy is due before it has fetched the write.
    lab.deliver(|envelope| envelope.from == reader);
    lab.deliver(|envelope| envelope.to == reader);
    lab.work(Duration::from_millis(100));
    lab.meet(&[1, 2, 3]);
    assert_eq!(
        got(lab.outcome(open_read).expect("all have responded")).0,
        ["new"],
        "the key was never empty"
    );
}

/// One link is much longer than the others, so the clocks of the third node always wait for writes on that link.
#[test]
fn tombstones_are_purged_although_an_inbox_is_never_empty() {
    let millis = Duration::from_millis;
    let ids = [1, 2, 3].map(NodeId);
    let mut lab = started_lab(0, ids.map(|id| Config::new(id, ids)));
    lab.delay(move |from, to, _| if from.0 + to.0 == 3 { millis(80) } else { millis(5) });
    lab.run(millis(1_000));

    // Each node deletes a key every 10 ms, and always has pending reads.
    let mut tombstones_max = 0;
    for round in 0..100 {
        for id in ids {
            let key = format!("{id} {round}");
            lab.submit(id, get("other", Copies::All, &nobody()));
            let write = lab.submit(id, put(key.clone(), Some("value"), Copies::One, &nobody()));
            lab.run(millis(2));

            let mut events = lab.take_events().into_iter().map(|(_, event)| event);
            let outcome = events.find(|event| event.tag() == Some(write));
            let seen = stored(outcome.expect("the write is on disk"));
            lab.submit(id, put(key, None, Copies::One, &seen));
            tombstones_max = tombstones_max.max(lab.node(id).expect("it runs").status().tombstones);
        }
        lab.run(millis(4));
    }
    assert!((1..=90).contains(&tombstones_max), "a node had {tombstones_max} of the 300 tombstones");
}
