//! The store's promises to clients: a write replaces only what its client has seen, outcomes are true, and a
//! token covers what was read and written.

use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Stepper, Time};
use quorate_replication::store::{Config, Copies, Event, Image, Message, Refusal, Store};

use crate::lab::{Lab, get, got, has_keys, nobody, put, refusal, stored};

#[test]
pub(crate) fn concurrent_writes_are_both_kept_until_they_are_merged() {
    let mut lab = Lab::new(2);
    lab.put(1, "cart", "milk", &nobody());
    lab.put(2, "cart", "eggs", &nobody());
    lab.meet(&[1, 2]);
    let (values, seen) = lab.get(1, "cart");
    assert_eq!(values, ["milk", "eggs"]);
    assert_eq!(lab.values(2, "cart"), values, "they are in the same order everywhere");
    lab.put(1, "cart", "milk, eggs", &seen);
    lab.meet(&[1, 2]);
    assert_eq!([lab.values(1, "cart"), lab.values(2, "cart")], [["milk, eggs"], ["milk, eggs"]]);
}

#[test]
pub(crate) fn a_write_replaces_exactly_the_values_that_its_client_has_read() {
    let mut lab = Lab::new(2);
    lab.put(1, "key", "read", &nobody());
    let (_, seen) = lab.get(1, "key");
    lab.put(1, "key", "not read", &nobody());
    lab.put(2, "key", "elsewhere", &nobody());
    let seen = lab.put(1, "key", "new", &seen);
    lab.put(1, "key", "newer", &seen); // a client has seen what it wrote itself
    lab.meet(&[1, 2]);
    assert_eq!(lab.values(1, "key"), ["not read", "newer", "elsewhere"]);
    assert_eq!(lab.values(2, "key"), ["not read", "newer", "elsewhere"]);
}

#[test]
pub(crate) fn a_client_that_writes_keys_in_turn_replaces_its_own_values() {
    let mut lab = Lab::new(1);
    let mut seen = nobody();
    for value in ["1", "2", "3"] {
        for key in ["cart", "profile", "cart"] {
            seen = lab.put(1, key, value, &seen);
        }
    }
    assert_eq!([lab.values(1, "cart"), lab.values(1, "profile")], [["3"], ["3"]]);
    assert_eq!(
        seen.to_bytes().len(),
        lab.put(1, "cart", "4", &seen).to_bytes().len(),
        "replaced values are forgotten"
    );
}

#[test]
pub(crate) fn a_deletion_keeps_values_that_its_client_has_not_read() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "old", &nobody());
    lab.put(2, "key", "new", &nobody());
    lab.delete(1, "key", &seen);
    lab.meet(&[1, 2]);
    assert_eq!([lab.values(1, "key"), lab.values(2, "key")], [["new"], ["new"]]);
}

#[test]
pub(crate) fn a_write_with_merged_tokens_replaces_the_values_of_both_reads() {
    let mut lab = Lab::new(1);
    let mut seen = lab.put(1, "key", "one", &nobody());
    seen.merge(&lab.put(1, "key", "other", &nobody()));
    lab.put(1, "key", "both", &seen);
    assert_eq!(lab.values(1, "key"), ["both"]);
}

#[test]
pub(crate) fn a_write_is_not_sent_before_it_is_on_disk() {
    let mut lab = Lab::new(2);
    lab.flight.clear();
    lab.delay_disk(1, Duration::MAX);
    let tag = lab.submit(1, put("key", Some("value"), Copies::One, &nobody()));
    assert_eq!(lab.outcome(tag), None);
    lab.deliver_among(&[1, 2]);
    assert_eq!([lab.values(1, "key"), lab.values(2, "key")], [[""; 0]; 2]);
    lab.delay_disk(1, Duration::ZERO);
    lab.deliver_among(&[1, 2]);
    assert!(matches!(lab.outcome(tag), Some(Event::Stored { .. })));
    assert_eq!([lab.values(1, "key"), lab.values(2, "key")], [["value"], ["value"]]);
}

