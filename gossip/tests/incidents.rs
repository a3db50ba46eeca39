//! The rules for what happens to large and old groups: verdicts from behind a partition, returning members,
//! steady writes, crashes during broadcasts, mass failures and broken links. Each is shown in a small group.

use core::time::Duration;
use std::collections::BTreeSet;

use quorate_gossip::{
    Body, Builder, Claim, Command, Effect, Errand, Event, Gossip, Lab, Message, NodeId, Refusal, Status,
    Stepper, Time, Why,
};

use super::embedding::{claim, lab, lan, node_among, receive, sent_at};

const SECOND: Duration = Duration::from_secs(1);

fn up(id: u64) -> Claim {
    claim(id, 0, "address")
}

fn with_status(id: u64, status: Status) -> Claim {
    Claim { status, by: NodeId(9), ..up(id) }
}

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::from_millis(millis)
}

/// Delivers a message from node 2, whose checksum differs.
fn receive_at(node: &mut Stepper<Gossip>, millis: u64, body: Body, claims: Vec<Claim>) {
    node.receive(at(millis), NodeId(2), Message { sender: up(2), sum: 0, body, claims });
}

/// Delivers a message from node 2 with the node's own checksum.
fn agree_at(node: &mut Stepper<Gossip>, millis: u64) {
    let sum = node.machine().summary().sum;
    node.receive(at(millis), NodeId(2), Message { sender: up(2), sum, body: Body::News, claims: Vec::new() });
}

/// A node that has finished joining a group with this many other members.
fn member_among(others: u64) -> Stepper<Gossip> {
    let mut node = node_among(lan(), others);
    agree_at(&mut node, 0);
    sent_at(&mut node, 0);
    node
}

fn lists(node: &Stepper<Gossip>, id: u64) -> bool {
    node.machine().members().any(|member| member.id == NodeId(id))
}

/// Runs a node whose pings are answered by all members except node 3. Returns the time of its first `Gone`.
fn first_departure(node: &mut Stepper<Gossip>, millis: core::ops::Range<u64>) -> Option<(u64, Event)> {
    for now in millis.step_by(50) {
        while let Some(effect) = node.poll(at(now)) {
            if let Effect::Emit(event @ Event::Gone { .. }) = effect {
                return Some((now, event));
            }

            let Effect::Send { to, message } = effect else { continue };
            let body = if let Body::Ping(number) = message.body {
                Body::Pong(number)
            } else if let Body::Relay { number, .. } = message.body {
                Body::Silent(number)
            } else {
                continue;
            };
            if to == NodeId(3) {
                continue;
            }
            node.receive(at(now), to, Message { sender: up(to.0), sum: 0, body, claims: Vec::new() });
        }
    }
    None
}

#[test]
pub(crate) fn a_member_has_time_to_refute_the_verdict_of_another_one() {
    let mut node = member_among(8);
    receive_at(&mut node, 0, Body::News, vec![with_status(3, Status::Down)]);

    let gone = Event::Gone { id: NodeId(3), why: Why::Silent { by: NodeId(9) } };
    assert_eq!(first_departure(&mut node, 0..60_000), Some((2_600, gone)));
}

/// The suspicion is not confirmed, so this node would wait six times as long for a verdict of its own.
#[test]
pub(crate) fn a_verdict_is_accepted_immediately_if_the_suspect_has_ignored_a_ping() {
    let mut node = member_among(8);
    receive_at(&mut node, 0, Body::News, vec![with_status(3, Status::Suspect)]);
    assert_eq!(first_departure(&mut node, 0..4_600), None);

    receive_at(&mut node, 4_600, Body::News, vec![with_status(3, Status::Down)]);
    assert!(!lists(&node, 3));
}

/// After a partition, a whole side has to refute such verdicts at the same time.
#[test]
pub(crate) fn a_verdict_in_the_table_of_another_member_is_an_ordinary_suspicion() {
    let mut node = member_among(8);
    receive_at(&mut node, 0, Body::Compared { more: false }, vec![with_status(3, Status::Down)]);

    assert_eq!(node.machine().summary().suspects, 1);
    assert_eq!(first_departure(&mut node, 0..4_000), None);
}

