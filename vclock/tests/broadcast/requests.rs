//! What a node requests, from which peer, and how often.

use std::collections::BTreeSet;

use quorate_machine::{Machine, NodeId};
use quorate_vclock::broadcast::Content;

use super::rules::{ONE, Rig, TWO, data, digest, dot, origin, single};

const THREE: NodeId = NodeId(3);
/// How many messages the digests of a peer announce.
const SENT: u64 = 1_000_000;

fn announce(rig: &mut Rig) {
    rig.receive_digest(&[(origin(TWO), SENT)]);
}

/// A node that has the first message of node 2, and has just requested the next ones.
fn with_a_request() -> Rig {
    let mut rig = Rig::new(|_| ());
    rig.receive(data(1, &[], "first"));
    announce(&mut rig);
    rig.run(2);
    rig
}

/// Sends all that the latest request names.
fn respond(rig: &mut Rig) {
    let (_, want) = rig.requests.last().cloned().expect("it has sent a request");
    for dot in want.ranges.iter().flat_map(|range| range.dots()) {
        rig.receive(data(dot.counter.get(), &[], "requested"));
    }
}

/// Sends one message, and the digest that ends the response.
fn respond_with(rig: &mut Rig, counter: u64) {
    rig.receive(data(counter, &[], "requested"));
    announce(rig);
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

/// The requests and probes of a node that gets no response for this many ticks.
fn requests_within(ticks: usize, before_tick: fn(&mut Rig)) -> usize {
    let mut rig = with_a_request();
    for _ in 0..ticks {
        before_tick(&mut rig);
        rig.run(1);
    }
    rig.requests.len()
}

/// A large response may be in transit, so only a digest shows that a probe would get through.
#[test]
fn probes_end_soon_unless_digests_arrive_and_duplicates_suspend_them() {
    const SOON: usize = 20;
    let duplicate = |rig: &mut Rig| drop(rig.receive(data(1, &[], "first")));

    let unanswered = requests_within(SOON, |_| ());
    assert_eq!(requests_within(3 * SOON, |_| ()), unanswered, "the probes continue without digests");
    assert!(requests_within(3 * SOON, announce) > unanswered, "digests cause no further probes");
    assert!(requests_within(SOON, duplicate) < unanswered, "duplicates do not suspend the probes");
}

/// The digest may be the first to overtake the messages on its link.
#[test]
fn little_is_requested_while_new_messages_arrive() {
    let mut rig = Rig::new(|_| ());
    announce(&mut rig);
    rig.run(1);
    rig.receive(data(1, &[], "queued"));
    rig.run(1);

    respond(&mut rig);
    announce(&mut rig);
    assert_eq!(rig.requests.len(), 1, "{:?}", rig.requests);
}

/// A duplicate long after its original shows that the requests fetch messages which are only late. A message that
/// was not requested ends the repair.
#[test]
fn only_a_late_duplicate_during_a_repair_pauses_the_requests() {
    // The repair fetches these messages and those between them, one at each tick.
    const OLDEST: u64 = 2;
    const NEWEST: u64 = 30;

    for (name, arrivals, pauses) in [
        ("a late duplicate", vec![OLDEST], true),
        ("a recent duplicate", vec![NEWEST], false),
        ("a late duplicate after the repair has ended", vec![SENT, OLDEST], false),
    ] {
        let mut rig = with_a_request();
        for counter in OLDEST..=NEWEST {
            respond_with(&mut rig, counter);
            rig.run(1);
        }
        for counter in arrivals {
            rig.receive(data(counter, &[], "not requested"));
        }
        rig.run(1);

        rig.requests.clear();
        respond_with(&mut rig, NEWEST + 1);
        assert_eq!(rig.requests.is_empty(), pauses, "{name}");
    }
}

/// A full store accepts only these.
#[test]
fn each_request_begins_with_the_next_message_to_deliver() {
    let mut rig = with_a_request();
    rig.receive(data(20, &[], "early"));
    for counter in 2..=5 {
        respond_with(&mut rig, counter);
        let (_, want) = rig.requests.pop().expect("messages are missing");
        assert_eq!(want.ranges[0].first.get(), counter + 1);
    }
}

/// A response has a maximum size, and a peer may be unable to serve one of the origins.
#[test]
fn each_peer_is_asked_for_each_origin_first() {
    let mut rig = Rig::new(|config| config.founders = vec![ONE, TWO, THREE]);
    let all = [(origin(TWO), SENT), (origin(THREE), SENT)];
    rig.receive_from(TWO, digest(&all));
    rig.receive_from(THREE, digest(&all));
    rig.run(2);

    let mut asked = BTreeSet::new();
    let pairs = all.len() * all.len();
    for _ in 0..pairs {
        let (peer, want) = rig.requests.pop().expect("messages are missing");
        let range = want.ranges[0];
        asked.insert((peer, range.actor));

        let first = dot(range.actor.node, range.first.get());
        rig.receive_from(peer, single(first, Content::Payload("requested".into())));
        rig.receive_from(peer, digest(&all));
    }
    assert_eq!(asked.len(), pairs, "{asked:?}");
}

/// The messages of the members may remove the contact, as they do here.
#[test]
fn a_contact_is_asked_after_the_members_and_forgotten_once_it_is_removed() {
    let contact = NodeId(0);
    let mut rig = Rig::new(|config| config.contacts = vec![contact]);
    rig.receive_from(contact, digest(&[(origin(contact), 1)]));
    rig.receive_digest(&[(origin(TWO), 1)]);
    rig.run(2);

    rig.receive(single(dot(TWO, 1), Content::Remove(contact)));
    rig.run(20);
    assert!(rig.requests.iter().all(|(peer, _)| *peer == TWO), "{:?}", rig.requests);
    assert_eq!(rig.node.deadline(), None, "it still waits for the contact's message");
}