#[test]
pub(crate) fn a_write_is_stored_when_as_many_disks_as_asked_for_have_it() {
    let mut lab = Lab::new(3);
    lab.delay_disk(2, Duration::MAX);
    lab.delay_disk(3, Duration::MAX);
    let [majority, all] = [Copies::Majority, Copies::All]
        .map(|copies| lab.submit(1, put("key", Some("value"), copies, &nobody())));
    lab.deliver_among(&[1, 2, 3]);
    assert_eq!([lab.outcome(majority), lab.outcome(all)], [None, None]);
    lab.delay_disk(2, Duration::ZERO);
    lab.deliver_among(&[1, 2, 3]);
    assert!(matches!(lab.outcome(majority), Some(Event::Stored { .. })));
    assert_eq!(lab.outcome(all), None);
    lab.delay_disk(3, Duration::ZERO);
    lab.deliver_among(&[1, 2, 3]);
    assert!(matches!(lab.outcome(all), Some(Event::Stored { .. })));
}

#[test]
pub(crate) fn a_node_confirms_only_durable_writes() {
    let mut lab = Lab::new(2);
    let tick = Duration::from_millis(500);
    lab.delay_disk(2, 2 * tick);
    let [one, two] = ["one", "two"].map(|key| {
        let tag = lab.submit(1, put(key, Some("value"), Copies::All, &nobody()));
        lab.deliver_among(&[1, 2]);
        assert_eq!(lab.outcome(tag), None);
        lab.work(tick);
        tag
    });
    lab.meet(&[1, 2]); // neither do their questions say more
    assert!(matches!(lab.outcome(one), Some(Event::Stored { .. })));
    assert_eq!(lab.outcome(two), None);
    lab.work(tick);
    lab.deliver_among(&[1, 2]);
    assert!(matches!(lab.outcome(two), Some(Event::Stored { .. })));
}

#[test]
pub(crate) fn a_write_that_too_few_confirm_is_unknown_and_a_read_is_rejected() {
    let mut lab = Lab::new(3);
    let write = lab.run(1, put("key", Some("value"), Copies::Majority, &nobody()), &[1]);
    assert!(matches!(write, Event::Unknown { .. }), "{write:?}");
    let read = lab.run(1, get("key", Copies::Majority, &nobody()), &[1]);
    assert_eq!(refusal(&read), Some(Refusal::NoAnswer));
    lab.meet(&[1, 2, 3]);
    assert_eq!(lab.values(3, "key"), ["value"], "it has spread nevertheless");
}

/// Node 1 has a write that no majority has. If a read returned it, the next one could miss it.
#[test]
pub(crate) fn majority_reads_are_monotonic() {
    let mut lab = Lab::new(3);
    lab.put_lost(1, "key", "value");
    let tag = lab.submit(1, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| !has_keys(envelope));
    assert_eq!(lab.outcome(tag), None, "only node 1 has the value");
    let seen = [&[1, 2][..], &[2, 3]].map(|among| {
        lab.deliver_among(among);
        got(lab.run(among[0], get("key", Copies::Majority, &nobody()), among)).0
    });
    assert_eq!(seen, [["value"], ["value"]]);
    assert_eq!(got(lab.outcome(tag).expect("node 2 has acknowledged the value")).0, ["value"]);
}

#[test]
pub(crate) fn an_answer_to_an_earlier_request_does_not_count_for_a_read() {
    let mut lab = Lab::new(3);
    lab.submit(1, get("key", Copies::Majority, &nobody()));
    lab.deliver(|envelope| matches!(envelope.message, Message::Ask { .. }));
    let early = lab.flight.split_off(0);
    stored(lab.run(2, put("key", Some("value"), Copies::Majority, &nobody()), &[2, 3]));
    let tag = lab.submit(1, get("key", Copies::Majority, &nobody()));
    lab.flight = early;
    lab.deliver(|envelope| envelope.to == 1);
    assert_eq!(lab.outcome(tag), None);
    assert_eq!(got(lab.run(1, get("key", Copies::Majority, &nobody()), &[1, 3])).0, ["value"]);
}