#[test]
pub(crate) fn repeated_verdicts_do_not_shorten_the_final_pings() {
    let mut node = member_among(8);
    for now in (0..2_600).step_by(50) {
        receive_at(&mut node, now, Body::News, vec![with_status(3, Status::Down)]);
        assert_eq!(first_departure(&mut node, now + 1..now + 2), None);
    }
}

#[test]
pub(crate) fn the_target_of_a_failed_probe_is_the_first_to_learn_of_the_suspicion() {
    let mut node = node_among(lan(), 8);
    sent_at(&mut node, 0);
    sent_at(&mut node, 300);

    let mut effects = core::iter::from_fn(|| node.poll(at(1_000)));
    let Some(Effect::Send { to, message }) = effects.next() else { unreachable!("it sends a message") };
    assert!(message.claims.iter().any(|claim| claim.node == to && claim.status == Status::Suspect));
}

/// Members before 0.1.5 would accept them without a ping of their own.
#[test]
pub(crate) fn an_isolated_node_gossips_none_of_its_verdicts() {
    let mut node = member_among(8);
    for now in (0..120_000).step_by(100) {
        let gossip = sent_at(&mut node, now).into_iter().filter(|message| message.body == Body::News);
        assert!(gossip.flat_map(|message| message.claims).all(|claim| claim.status != Status::Down));
    }
    assert_eq!(node.machine().summary().gone, 8);
}

#[test]
pub(crate) fn a_restarted_node_stays_above_late_claims_about_its_predecessor() {
    let mut node = member_among(1);
    receive_at(&mut node, 0, Body::News, vec![claim(1, 50, "address")]);
    assert!(node.machine().summary().version.number > 1_050);
}

/// The process is either unknown, or known as dead in an earlier version.
#[test]
pub(crate) fn a_process_in_the_table_of_another_member_is_probed_before_it_is_up() {
    for earlier in [vec![], vec![with_status(20, Status::Down)]] {
        let mut node = member_among(3);
        receive_at(&mut node, 0, Body::News, earlier);
        receive_at(&mut node, 0, Body::Compared { more: false }, vec![claim(20, 1, "address")]);
        assert!(!lists(&node, 20));

        for message in sent_at(&mut node, 0) {
            if let Body::Relay { number, target: NodeId(20) } = message.body {
                receive_at(&mut node, 0, Body::Pong(number), Vec::new());
            }
        }
        assert!(lists(&node, 20));
    }
}

#[test]
pub(crate) fn a_suspicion_of_an_unknown_process_is_ignored() {
    let mut node = member_among(3);
    receive_at(&mut node, 0, Body::News, vec![with_status(20, Status::Suspect)]);
    assert!(!lists(&node, 20));
}

/// The nodes that the node reports as up to others when it is asked for its table at this time.
fn vouches_for(node: &mut Stepper<Gossip>, millis: u64) -> BTreeSet<u64> {
    receive_at(node, millis, Body::Compare(vec![1; 64]), Vec::new());
    let claims = sent_at(node, millis).into_iter().flat_map(|message| message.claims);
    claims.filter(|claim| claim.status == Status::Up).map(|claim| claim.node.0).collect()
}

#[test]
pub(crate) fn a_node_that_was_frozen_passes_on_only_members_of_which_it_has_new_evidence() {
    let mut node = member_among(4);
    // These messages have waited in its socket.
    agree_at(&mut node, 60_000);
    receive_at(&mut node, 60_000, Body::News, vec![claim(3, 1, "address"), up(20)]);
    assert_eq!(vouches_for(&mut node, 60_000), [1].into());

    receive_at(&mut node, 60_400, Body::News, vec![claim(4, 1, "address")]);
    assert_eq!(vouches_for(&mut node, 60_400), [1, 2, 4].into());

    agree_at(&mut node, 60_400);
    assert!(vouches_for(&mut node, 60_400).is_superset(&[3, 20].into()));
}

/// Otherwise the nodes that join through it would never learn of each other.
#[test]
pub(crate) fn a_node_that_is_polled_every_two_seconds_passes_on_members() {
    let mut node = member_among(3);
    assert_eq!(vouches_for(&mut node, 2_000), [1, 2, 3, 4].into());
}

