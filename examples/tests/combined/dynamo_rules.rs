//! The rules of the example `dynamo` that its simulation rarely needs or does not check, and its story.

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{Durable as _, Effect, NodeId, Seed, Stepper, Time};
use quorate_sim::depth;

use crate::dynamo::{
    message::{Command, Message, Outcome, Values, Write},
    store::Store,
    story,
};

const OWN: NodeId = NodeId(1);
const PEERS: [NodeId; 3] = [NodeId(2), NodeId(3), NodeId(4)];
const NOW: Time = Time::ZERO;

/// A node, and a key that belongs on its three peers.
fn start(seed: u64) -> (Stepper<Store>, String) {
    let mut node = Stepper::new(Store::recover(OWN, (), Seed::from_parts(seed, 0), NOW).unwrap());
    for peer in PEERS {
        node.submit(NOW, Command::AddPeer(peer));
    }

    let mut keys = (0..).map(|number| format!("key {number}"));
    let key = keys.find(|key| !node.machine().peers.owners(key).contains(&OWN)).unwrap();
    (node, key)
}

/// Writes without a context, and returns the node's values.
fn write(node: &mut Stepper<Store>, key: &str, value: &str) -> Values {
    let write = Write { value: value.to_owned(), context: Values::new().context() };
    node.receive(NOW, PEERS[0], Message::Write { request: 0, key: key.to_owned(), write });
    node.machine().replica.get(key)
}

/// Returns whether the node still has the key.
fn confirm(node: &mut Stepper<Store>, peers: &[NodeId], key: &str, values: &Values) -> bool {
    for peer in peers {
        node.receive(NOW, *peer, Message::Repaired { key: key.to_owned(), values: values.clone() });
    }
    !node.machine().replica.get(key).is_empty()
}

#[test]
fn a_write_after_a_handoff_or_a_restart_is_not_mistaken_for_an_earlier_one() {
    let (mut node, key) = start(1);
    let mut merged = write(&mut node, &key, "first");
    assert!(!confirm(&mut node, &PEERS, &key, &merged));
    merged.sync(&write(&mut node, &key, "after the handoff"));

    let (mut node, key) = start(2);
    merged.sync(&write(&mut node, &key, "after the restart"));
    assert_eq!(merged.len(), 3, "{merged:?}");
}

#[test]
fn a_key_is_handed_off_only_when_all_owners_have_its_latest_write() {
    let (mut node, key) = start(1);
    let old = write(&mut node, &key, "old");
    assert!(confirm(&mut node, &PEERS[..2], &key, &old));

    let new = write(&mut node, &key, "new");
    assert!(confirm(&mut node, &PEERS[2..], &key, &new), "two confirmations were for the old values");
    assert!(confirm(&mut node, &PEERS[..2], &key, &old), "so are these");
    assert!(!confirm(&mut node, &PEERS[..2], &key, &new));
}

/// An owner may have restarted since.
#[test]
fn a_confirmation_does_not_outlast_the_next_repair() {
    let (mut node, key) = start(1);
    let values = write(&mut node, &key, "value");
    assert!(confirm(&mut node, &PEERS[..2], &key, &values));

    while node.poll(NOW).is_some() {}
    assert!(confirm(&mut node, &PEERS[2..], &key, &values));
}

#[test]
fn repair_sends_160_keys_per_second_and_reaches_all() {
    let (mut node, _) = start(1);
    for number in 0..320 {
        write(&mut node, &number.to_string(), "value");
    }

    let mut repaired = BTreeSet::new();
    let mut now = NOW;
    for second in 1..=2 {
        while now < NOW + Duration::from_secs(second) {
            match node.poll(now) {
                Some(Effect::Send { message: Message::Repair { key, .. }, .. }) => _ = repaired.insert(key),
                Some(_) => {}
                None => now += node.timeout(now),
            }
        }
        assert_eq!(repaired.len() as u64, 160 * second);
    }
}

#[test]
fn new_keys_do_not_starve_the_repair_of_an_old_one() {
    let (mut node, _) = start(1);
    write(&mut node, "a", "old");

    let mut repairs = 0;
    for tick in 0..12 {
        for number in 0..33 {
            write(&mut node, &format!("order {tick:02} {number:02}"), "new");
        }
        while let Some(effect) = node.poll(NOW + tick * Duration::from_millis(200)) {
            if matches!(effect, Effect::Send { message: Message::Repair { key, .. }, .. } if key == "a") {
                repairs += 1;
            }
        }
    }
    assert!(repairs > 3, "the old key was sent to its owners in only one round");
}

/// The messages that the node sends at this time, except for heartbeats.
fn sent(node: &mut Stepper<Store>, millis: u64) -> Vec<Message> {
    let mut messages = Vec::new();
    while let Some(effect) = node.poll(NOW + Duration::from_millis(millis)) {
        if let Effect::Send { message, .. } = effect {
            messages.push(message);
        }
    }
    messages.retain(|message| !matches!(message, Message::Heartbeat));
    messages
}

#[test]
fn a_put_is_sent_again_only_after_half_a_second() {
    let (mut node, key) = start(1);
    let write = Write { value: "value".to_owned(), context: Values::new().context() };
    node.submit(NOW, Command::Put { key, write });
    assert_eq!([0, 200, 400, 600].map(|millis| sent(&mut node, millis).len()), [1, 0, 0, 1]);
}

#[test]
fn a_get_merges_two_responses() {
    let (mut node, key) = start(1);
    node.submit(NOW, Command::Get { key: key.clone() });
    let Message::Merge { request, .. } = sent(&mut node, 0)[0] else { panic!("expected a request") };
    for seed in [0, 1] {
        let values = write(&mut start(seed).0, &key, "value");
        node.receive(NOW, PEERS[usize::try_from(seed).unwrap()], Message::Response { request, values });
    }

    let Some(Effect::Emit(event)) = node.poll(NOW) else { panic!("expected an outcome") };
    assert!(matches!(event.outcome, Outcome::Values(values) if values.len() == 2));
}

#[test]
fn a_peer_that_never_sends_a_heartbeat_is_skipped() {
    let (node, key) = start(1);
    assert_eq!(node.machine().peers.replicas(NOW + Duration::from_secs(2), &key), [OWN]);
}

#[test]
fn the_story_needs_no_lucky_seed() {
    for seed in depth::seeds(10) {
        let story = story::tell(seed).unwrap();
        let reads: Vec<_> = story.lines().filter_map(|line| line.split_once("get cart = ")).collect();
        let [(_, siblings), (_, merged), (_, after_join)] = reads[..] else { panic!("{story}") };
        assert!(siblings.contains(r#""milk, tea, eggs""#) && siblings.contains(r#""milk, tea, bread""#));
        assert_eq!([merged, after_join], [r#"["milk, tea, eggs, bread"]"#; 2]);
    }
}
