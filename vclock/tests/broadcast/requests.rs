//! What a node requests, from which peer, and how often.

use std::collections::BTreeSet;

use quorate_machine::{Input, Machine, NodeId};
use quorate_vclock::broadcast::{Content, Entry, Message};

use super::rules::{ONE, Rig, TWO, dot, heard, origin};

const THREE: NodeId = NodeId(3);
const SENT: u64 = 1_000_000;

fn announce(rig: &mut Rig) {
    rig.receive_digest(&[(origin(TWO), SENT)]);
}

/// A node that has the first message of node 2, and has just requested the next ones.
fn with_a_request() -> Rig {
    let mut rig = Rig::new(|_| ());
    rig.hear(heard(1, &[], "first"));
    announce(&mut rig);
    rig.run(2);
    rig
}

/// Sends all that the latest request names.
fn respond(rig: &mut Rig) {
    let (_, want) = rig.requests.last().cloned().expect("it has sent a request");
    for dot in want.ranges.iter().flat_map(|range| range.dots()) {
        rig.hear(heard(dot.counter.get(), &[], "requested"));
    }
}

#[test]
fn a_long_gap_is_requested_in_growing_steps() {
    let mut rig = with_a_request();
    respond(&mut rig);
    rig.run(1); // the digest that would end the response is lost

    let [(_, first), (_, second)] = &rig.requests[..] else { panic!("{:?}", rig.requests) };
    assert!(first.ranges[0].len() < second.ranges[0].len(), "{:?}", rig.requests);
    assert!(second.ranges[0].len() < SENT / 10, "{second:?}");
}

/// A large response may be in transit, so only a digest shows that a probe would get through.
#[test]
fn probes_end_soon_unless_digests_arrive_and_duplicates_suspend_them() {
    let requests = |ticks: usize, before_tick: fn(&mut Rig)| {
        let mut rig = with_a_request();
        for _ in 0..ticks {
            before_tick(&mut rig);
            rig.run(1);
        }
        rig.requests.len()
    };

    let unanswered = requests(20, |_| ());
    assert_eq!(requests(60, |_| ()), unanswered);
    assert!(requests(60, announce) > unanswered);
    assert!(requests(20, |rig| drop(rig.hear(heard(1, &[], "first")))) < unanswered);
}

/// The digest may be the first to overtake the messages on its link.
#[test]
fn little_is_requested_while_new_messages_arrive() {
    let mut rig = Rig::new(|_| ());
    announce(&mut rig);
    rig.run(1);
    rig.hear(heard(1, &[], "queued"));
    rig.run(1);

    respond(&mut rig);
    announce(&mut rig);
    assert_eq!(rig.requests.len(), 1, "{:?}", rig.requests);
}

/// A duplicate long after its original shows that the requests fetch messages which are only late. A message that
/// was not requested ends the repair.
#[test]
fn only_a_late_duplicate_during_a_repair_pauses_the_requests() {
    for (arrivals, pauses) in [(&[2][..], true), (&[30], false), (&[SENT, 2], false)] {
        let mut rig = with_a_request();
        for counter in 2..=30 {
            rig.hear(heard(counter, &[], "requested"));
            announce(&mut rig);
            rig.run(1);
        }
        for counter in arrivals {
            rig.hear(heard(*counter, &[], "not requested"));
        }
        rig.run(1);

        rig.requests.clear();
        rig.hear(heard(31, &[], "requested"));
        announce(&mut rig);
        assert_eq!(rig.requests.is_empty(), pauses, "after {arrivals:?}");
    }
}

/// A full store accepts only these.
#[test]
fn each_request_begins_with_the_next_message_to_deliver() {
    let mut rig = with_a_request();
    rig.hear(heard(20, &[], "early"));
    for counter in 2..=5 {
        rig.hear(heard(counter, &[], "requested"));
        announce(&mut rig);
        assert_eq!(rig.requests.pop().map(|(_, want)| want.ranges[0].first.get()), Some(counter + 1));
    }
}

/// A response has a maximum size, and a peer may be unable to serve one of the origins.
#[test]
fn each_peer_is_asked_for_each_origin_first() {
    let mut rig = Rig::new(|config| config.founders = vec![ONE, TWO, THREE]);
    let all = [(origin(TWO), SENT), (origin(THREE), SENT)];
    rig.receive_digest_from(TWO, &all);
    rig.receive_digest_from(THREE, &all);
    rig.run(2);

    let mut asked = BTreeSet::new();
    for _ in 0..4 {
        let (peer, want) = rig.requests.pop().expect("messages are missing");
        let range = want.ranges[0];
        asked.insert((peer, range.actor));

        let dot = dot(range.actor.node, range.first.get());
        let entry = Entry { dot, after: [].into(), payload: Content::Payload("requested".into()) };
        rig.feed(Input::Receive { from: peer, message: Message::Data { entries: vec![entry.into()] } });
        rig.receive_digest_from(peer, &all);
    }
    assert_eq!(asked.len(), 4, "{asked:?}");
}

/// The messages of the members may remove the contact, as they do here.
#[test]
fn a_contact_is_asked_after_the_members_and_forgotten_once_it_is_removed() {
    let contact = NodeId(0);
    let mut rig = Rig::new(|config| config.contacts = vec![contact]);
    rig.receive_digest_from(contact, &[(origin(contact), 1)]);
    rig.receive_digest(&[(origin(TWO), 1)]);
    rig.run(2);

    let removal = Entry { dot: dot(TWO, 1), after: [].into(), payload: Content::Remove(contact) };
    rig.hear(Message::Data { entries: vec![removal.into()] });
    rig.run(20);
    assert!(rig.requests.iter().all(|(peer, _)| *peer == TWO), "{:?}", rig.requests);
    assert_eq!(rig.node.deadline(), None, "it still waits for the contact's message");
}