#[test]
pub(crate) fn a_node_that_was_isolated_passes_on_no_member() {
    let mut node = member_among(8);
    for now in (0..2_000).step_by(100) {
        sent_at(&mut node, now);
    }
    assert_eq!(vouches_for(&mut node, 2_000), [1].into());
}

#[test]
pub(crate) fn one_member_is_sent_every_update() {
    let mut informed: BTreeSet<NodeId> = (2..32).map(NodeId).collect();
    for seed in 0..10 {
        let mut node = Stepper::new(lan().start(seed, Time::ZERO).expect("valid settings"));
        receive(&mut node, up(2), Body::Compared { more: false }, (2..32).map(up).collect());
        sent_at(&mut node, 0);
        node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some("value".into()) });

        let mut receivers = BTreeSet::new();
        while let Some(effect) = node.poll(at(200)) {
            if let Effect::Send { to, .. } = effect {
                receivers.insert(to);
            }
        }
        informed.retain(|id| receivers.contains(id));
    }
    assert_eq!(informed.len(), 1);
}

/// They go to the member that has just sent an update, or to the origin of a broadcast.
#[test]
pub(crate) fn messages_about_keys_and_broadcasts_carry_no_updates() {
    let mut node = member_among(3);
    node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some("value".into()) });
    node.submit(Time::ZERO, Command::Tell("message".into()));
    receive_at(&mut node, 0, Body::News, vec![Claim { keys: 1, ..claim(3, 1, "address") }]);
    receive_at(&mut node, 0, Body::Want { node: NodeId(1), after: 0 }, Vec::new());

    let sent = sent_at(&mut node, 0);
    assert!(sent.iter().any(|message| matches!(message.body, Body::Want { .. })));
    assert!(sent.iter().any(|message| matches!(message.body, Body::Keys { .. })));
    assert!(sent.iter().all(|message| message.claims.is_empty()), "{sent:?}");
}