#[test]
pub(crate) fn a_node_waits_until_it_has_the_writes_of_a_session_token() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "value", &nobody());
    let pushes = lab.flight.split_off(0);
    assert_eq!(lab.values(2, "key"), [""; 0], "without the token, the node answers with what it has");
    let read = lab.submit(2, get("key", Copies::One, &seen));
    let write = lab.submit(2, put("key", Some("next"), Copies::One, &seen));
    assert_eq!([lab.outcome(read), lab.outcome(write)], [None, None]);
    lab.flight = pushes;
    lab.deliver(|envelope| envelope.to == 2);
    assert_eq!(got(lab.outcome(read).expect("it has come")).0, ["value"]);
    stored(lab.outcome(write).expect("it has come"));
    assert_eq!(lab.values(2, "key"), ["next"]);
}

#[test]
pub(crate) fn a_command_is_rejected_if_the_writes_of_its_token_do_not_arrive_in_time() {
    let mut lab = Lab::new(2);
    let seen = lab.put(1, "key", "value", &nobody());
    let read = lab.run(2, get("key", Copies::One, &seen), &[2]);
    assert_eq!(refusal(&read), Some(Refusal::NoAnswer));
    let write = lab.run(2, put("key", Some("next"), Copies::One, &seen), &[2]);
    assert_eq!(refusal(&write), Some(Refusal::NoAnswer));
    lab.meet(&[1, 2]);
    assert_eq!(lab.values(2, "key"), ["value"], "the refused write has not happened");
}

/// Node 2 gets the second write first, and anti-entropy does not resend it.
#[test]
pub(crate) fn early_changes_wait_for_their_causal_dependencies() {
    let mut lab = Lab::new(2);
    lab.put(1, "key", "one", &nobody());
    lab.put(1, "key", "two", &nobody());
    lab.flight.reverse();
    lab.deliver(|envelope| envelope.to == 2 && matches!(envelope.message, Message::Tell(_)));
    assert_eq!(lab.values(2, "key"), ["one", "two"]);
}

/// Node 3 receives a reply before the post that it replies to.
#[test]
pub(crate) fn writes_follow_the_reads_of_their_client() {
    let mut lab = Lab::new(3);
    lab.put(1, "question", "why?", &nobody());
    lab.deliver(|envelope| envelope.to == 2);
    lab.flight.clear();
    let (_, seen) = lab.get(2, "question");
    lab.put(2, "reply", "because", &seen);
    lab.deliver(|envelope| envelope.to == 3);
    assert_eq!(lab.values(3, "reply"), [""; 0], "its question is missing");
    lab.meet(&[1, 3]);
    assert_eq!([lab.values(3, "question"), lab.values(3, "reply")], [["why?"], ["because"]]);
}

#[test]
fn nodes_with_one_seed_keep_all_concurrent_writes() {
    let ids = [1, 2, 3].map(NodeId);
    let mut lab = quorate_machine::Lab::<Store>::new();
    for id in ids {
        lab.start_with(id, |image, _, now| {
            Store::recover(Config::new(id, ids), image, Seed::from_parts(7, 0), now)
        })
        .expect("a valid node");
    }
    for (id, value) in ids.into_iter().zip(["a", "b", "c"]) {
        lab.submit(id, put("key", Some(value), Copies::Majority, &nobody()));
    }
    lab.run(Duration::from_secs(5));
    lab.take_events();

    for id in ids {
        lab.submit(id, get("key", Copies::One, &nobody()));
        let (_, event) = lab.next_event(Duration::from_secs(1)).expect("a response");
        assert_eq!(got(event).0, ["a", "b", "c"]);
    }
}

#[test]
fn polling_at_the_last_instant_ends() {
    let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId));
    let store =
        Store::recover(config, Image::default(), Seed::from_parts(7, 0), Time::ZERO).expect("a valid node");
    let mut node = Stepper::new(store);
    node.submit(Time::ZERO, get("key", Copies::Majority, &nobody()));

    let effects = core::iter::from_fn(|| node.poll(Time::MAX));
    assert!((1..100).contains(&effects.take(100).count()));
}
