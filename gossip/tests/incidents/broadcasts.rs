//! Broadcasts: how they are divided among relays, and what a crashed or lagging member does to them.

use quorate_gossip::{Body, Builder, Command, Effect, Errand, Event, Gossip, Lab, NodeId, Refusal, Time};

use super::{
    super::embedding::{lab, lan, node_among, sent_at},
    SECOND, at, member_among, receive_at, receive_from, ring, tell, tells_at, up,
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
    let mut lab = lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(10));
    lab.run(10 * SECOND);
    lab.crash(NodeId(3));

    assert_eq!(count_deliveries(&broadcast_for(&mut lab, 20), 2), 600);
}

/// It would treat the early ones as duplicates if later ones arrived first.
#[test]
pub(crate) fn a_member_that_was_unreachable_for_many_broadcasts_receives_them_all() {
    let mut lab = lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(64));
    lab.run(10 * SECOND);
    lab.lose(|_, to, _| to == NodeId(3));

    assert_eq!(count_deliveries(&broadcast_for(&mut lab, 20), 3), 600);
}

/// Node 3 returns just when node 2 can be reached only through it.
#[test]
pub(crate) fn a_detour_does_not_make_a_lagging_member_discard_broadcasts() {
    let mut lab = lab(3, |id, address| Builder::lan(id, address).suspicion_multiplier(64));
    lab.run(10 * SECOND);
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

/// It is still joining, or has found only another node that has just restarted.
#[test]
pub(crate) fn a_relay_that_has_just_restarted_acknowledges_for_no_other_member() {
    let cases = [(false, 20_000, false), (true, 0, false), (true, 10_000, true), (true, 20_000, true)];
    for (has_joined, now, acknowledges) in cases {
        let mut node = if has_joined { member_among(1) } else { node_among(lan(), 1) };
        // The range has no member that the node knows.
        let errand = Errand { origin: NodeId(2), life: 1, number: 1, first: 0, last: 1_000 };
        receive_at(&mut node, now, Body::Tell { errand, message: "message".into() }, Vec::new());

        let has_acknowledged = sent_at(&mut node, now).iter().any(|sent| sent.body == Body::Told(errand));
        assert_eq!(has_acknowledged, acknowledges, "after {now} ms");
    }
}

/// Under steady writes, its checksum is hardly ever that of the sender.
#[test]
pub(crate) fn a_young_relay_that_knows_a_large_group_acknowledges_despite_recent_writes() {
    let mut node = member_among(65);
    let errand = Errand { origin: NodeId(2), life: 1, number: 1, first: 0, last: 1_000 };
    receive_at(&mut node, 0, Body::Tell { errand, message: "message".into() }, Vec::new());

    assert!(sent_at(&mut node, 0).iter().any(|sent| sent.body == Body::Told(errand)));
}

/// The ids use their upper half too, and each must have a position of its own.
#[test]
fn a_broadcast_is_divided_into_the_quarters_of_the_ring_and_the_64_newest_members() {
    let mut node = node_among(lan(), 1);
    receive_at(&mut node, 0, Body::News, (0..500).map(|nth| up((1 << 32) + nth)).collect());

    let tells = tell(&mut node, 0);
    assert!(tells.iter().all(|(_, range)| range.first >> 62 == range.last >> 62));
    assert_eq!(tells.iter().filter(|(_, range)| range.first == range.last).count(), 64);
}

#[test]
fn an_origin_alternates_between_direct_attempts_and_detours() {
    let mut node = node_among(lan().suspicion_multiplier(64), 5);
    let (member, errand) = tell(&mut node, 0)[0];

    // Whether each message for that member is direct.
    let mut attempts = Vec::new();
    for now in (100..=20_000).step_by(100) {
        let retries = tells_at(&mut node, now).into_iter().filter(|(_, range)| *range == errand);
        attempts.extend(retries.map(|(to, _)| to == member));
    }
    attempts.dedup();
    assert!(attempts.starts_with(&[false, true, false, true]), "{attempts:?}");
}

#[test]
fn a_relay_tries_three_times_even_if_it_is_asked_twice() {
    let mut node = node_among(lan().suspicion_multiplier(64), 1);
    for _ in 0..2 {
        receive_from(&mut node, 0, 2, Body::Tell { errand: ring(2, 1), message: "message".into() });
    }
    assert_eq!((0..100).flat_map(|tick| tells_at(&mut node, 100 * tick)).count(), 3);
}

#[test]
fn a_node_serves_at_most_4096_broadcasts_and_1024_indirect_probes() {
    let mut node = member_among(1);
    for number in 0..=1_024 {
        receive_from(&mut node, 0, 2, Body::Relay { number, target: NodeId(2) });
    }
    assert_eq!(sent_at(&mut node, 0).len(), 1_024);

    for number in 0..=4_096 {
        receive_from(&mut node, 0, 2, Body::Tell { errand: ring(2, number), message: "message".into() });
    }
    assert_eq!(tells_at(&mut node, 0).len(), 4_096);
}

/// Node 3 has acknowledged both broadcasts, so the origin's own link is not full.
#[test]
fn a_broadcast_is_not_resent_while_its_receiver_acknowledges_earlier_ones() {
    for (acked_at, retries) in [(301, 0), (300, 1)] {
        let mut node = member_among(2);
        for (id, errand) in [tell(&mut node, 0), tell(&mut node, 0)].concat() {
            if (id, errand.number) != (2, 2) {
                receive_from(&mut node, acked_at, id, Body::Told(errand));
            }
        }
        assert_eq!(tells_at(&mut node, 600).len(), retries);
    }
}

/// The first broadcast stalls, and the second one completes.
#[test]
fn a_member_that_lacks_the_first_broadcast_is_sent_only_those_up_to_64() {
    let mut node = node_among(lan().suspicion_multiplier(64), 1);
    let (_, first) = tell(&mut node, 0)[0];
    let (_, second) = tell(&mut node, 2_000)[0];
    receive_from(&mut node, 2_000, 2, Body::Told(second));
    assert!((0..70).flat_map(|_| tell(&mut node, 2_000)).map(|(_, errand)| errand.number).eq(3..=64));

    // Two more were accepted. The time for which they were held back does not prolong their timeout.
    sent_at(&mut node, 2_600);
    receive_from(&mut node, 2_600, 2, Body::Told(first));
    for now in [2_600, 3_200] {
        assert!(tells_at(&mut node, now).iter().map(|(_, errand)| errand.number).eq([65, 66]), "at {now} ms");
    }
}