#[test]
pub(crate) fn the_publisher_is_asked_for_keys_that_another_member_has_not_sent() {
    for seed in 0..10 {
        let mut node = Stepper::new(lan().start(seed, Time::ZERO).expect("valid settings"));
        receive(&mut node, up(2), Body::News, vec![Claim { keys: 1, ..claim(3, 1, "address") }]);
        sent_at(&mut node, 0);

        let mut asked = Vec::new();
        while let Some(effect) = node.poll(at(300)) {
            if let Effect::Send { to, message: Message { body: Body::Want { .. }, .. } } = effect {
                asked.push(to);
            }
        }
        assert_eq!(asked, [NodeId(3)]);
    }
}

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
    for (has_joined, now, acknowledges) in [(false, 20_000, false), (true, 0, false), (true, 20_000, true)] {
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

#[test]
pub(crate) fn a_joining_node_gets_all_members_in_one_response_after_many_departures() {
    for status in [Status::Left, Status::Down] {
        let mut node = member_among(20);
        receive_at(&mut node, 0, Body::News, (100..3_000).map(|id| with_status(id, status)).collect());
        sent_at(&mut node, 0);

        receive_at(&mut node, 0, Body::Compare(vec![1; 64]), Vec::new());
        let first = sent_at(&mut node, 0).remove(0);
        assert_eq!(first.claims.iter().filter(|claim| claim.status.is_live()).count(), 21);
    }
}

/// A member that has missed them would have to detect each one by a probe.
#[test]
pub(crate) fn comparisons_report_every_departure_however_large_the_table_is() {
    for (live, departed) in [(20, 2_000), (1_500, 100)] {
        let mut node = member_among(live);
        let departures = (10_000..10_000 + departed).map(|id| with_status(id, Status::Left));
        for (now, claim) in (0..).zip(departures) {
            receive_at(&mut node, now / 100, Body::News, vec![claim]);
        }
        sent_at(&mut node, 20);

        let mut reported = BTreeSet::new();
        for _ in 0..40 {
            receive_at(&mut node, 20, Body::Compare(vec![1; 64]), Vec::new());
            let claims = sent_at(&mut node, 20).into_iter().flat_map(|message| message.claims);
            reported.extend(claims.filter(|claim| claim.status == Status::Left).map(|claim| claim.node));
        }
        assert_eq!(reported.len() as u64, departed);
    }
}

fn views_are_right(lab: &Lab<Gossip>, survivors: usize) -> bool {
    let live = |id: usize| lab.node(NodeId(id as u64)).expect("it runs").summary().live;
    (1..=survivors).all(|id| live(id) == survivors - 1)
}

#[test]
pub(crate) fn the_survivors_of_a_mass_failure_detect_it_within_a_minute() {
    let mut lab = lab(50, Builder::lan);
    lab.run(10 * SECOND);
    for id in 6..=50 {
        lab.crash(NodeId(id));
    }

    lab.run(60 * SECOND);
    assert!(views_are_right(&lab, 5));
}

/// Node 4 is suspected, and refutes that.
fn receive_refutation(node: &mut Stepper<Gossip>, millis: u64) {
    receive_at(node, millis, Body::News, vec![with_status(4, Status::Suspect), claim(4, 1, "address")]);
}

/// How often the node sends a suspicion of this member in the 900 ms from `start`.
fn count_suspicions(node: &mut Stepper<Gossip>, id: u64, start: u64) -> usize {
    let sent = (start..start + 900).step_by(100).flat_map(|now| sent_at(node, now));
    let claims = sent.flat_map(|message| message.claims);
    claims.filter(|claim| claim.node == NodeId(id) && claim.status == Status::Suspect).count()
}

/// If links are broken, most copies are lost or stay on their side.
#[test]
pub(crate) fn suspicions_are_sent_more_often_for_some_time_after_a_refutation() {
    for (now, expected) in [(0, 8..11), (20_000, 4..7)] {
        let mut node = member_among(8);
        receive_at(&mut node, 0, Body::News, vec![with_status(3, Status::Left)]);
        receive_refutation(&mut node, 0);
        sent_at(&mut node, 0);
        assert_eq!(first_departure(&mut node, 0..now), None);

        receive_at(&mut node, now, Body::News, vec![with_status(5, Status::Suspect)]);
        let copies = count_suspicions(&mut node, 5, now);
        assert!(expected.contains(&copies), "{copies} copies after {now} ms");
    }
}

/// It was first sent only a few times, as is right for a crash.
#[test]
pub(crate) fn a_lasting_suspicion_is_gossiped_again_if_another_one_was_refuted() {
    for is_refuted in [false, true] {
        let mut node = member_among(8);
        // The suspicion is this node's own, so its probes add no confirmation.
        receive_at(
            &mut node,
            0,
            Body::News,
            vec![Claim { by: NodeId(1), ..with_status(3, Status::Suspect) }],
        );
        assert_eq!(first_departure(&mut node, 0..4_000), None);
        if is_refuted {
            receive_refutation(&mut node, 3_950);
        }

        // Every message to the suspect itself carries the suspicion in any case.
        let mut is_gossiped = false;
        for now in [4_000, 4_200] {
            while let Some(effect) = node.poll(at(now)) {
                let Effect::Send { to, message } = effect else { continue };
                is_gossiped |= to != NodeId(3) && message.claims.iter().any(|claim| claim.node == NodeId(3));
            }
        }
        assert_eq!(is_gossiped, is_refuted);
    }
}

/// Two probes fail, and each gets one nack of three.
#[test]
pub(crate) fn failed_probes_are_no_mass_failure_if_a_suspect_refutes() {
    for (is_refuted, local_health) in [(false, 0), (true, 4)] {
        let mut node = member_among(8);
        for now in (0..=4_000).step_by(100) {
            if is_refuted && now == 2_000 {
                receive_refutation(&mut node, now);
            }

            let sent = sent_at(&mut node, now);
            let request = sent.iter().find(|message| matches!(message.body, Body::Relay { .. }));
            if let Some(&Message { body: Body::Relay { number, .. }, .. }) = request {
                receive_at(&mut node, now, Body::Silent(number), Vec::new());
            }
        }
        assert_eq!(node.machine().summary().trouble, local_health);
    }
}

#[test]
pub(crate) fn members_that_leave_together_notify_those_that_stay() {
    let mut lab = lab(30, Builder::lan);
    lab.run(10 * SECOND);
    for id in 3..=30 {
        lab.submit(NodeId(id), Command::Leave);
    }

    lab.run(2 * SECOND);
    assert!(views_are_right(&lab, 2));
}
