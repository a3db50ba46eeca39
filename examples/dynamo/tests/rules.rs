//! The rules of the example `dynamo` that its simulation rarely needs or does not check, and its story.

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{Durable as _, Effect, Lab, NodeId, Rng, Seed, Stepper, Time};
use quorate_sim::depth;

use crate::dynamo::{
    message::{Command, Message, Outcome, Values, Write},
    store::Store,
    story,
};

const OWN: NodeId = NodeId(1);
const PEERS: [NodeId; 3] = [NodeId(2), NodeId(3), NodeId(4)];
const NOW: Time = Time::ZERO;

fn new_process(seed: u64) -> Stepper<Store> {
    Stepper::new(Store::recover(OWN, (), Seed::from_parts(seed, 0), NOW).unwrap())
}

/// Returns the id of the first fetch from that peer.
fn add_peer(node: &mut Stepper<Store>, peer: NodeId) -> u64 {
    node.submit(NOW, Command::AddPeer(peer));
    loop {
        if let Effect::Send { message: Message::Fetch { request, .. }, .. } = node.poll(NOW).unwrap() {
            return request;
        }
    }
}

/// A node that has caught up, and a key that belongs on its three peers.
fn start(seed: u64) -> (Stepper<Store>, String) {
    let mut node = new_process(seed);
    for (peer, request) in PEERS.map(|peer| (peer, add_peer(&mut node, peer))) {
        node.receive(NOW, peer, Message::FetchedAll { request, peers: Vec::new() });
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
fn a_new_process_waits_for_the_peers_of_its_peers_until_they_are_gone() {
    let [seed, other, _] = PEERS;
    let mut node = new_process(1);
    let request = add_peer(&mut node, seed);
    let end = Message::FetchedAll { request, peers: vec![OWN, other] };
    node.receive(NOW, seed, end.clone());
    assert!(!node.machine().has_caught_up);

    add_peer(&mut node, other);
    node.receive(NOW, seed, end.clone());
    node.receive(NOW, other, end);
    assert!(!node.machine().has_caught_up, "that response is not for the fetch from this peer");

    node.submit(NOW, Command::RemovePeer(other));
    assert!(node.machine().has_caught_up);
}

#[test]
fn a_process_that_has_not_caught_up_performs_no_request() {
    let mut node = new_process(1);
    add_peer(&mut node, PEERS[0]);
    node.submit(NOW, Command::RemovePeer(PEERS[0]));
    assert!(!node.machine().has_caught_up, "its only peer is gone");

    add_peer(&mut node, PEERS[1]);
    let write = Write { value: "value".to_owned(), context: Values::new().context() };
    node.submit(NOW, Command::Put { key: "key".to_owned(), write });
    assert!(sent(&mut node, 0).iter().all(|message| matches!(message, Message::Fetch { .. })));

    loop {
        if let Effect::Emit(event) = node.poll(NOW + Duration::from_secs(3)).unwrap() {
            assert!(matches!(event.outcome, Outcome::CatchingUp));
            break;
        }
    }
}

#[test]
fn a_node_that_does_not_own_a_key_fetches_it_only_until_the_owners_have_it() {
    let (mut node, _) = start(1);
    let asking = PEERS[0];
    let mut keys = (0..).map(|number| format!("key {number}"));
    let key = keys.find(|key| !node.machine().peers.owners(key).contains(&asking)).unwrap();
    let gets_key = |node: &mut Stepper<Store>, peer| {
        node.receive(NOW, peer, Message::Fetch { request: 0, after: None });
        sent(node, 0).iter().any(|message| matches!(message, Message::Fetched { .. }))
    };

    let values = write(&mut node, &key, "value");
    assert!(gets_key(&mut node, asking));

    confirm(&mut node, &PEERS[1..], &key, &values);
    assert!(!gets_key(&mut node, asking));
    assert!(gets_key(&mut node, PEERS[1]));

    write(&mut node, &key, "another value");
    assert!(gets_key(&mut node, asking));
}

/// The two nodes that took a write during a partition have its only copies, although neither owns it afterwards.
#[test]
fn a_key_with_new_owners_is_fetched_until_they_have_it() {
    let [asking, others @ ..] = [2, 3, 4, 5].map(NodeId);
    let mut node = new_process(1);
    add_peer(&mut node, asking);
    let keys: Vec<_> = (0..100).map(|number| format!("key {number}")).collect();
    for key in &keys {
        let values = write(&mut node, key, "value");
        confirm(&mut node, &[asking], key, &values);
    }
    for peer in others {
        add_peer(&mut node, peer);
    }

    let mut after = None;
    for expected in BTreeSet::from_iter(keys) {
        node.receive(NOW, asking, Message::Fetch { request: 0, after });
        let is_expected =
            |message: &Message| matches!(message, Message::Fetched { key, .. } if *key == expected);
        assert!(sent(&mut node, 0).iter().any(is_expected), "{expected}");
        after = Some(expected);
    }
}

/// No repair arrives, and a fifth of the other messages are lost, so many keys have only two copies.
#[test]
fn a_rolling_restart_loses_no_write() {
    let ids = [1, 2, 3, 4, 5].map(NodeId);
    let start = |lab: &mut Lab<Store>, id: NodeId| {
        lab.start(id, id).unwrap();
        for peer in ids.into_iter().filter(|peer| *peer != id) {
            lab.submit(id, Command::AddPeer(peer));
        }
    };
    let catch_up = |lab: &mut Lab<Store>, id: NodeId| {
        while !lab.node(id).unwrap().has_caught_up {
            assert!(lab.now() < NOW + Duration::from_secs(600), "{id} does not catch up");
            lab.run(Duration::from_millis(10));
        }
    };

    for seed in depth::seeds(5) {
        let mut lab = Lab::with_seed(seed);
        let mut rng = Rng::new(seed);
        lab.lose(move |_, _, message| matches!(message, Message::Repair { .. }) || rng.below(5) == 0);
        for id in ids {
            start(&mut lab, id);
        }
        catch_up(&mut lab, OWN);

        let mut acknowledged = Vec::new();
        for key in (0..50).map(|number| format!("key {number}")) {
            let write = Write { value: "value".to_owned(), context: Values::new().context() };
            let tag = lab.submit(OWN, Command::Put { key: key.clone(), write });
            loop {
                let (id, event) = lab.next_event(Duration::from_secs(5)).unwrap();
                if (id, event.tag) != (OWN, tag) {
                    continue;
                }
                if let Outcome::Values(_) = event.outcome {
                    acknowledged.push(key);
                }
                break;
            }
        }
        assert!(acknowledged.len() > 25);

        for id in ids {
            lab.crash(id);
            start(&mut lab, id);
            catch_up(&mut lab, id);
        }
        for key in &acknowledged {
            let copies = ids.iter().filter(|id| !lab.node(**id).unwrap().replica.get(key).is_empty());
            assert!(copies.count() >= 2, "seed {seed}: {key}");
        }
    }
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
