//! A broadcast reaches each member once, even if members have just joined or its sender has restarted.

use core::{ops::Range, time::Duration};
use std::collections::BTreeSet;

use quorate_gossip::{
    Builder, Command, Event, Gossip, Lab, NodeId, Stepper,
    message::{Body, BroadcastId},
};
use quorate_subjects::gossip::started_lab;

use super::driver::{
    Delegation, acknowledge, broadcast, count_messages, delegations_at, lone_node, ms, receive_at, start, up,
};

// These mirror private constants of the crate.
/// How many of the newest members get a broadcast directly.
pub(crate) const NEWEST: u64 = 64;
/// How many recent members get it directly if it needs a confirmation, including the newest.
const RECENT: u64 = 256;
/// How many of those may come from another member's table.
const FETCHED: u64 = RECENT - NEWEST;
/// A member discards a broadcast if it has received one that is more than this far ahead.
pub(crate) const WINDOW: u64 = 64;

/// The ring is split into four ranges. Each of the newest members splits one and adds its own, and the sender splits one.
const BURST_MAX: u64 = 4 + 2 * NEWEST + 1;
/// How many members of [`node_that_must_confirm`] are not among the newest.
const UNCONFIRMED: usize = 16;

fn start_in_turn(lab: &mut Lab<Gossip>, ids: impl Iterator<Item = u64>, interval: Duration) {
    for id in ids {
        start(lab, id);
        lab.run(interval);
    }
}

/// A group whose members all know each other, and have no updates left to gossip.
fn settled_group(members: u64) -> Lab<Gossip> {
    let mut lab = started_lab(1, Builder::lan);
    start_in_turn(&mut lab, 2..=members, ms(1));
    lab.run(ms(12_000));
    lab
}

/// Broadcasts until that completes, and returns the members that the sender knew but has not reached.
fn missed_by_broadcast(lab: &mut Lab<Gossip>, sender: u64) -> BTreeSet<NodeId> {
    let sender = NodeId(sender);
    let members = lab.node(sender).expect("a running node").peers();
    let known: BTreeSet<_> = members.map(|member| member.id).collect();
    let mut reached = BTreeSet::new();
    lab.take_events();

    let tag = lab.submit(sender, Command::Tell("flush caches".into()));
    loop {
        let (id, event) = lab.next_event(ms(20_000)).expect("the broadcast completes");
        assert!(!matches!(event, Event::Gone { .. }), "{id} reports {event:?}");
        if matches!(event, Event::Told { .. }) {
            assert!(reached.insert(id), "{id} has received it twice");
        }
        if event == (Event::Done { tag }) {
            return &known - &reached;
        }
    }
}

/// A node that has just learned by gossip of the members with these ids.
fn node_after_mass_join(ids: Range<u64>) -> Stepper<Gossip> {
    let mut node = lone_node(1);
    receive_at(&mut node, 0, Body::News, ids.map(up).collect());
    node
}

fn node_that_must_confirm() -> Stepper<Gossip> {
    node_after_mass_join(2..2 + NEWEST + UNCONFIRMED as u64)
}

/// Acknowledges a burst with a checksum that differs, and returns the next one.
fn next_burst(node: &mut Stepper<Gossip>, millis: u64, burst: &[Delegation]) -> Vec<Delegation> {
    for delegation in burst {
        acknowledge(node, millis, *delegation);
    }
    delegations_at(node, millis)
}

/// Completes a broadcast, and returns the members that got a range of their own.
fn served_directly(node: &mut Stepper<Gossip>, millis: u64) -> BTreeSet<u64> {
    let mut served = BTreeSet::new();
    let mut burst = broadcast(node, millis);
    while !burst.is_empty() {
        assert!(burst.len() as u64 <= BURST_MAX, "a burst of {} messages", burst.len());
        served.extend(
            burst.iter().filter(|sent| sent.broadcast_id.first == sent.broadcast_id.last).map(|sent| sent.to),
        );
        burst = next_burst(node, millis, &burst);
    }
    served
}

/// A relay that does not know a member acknowledges for it all the same.
#[test]
pub(crate) fn an_old_member_reaches_a_hundred_that_have_just_joined() {
    let mut lab = settled_group(40);
    start_in_turn(&mut lab, 41..=140, ms(1));
    lab.run(ms(20));
    assert_eq!(missed_by_broadcast(&mut lab, 1), BTreeSet::new());
}

/// The confirmation waits until the crash is detected. By then, the new members must not have received so many later
/// broadcasts that they treat the first one as a duplicate.
#[test]
pub(crate) fn a_crash_and_steady_broadcasts_do_not_defeat_the_confirmation() {
    const MEMBERS: u64 = 95;
    /// The number of the first broadcast that makes a member discard number 1.
    const LAST: u64 = 2 + WINDOW;

    let mut lab = settled_group(15);
    start_in_turn(&mut lab, 16..=MEMBERS, ms(1));
    lab.run(ms(20));
    lab.crash(NodeId(MEMBERS));
    lab.take_events();

    // Only the last broadcast is far enough ahead to do harm. Losing the others keeps the test cheap.
    lab.lose(|_, _, message| {
        matches!(message.body, Body::Tell { broadcast_id: BroadcastId { number: 3..LAST, .. }, .. })
    });
    let first = lab.submit(NodeId(1), Command::Tell("first".into()));
    for nth in 2..=LAST {
        lab.submit_after(ms(40 * nth), NodeId(1), Command::Tell("later".into()));
    }

    let mut reached = 0;
    loop {
        let (_, event) = lab.next_event(ms(20_000)).expect("the broadcast completes");
        if matches!(&event, Event::Told { message, .. } if message == "first") {
            reached += 1;
        }
        if event == (Event::Done { tag: first }) {
            break;
        }
    }
    assert_eq!(reached, MEMBERS - 2, "all but the sender and the crashed member");
}

