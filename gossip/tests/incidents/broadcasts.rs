//! Broadcasts: how they are divided among relays, and what a crashed or lagging member does to them.

use quorate_gossip::{
    Builder, Command, Effect, Event, Gossip, Lab, NodeId, Refusal, Stepper, Time,
    message::{Body, BroadcastId},
};

use super::ring;
use crate::{
    broadcasts::{NEWEST, WINDOW},
    driver::{
        Delegation, SECOND, at, broadcast, delegations_at, lan, member_among, node_among, receive_at,
        receive_from, sent_at, settled_lab, up,
    },
};

/// Node 1 broadcasts 30 times a second. Then all links work. Returns the events up to 4 s later.
fn broadcast_for(lab: &mut Lab<Gossip>, seconds: u32) -> Vec<(NodeId, Event)> {
    for nth in 0..30 * seconds {
        lab.submit(NodeId(1), Command::Tell(nth.to_string().into()));
        lab.run(SECOND / 30);
    }
    lab.lose(|_, _, _| false);
    lab.run(4 * SECOND);
    lab.take_events()
}

fn count_deliveries(events: &[(NodeId, Event)], id: u64) -> usize {
    events.iter().filter(|(at, event)| *at == NodeId(id) && matches!(event, Event::Told { .. })).count()
}

#[test]
pub(crate) fn broadcasts_are_accepted_while_a_crash_is_being_detected() {
    let mut lab = settled_lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(10));
    lab.crash(NodeId(3));

    assert_eq!(count_deliveries(&broadcast_for(&mut lab, 20), 2), 600);
}

/// It would treat the early ones as duplicates if later ones arrived first.
#[test]
pub(crate) fn a_member_that_was_unreachable_for_many_broadcasts_receives_them_all() {
    let mut lab = settled_lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(64));
    lab.lose(|_, to, _| to == NodeId(3));

    assert_eq!(count_deliveries(&broadcast_for(&mut lab, 20), 3), 600);
}

/// Node 3 returns just when node 2 can be reached only through it.
#[test]
pub(crate) fn a_detour_does_not_make_a_lagging_member_discard_broadcasts() {
    let mut lab = settled_lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(64));
    lab.lose(|_, to, _| to == NodeId(3));
    for _ in 0..300 {
        lab.submit(NodeId(1), Command::Tell("message".into()));
        lab.run(SECOND / 30);
    }

    lab.lose(|from, to, _| (from, to) == (NodeId(1), NodeId(2)));
    let events = broadcast_for(&mut lab, 1);
    assert_eq!([2, 3].map(|id| count_deliveries(&events, id)), [330, 330]);
}

#[test]
pub(crate) fn the_broadcasts_that_wait_for_an_unresponsive_member_are_bounded() {
    let mut node = node_among(lan().suspicion_multiplier(64), 1);
    node.submit(Time::ZERO, Command::Tell("message".into()));
    for _ in 0..1_030 {
        node.submit(at(2_000), Command::Tell("message".into()));
    }

    let effects = core::iter::from_fn(|| node.poll(at(2_000)));
    let is_busy = |effect: &_| matches!(effect, Effect::Emit(Event::Refused { refusal: Refusal::Busy, .. }));
    assert_eq!(effects.filter(is_busy).count(), 1_031 - 1_024);
}

/// Whether a relay acknowledges a range in which it knows no member.
fn acknowledges_empty_range(mut relay: Stepper<Gossip>, millis: u64) -> bool {
    let broadcast_id = BroadcastId { last: 1_000, ..ring(2, 1) };
    receive_at(&mut relay, millis, Body::Tell { broadcast_id, message: "message".into() }, Vec::new());
    sent_at(&mut relay, millis).iter().any(|sent| sent.body == Body::Told(broadcast_id))
}

#[test]
pub(crate) fn a_relay_that_has_just_restarted_acknowledges_for_no_other_member() {
    assert!(!acknowledges_empty_range(node_among(lan(), 1), 20_000), "it is still joining");
    assert!(!acknowledges_empty_range(member_among(1), 0), "it may have found only another restarted node");
    for now in [10_000, 20_000] {
        assert!(acknowledges_empty_range(member_among(1), now), "after {now} ms");
    }
}

/// Under steady writes, its checksum is hardly ever that of the sender.
#[test]
pub(crate) fn a_young_relay_that_knows_a_large_group_acknowledges_despite_recent_writes() {
    assert!(acknowledges_empty_range(member_among(NEWEST + 1), 0));
}