/// The sender cannot tell which rows of the table that it fetches are new.
#[test]
pub(crate) fn a_sender_that_has_just_joined_reaches_the_members_that_joined_before_it() {
    let mut lab = settled_group(100);

    // The relays learn of new members only slowly.
    lab.lose(|_, _, message| message.body == Body::News);
    for sender in (103..=112).step_by(3) {
        start_in_turn(&mut lab, sender - 2..=sender, ms(10));
        assert_eq!(missed_by_broadcast(&mut lab, sender), BTreeSet::new(), "sender {sender}");
    }
}

#[test]
pub(crate) fn a_large_table_displaces_no_member_that_is_known_to_be_new() {
    let mut node = node_after_mass_join(2..50);
    let updates = (50..500).map(up).collect();
    receive_at(&mut node, 0, Body::Synced { more: false }, updates);
    assert_eq!(served_directly(&mut node, 0), (2..50).chain(500 - FETCHED..500).collect());
}

#[test]
pub(crate) fn at_most_256_members_are_served_directly() {
    let mut node = node_after_mass_join(2..500);
    assert_eq!(served_directly(&mut node, 0), (500 - RECENT..500).collect());
}

#[test]
pub(crate) fn only_64_members_are_served_directly_after_two_probe_intervals() {
    let mut node = node_after_mass_join(2..200);
    assert_eq!(served_directly(&mut node, 2_000), (200 - NEWEST..200).collect());
}

#[test]
pub(crate) fn a_late_acknowledgement_of_a_relay_confirms_no_member() {
    let mut node = node_that_must_confirm();
    let first = broadcast(&mut node, 0);
    let confirmation = next_burst(&mut node, 0, &first);
    assert_eq!(confirmation.len(), UNCONFIRMED);

    assert_eq!(next_burst(&mut node, 0, &first), []);
    assert_eq!(delegations_at(&mut node, 600).len(), UNCONFIRMED, "all are retried");
}

#[test]
pub(crate) fn a_confirmation_is_retried_after_its_own_timeout() {
    let mut node = node_that_must_confirm();
    let first = broadcast(&mut node, 0);
    next_burst(&mut node, 500, &first);
    assert_eq!(delegations_at(&mut node, 1_099), []);
    assert_eq!(delegations_at(&mut node, 1_100).len(), UNCONFIRMED);
}

#[test]
pub(crate) fn a_sender_that_has_just_joined_a_quiet_group_needs_no_confirmation() {
    let mut lab = settled_group(80);
    let direct = count_messages(&mut lab, |from, message| {
        let Body::Tell { broadcast_id, .. } = message.body else { return 0 };
        usize::from(from == broadcast_id.origin && broadcast_id.first == broadcast_id.last)
    });

    start(&mut lab, 81);
    lab.run(ms(100));
    assert_eq!(missed_by_broadcast(&mut lab, 81), BTreeSet::new());
    assert_eq!(direct.get() as u64, NEWEST);
}

/// A relay that has just started would not acknowledge for others, so the broadcast would have to wait.
#[test]
fn a_sender_that_has_just_joined_a_small_group_needs_no_relay() {
    let mut lab = started_lab(1, Builder::lan);
    start_in_turn(&mut lab, 2..=41, ms(100));

    let relayed = count_messages(&mut lab, |from, message| {
        usize::from(from != NodeId(41) && matches!(message.body, Body::Tell { .. }))
    });
    let tag = lab.submit(NodeId(41), Command::Tell("hello".into()));
    lab.run(ms(10));
    assert!(lab.take_events().contains(&(NodeId(41), Event::Done { tag })));
    assert_eq!(relayed.get(), 0);
}

/// Two nodes restart together and meet first, so the sender has not overtaken its predecessor's version yet.
#[test]
pub(crate) fn a_late_broadcast_of_a_predecessor_causes_no_duplicate() {
    let [sender, receiver] = [1, 2].map(NodeId);
    let mut lab = started_lab(2, Builder::lan);
    for value in ["a", "b", "c"] {
        lab.submit(sender, Command::Set { key: "key".into(), value: Some(value.into()) });
    }
    lab.run(ms(5_000));

    // The last datagram of the old process takes 200 ms.
    lab.delay(|_, _, _| ms(200));
    lab.submit(sender, Command::Tell("old".into()));
    lab.run(ms(1));
    lab.delay(|_, _, _| ms(1));
    start(&mut lab, 1);
    start(&mut lab, 2);
    lab.run(ms(100));

    // One acknowledgement is lost.
    lab.lose(|_, _, message| matches!(message.body, Body::Told(_)));
    lab.submit(sender, Command::Tell("new".into()));
    lab.run(ms(10));
    lab.lose(|_, _, _| false);
    lab.run(ms(10_000));

    let delivery = (receiver, Event::Told { from: sender, message: "new".into() });
    assert_eq!(lab.take_events().iter().filter(|event| **event == delivery).count(), 1);
}