/// The ids use their upper half too, and each must have a position of its own.
#[test]
fn a_broadcast_is_divided_into_the_quarters_of_the_ring_and_the_newest_members() {
    const QUARTER: u64 = u64::MAX / 4 + 1;
    let mut node = node_among(lan(), 1);
    receive_at(&mut node, 0, Body::News, (0..500).map(|nth| up((1 << 32) + nth)).collect());

    let mut single_members = 0;
    for Delegation { broadcast_id, .. } in broadcast(&mut node, 0) {
        assert_eq!(
            broadcast_id.first / QUARTER,
            broadcast_id.last / QUARTER,
            "{broadcast_id:?} spans two quarters"
        );
        single_members += u64::from(broadcast_id.first == broadcast_id.last);
    }
    assert_eq!(single_members, NEWEST);
}

#[test]
fn an_origin_alternates_between_direct_attempts_and_detours() {
    let mut node = node_among(lan().suspicion_multiplier(64), 5);
    let first = broadcast(&mut node, 0)[0];

    let mut retries = Vec::new();
    for now in (100..=20_000).step_by(100) {
        let copies =
            delegations_at(&mut node, now).into_iter().filter(|copy| copy.broadcast_id == first.broadcast_id);
        retries.extend(copies.map(|copy| if copy.to == first.to { "direct" } else { "detour" }));
    }
    retries.dedup();
    assert!(retries.starts_with(&["detour", "direct", "detour", "direct"]), "{retries:?}");
}

#[test]
fn a_node_serves_at_most_4096_broadcasts_and_1024_indirect_probes() {
    let mut node = member_among(1);
    for number in 0..=1_024 {
        receive_from(&mut node, 0, 2, Body::PingReq { number, target: NodeId(2) });
    }
    assert_eq!(sent_at(&mut node, 0).len(), 1_024, "indirect probes");

    for number in 0..=4_096 {
        receive_from(
            &mut node,
            0,
            2,
            Body::Tell { broadcast_id: ring(2, number), message: "message".into() },
        );
    }
    assert_eq!(delegations_at(&mut node, 0).len(), 4_096, "broadcasts");
}

/// Node 2 acknowledges only the first of two broadcasts. Node 3 acknowledges both, so the origin's own link is not full.
#[test]
fn a_broadcast_is_not_resent_while_its_receiver_acknowledges_earlier_ones() {
    let timeout = u64::try_from(lan().config().probe_timeout.as_millis()).unwrap();
    let retry_at = 3 * timeout;
    let retries_after_ack_at = |millis| {
        let mut node = member_among(2);
        let first = broadcast(&mut node, 0);
        let second = broadcast(&mut node, 0).into_iter().filter(|sent| sent.to == 3);
        for Delegation { to, broadcast_id } in first.into_iter().chain(second) {
            receive_from(&mut node, millis, to, Body::Told(broadcast_id));
        }
        delegations_at(&mut node, retry_at).len()
    };

    assert_eq!(retries_after_ack_at(retry_at - timeout / 2), 0, "the acknowledgement is recent");
    assert_eq!(retries_after_ack_at(retry_at - timeout), 1, "none has arrived for a whole timeout");
}

#[test]
fn a_member_that_lacks_the_first_broadcast_is_sent_only_one_window() {
    const STALLED_AT: u64 = 2_000;
    const RETRY_AFTER: u64 = 600;
    let numbers =
        |sent: Vec<Delegation>| -> Vec<_> { sent.iter().map(|sent| sent.broadcast_id.number).collect() };

    // The first broadcast stalls, and the second one completes.
    let mut node = node_among(lan().suspicion_multiplier(64), 1);
    let first = broadcast(&mut node, 0)[0].broadcast_id;
    let second = broadcast(&mut node, STALLED_AT)[0].broadcast_id;
    receive_from(&mut node, STALLED_AT, 2, Body::Told(second));

    // A window of further ones is accepted, and the last two are held back.
    let sent = (0..2 * WINDOW).flat_map(|_| broadcast(&mut node, STALLED_AT)).collect();
    assert_eq!(numbers(sent), (3..=WINDOW).collect::<Vec<_>>());
    let held = [WINDOW + 1, WINDOW + 2];

    let acked_at = STALLED_AT + RETRY_AFTER;
    sent_at(&mut node, acked_at);
    receive_from(&mut node, acked_at, 2, Body::Told(first));
    assert_eq!(numbers(delegations_at(&mut node, acked_at)), held, "the acknowledgement releases them");

    let retries = delegations_at(&mut node, acked_at + RETRY_AFTER);
    assert_eq!(numbers(retries), held, "being held back does not prolong their timeout");
}
