//! The rules for what happens to large and old groups: verdicts from behind a partition, returning members,
//! steady writes, mass failures and broken links. Each is shown in a small group.

pub(crate) mod broadcasts;
pub(crate) mod comparisons;

use std::collections::{BTreeMap, BTreeSet};

use quorate_gossip::{
    Builder, Command, Effect, Event, Gossip, Lab, Message, NodeId, Stepper, Time, Why,
    message::{Body, BroadcastId, Status, Update},
};
use quorate_sim::harness::digest;

use super::driver::{
    SECOND, agree_at, at, broadcast, lan, lone_node, member_among, node_among, receive, receive_at,
    receive_from, sent_at, sent_to, settled_lab, up, update,
};

fn with_status(id: u64, status: Status) -> Update {
    Update { status, by: NodeId(9), ..up(id) }
}

fn lists(node: &Stepper<Gossip>, id: u64) -> bool {
    node.machine().peers().any(|member| member.id == NodeId(id))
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
                Body::Ack(number)
            } else if let Body::PingReq { number, .. } = message.body {
                Body::Nack(number)
            } else {
                continue;
            };
            if to != NodeId(3) {
                node.receive(at(now), to, Message { sender: up(to.0), sum: 0, body, updates: Vec::new() });
            }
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

    let mut gossip = sent_at(&mut node, 2_800).into_iter().filter(|message| message.body == Body::News);
    assert!(gossip.any(|message| message.updates == [with_status(3, Status::Down)]), "it passes that on");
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
    receive_at(&mut node, 0, Body::Synced { more: false }, vec![with_status(3, Status::Down)]);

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
    assert!(message.updates.iter().any(|update| update.node == to && update.status == Status::Suspect));
}

#[test]
pub(crate) fn an_isolated_node_gossips_none_of_its_verdicts() {
    // Without indirect probes, its local health stays good.
    for indirect_probes in [3, 0] {
        let mut node = node_among(lan().indirect_probes(indirect_probes), 8);
        agree_at(&mut node, 0);
        for now in (0..120_000).step_by(100) {
            let gossip = sent_at(&mut node, now).into_iter().filter(|message| message.body == Body::News);
            assert!(gossip.flat_map(|message| message.updates).all(|update| update.status != Status::Down));
        }
        assert_eq!(node.machine().summary().gone, 8);
    }
}

#[test]
pub(crate) fn a_restarted_node_stays_above_late_updates_about_its_predecessor() {
    let mut node = member_among(1);
    receive_at(&mut node, 0, Body::News, vec![update(1, 50, "address")]);
    assert!(node.machine().summary().version.number > 1_050);
}

/// The process is either unknown, or known as dead in an earlier version.
#[test]
pub(crate) fn a_process_in_the_table_of_another_member_is_probed_before_it_is_up() {
    for earlier in [vec![], vec![with_status(20, Status::Down)]] {
        let mut node = member_among(3);
        receive_at(&mut node, 0, Body::News, earlier);
        receive_at(&mut node, 0, Body::Synced { more: false }, vec![update(20, 1, "address")]);
        assert!(!lists(&node, 20));

        for message in sent_at(&mut node, 0) {
            if let Body::PingReq { number, target: NodeId(20) } = message.body {
                receive_at(&mut node, 0, Body::Ack(number), Vec::new());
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
    receive_at(node, millis, Body::Sync(vec![1; 64]), Vec::new());
    let updates = sent_at(node, millis).into_iter().flat_map(|message| message.updates);
    updates.filter(|update| update.status == Status::Up).map(|update| update.node.0).collect()
}

#[test]
pub(crate) fn a_node_that_was_frozen_passes_on_only_members_of_which_it_has_new_evidence() {
    let mut node = member_among(4);
    // These messages have waited in its socket.
    agree_at(&mut node, 60_000);
    receive_at(&mut node, 60_000, Body::News, vec![update(3, 1, "address"), up(20)]);
    assert_eq!(vouches_for(&mut node, 60_200), [1].into());

    receive_at(&mut node, 60_400, Body::News, vec![update(4, 1, "address")]);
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
        let mut node = lone_node(seed);
        receive(&mut node, up(2), Body::Synced { more: false }, (2..32).map(up).collect());
        sent_at(&mut node, 0);
        node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some("value".into()) });

        let receivers: BTreeSet<_> = sent_to(&mut node, 200).into_iter().map(|(to, _)| NodeId(to)).collect();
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
    receive_at(&mut node, 0, Body::News, vec![Update { keys: 1, ..update(3, 1, "address") }]);
    receive_at(&mut node, 0, Body::Want { node: NodeId(1), after: 0 }, Vec::new());

    let sent = sent_at(&mut node, 0);
    assert!(sent.iter().any(|message| matches!(message.body, Body::Want { .. })));
    assert!(sent.iter().any(|message| matches!(message.body, Body::Keys { .. })));
    assert!(sent.iter().all(|message| message.updates.is_empty()), "{sent:?}");
}

#[test]
pub(crate) fn the_publisher_is_asked_for_keys_that_another_member_has_not_sent() {
    for seed in 0..10 {
        let mut node = lone_node(seed);
        receive(&mut node, up(2), Body::News, vec![Update { keys: 1, ..update(3, 1, "address") }]);
        sent_at(&mut node, 0);

        let mut asked = sent_to(&mut node, 300);
        asked.retain(|(_, message)| matches!(message.body, Body::Want { .. }));
        assert!(matches!(asked[..], [(3, _)]), "{asked:?}");
    }
}

fn views_are_right(lab: &Lab<Gossip>, survivors: usize) -> bool {
    let live = |id: usize| lab.node(NodeId(id as u64)).expect("it runs").summary().live;
    (1..=survivors).all(|id| live(id) == survivors - 1)
}

#[test]
pub(crate) fn the_survivors_of_a_mass_failure_detect_it_within_a_minute() {
    let mut lab = settled_lab(50, Builder::lan);
    for id in 6..=50 {
        lab.crash(NodeId(id));
    }

    lab.run(60 * SECOND);
    assert!(views_are_right(&lab, 5));
}

/// Node 4 is suspected, and refutes that.
fn receive_refutation(node: &mut Stepper<Gossip>, millis: u64) {
    receive_at(node, millis, Body::News, vec![with_status(4, Status::Suspect), update(4, 1, "address")]);
}

/// How often the node sends a suspicion of this member in the 900 ms from `start`.
fn count_suspicions(node: &mut Stepper<Gossip>, id: u64, start: u64) -> usize {
    let sent = (start..start + 900).step_by(100).flat_map(|now| sent_at(node, now));
    let updates = sent.flat_map(|message| message.updates);
    updates.filter(|update| update.node == NodeId(id) && update.status == Status::Suspect).count()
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
        let suspicion = Update { by: NodeId(1), ..with_status(3, Status::Suspect) };
        receive_at(&mut node, 0, Body::News, vec![suspicion]);
        assert_eq!(first_departure(&mut node, 0..4_000), None);
        if is_refuted {
            receive_refutation(&mut node, 3_950);
        }

        // Every message to the suspect itself carries the suspicion in any case.
        let mut is_gossiped = false;
        for now in [4_000, 4_200] {
            for (to, message) in sent_to(&mut node, now) {
                is_gossiped |= to != 3 && message.updates.iter().any(|update| update.node == NodeId(3));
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
            let request = sent.iter().find(|message| matches!(message.body, Body::PingReq { .. }));
            if let Some(&Message { body: Body::PingReq { number, .. }, .. }) = request {
                receive_at(&mut node, now, Body::Nack(number), Vec::new());
            }
        }
        assert_eq!(node.machine().summary().health_score, local_health);
    }
}

#[test]
pub(crate) fn members_that_leave_together_notify_those_that_stay() {
    let mut lab = settled_lab(30, Builder::lan);
    for id in 3..=30 {
        lab.submit(NodeId(id), Command::Leave);
    }

    lab.run(2 * SECOND);
    assert!(views_are_right(&lab, 2));
}

#[test]
fn a_leave_completes_when_three_members_have_acknowledged_it() {
    let mut node = member_among(8);
    node.submit(Time::ZERO, Command::Leave);
    let pings = sent_to(&mut node, 0);
    assert_eq!(pings.len(), 3);

    for (id, ping) in pings {
        assert!(node.machine().summary().is_member);
        let Body::Ping(number) = ping.body else { panic!("{ping:?}") };
        receive_from(&mut node, 0, id, Body::Ack(number));
    }
    assert!(!node.machine().summary().is_member);
}

#[test]
fn a_node_whose_probes_keep_failing_asks_its_latest_senders_and_a_random_member() {
    let [earlier, latest] = [2, 3];
    let mut node = member_among(100);
    // The second probe has failed after 5 s, and the third one times out before 8 s.
    for now in [300, 1_000, 3_000, 5_000] {
        sent_at(&mut node, now);
        receive_from(&mut node, now, earlier, Body::News);
        receive_from(&mut node, now, latest, Body::News);
    }

    let mut sent = sent_to(&mut node, 8_000);
    sent.retain(|(_, message)| matches!(message.body, Body::PingReq { .. }));
    let asked: Vec<_> = sent.iter().map(|(to, _)| *to).collect();
    assert_eq!(asked.len(), 3);
    assert_eq!(asked[..2], [latest, earlier]);
}

#[test]
fn an_isolated_node_probes_no_suspect() {
    let mut node = node_among(lan(), 30);
    receive_at(&mut node, 0, Body::News, (3..32).map(|id| with_status(id, Status::Suspect)).collect());
    sent_at(&mut node, 0);

    let sent = sent_to(&mut node, 1_000);
    assert!(sent.iter().any(|(to, message)| *to == 2 && matches!(message.body, Body::Ping(_))));
}

#[test]
fn of_two_processes_that_join_each_other_the_one_with_the_higher_process_id_stays() {
    for (life, stays) in [(1, true), (u32::MAX, false)] {
        let mut node = lone_node(1);
        let mut rival = up(1);
        rival.version.life = life;
        receive(&mut node, rival.clone(), Body::Ping(1), Vec::new());
        receive(&mut node, rival, Body::Ack(1), Vec::new());
        assert_eq!(node.machine().summary().is_member, stays, "the rival has the process id {life}");
    }
}

/// The end of joining raises the version from 0 to 1, and a write raises it to 2.
#[test]
fn only_a_publisher_sends_its_initial_version_and_only_to_a_lost_address() {
    let version_sent_to = |seed: &'static str, value| {
        let mut node = member_among(1);
        node.submit(Time::ZERO, Command::Join(vec![seed.into()]));
        node.submit(Time::ZERO, Command::Set { key: "key".into(), value });
        sent_at(&mut node, 0);

        let (_, ping) = sent_to(&mut node, 10_000).into_iter().find(|(to, _)| *to != 2).expect("a ping");
        ping.sender.version.number
    };

    assert_eq!(version_sent_to("lost", Some("value".into())), 0, "a publisher, to a lost address");
    assert_eq!(version_sent_to("address", Some("value".into())), 2, "a publisher, to a live member");
    assert_eq!(version_sent_to("lost", None), 1, "a node without keys, to a lost address");
}

/// The node has only the addresses of the dead nodes and the seeds, so it pings them under reserved ids.
#[test]
fn a_lone_node_pings_each_lost_address_but_only_some_in_one_round() {
    const LOST: usize = 7;
    let dead = |id| Update { status: Status::Down, ..update(id, 0, &format!("lost {id}")) };

    let mut routes = BTreeMap::new();
    let mut pings_per_round = BTreeSet::new();
    for seed in 0..40 {
        let mut node = lone_node(seed);
        node.submit(Time::ZERO, Command::Join((0..32).map(|nth| format!("seed {nth}").into()).collect()));
        let table = (10..).take(LOST).map(dead).collect();
        receive(&mut node, with_status(2, Status::Left), Body::Synced { more: false }, table);

        let mut pings = 0;
        while let Some(effect) = node.poll(Time::ZERO) {
            if let Effect::Emit(Event::Contact { id, address }) = effect {
                assert_eq!(*routes.entry(id).or_insert(address.clone()), address, "{id} has two addresses");
            } else if let Effect::Send { to, .. } = effect {
                pings += usize::from(routes[&to].starts_with(b"lost"));
            }
        }
        pings_per_round.insert(pings);
    }

    assert_eq!(routes.values().filter(|address| address.starts_with(b"lost")).count(), LOST);
    assert_eq!(pings_per_round.len(), 1, "some rounds omit a ping: {pings_per_round:?}");
    assert!(pings_per_round.iter().all(|pings| (1..=LOST / 2).contains(pings)), "{pings_per_round:?}");
}

#[test]
fn an_update_is_piggybacked_for_a_round_of_gossip_and_more_often_in_a_large_group() {
    const PINGS: usize = 30;
    let pongs_with_update = |mut node| {
        receive_at(&mut node, 0, Body::News, vec![update(3, 1, "address")]);
        for number in (0..).take(PINGS) {
            receive_at(&mut node, 0, Body::Ping(number), Vec::new());
        }
        sent_at(&mut node, 0).iter().filter(|message| !message.updates.is_empty()).count()
    };

    let fanout = 12;
    assert_eq!(pongs_with_update(node_among(lan().fanout(fanout), 3)), fanout, "a small group");

    // Each doubling of the group needs another copy.
    let doublings = 8;
    let copies = pongs_with_update(node_among(lan(), (1 << doublings) - 1));
    assert!((doublings..PINGS).contains(&copies), "{copies} copies for a large group");
}

#[test]
fn a_round_of_gossip_has_all_updates_but_only_the_suspicions_of_a_fetched_table() {
    let mut node = node_among(lan(), 30);
    sent_at(&mut node, 0);
    let fetched = vec![with_status(3, Status::Suspect), update(20, 1, "address")];
    receive_at(&mut node, 0, Body::Synced { more: false }, fetched);
    receive_at(&mut node, 0, Body::News, (4..=8).map(|id| update(id, 1, "address")).collect());

    let gossip = sent_at(&mut node, 200).remove(0);
    let subjects: Vec<_> = gossip.updates.iter().map(|update| update.node.0).collect();
    assert_eq!(subjects, [2, 3, 4, 5, 6, 7, 8], "the sender, the suspect and the gossiped updates");
}

/// The whole ring, for a broadcast of this origin.
const fn ring(origin: u64, number: u64) -> BroadcastId {
    BroadcastId { origin: NodeId(origin), life: 1, number, first: 0, last: u64::MAX }
}

#[test]
fn the_digest_changes_with_the_state_but_not_with_a_stray_acknowledgement() {
    let after = |body, update| {
        let mut node = member_among(3);
        broadcast(&mut node, 0);
        receive_at(&mut node, 0, body, vec![update]);
        digest(node.machine())
    };
    let with_version = |number| after(Body::News, update(3, number, "address"));
    let suspected_by = |id| after(Body::News, Update { by: NodeId(id), ..with_status(3, Status::Suspect) });
    let unchanged = with_version(0);

    assert_ne!(with_version(1), with_version(2), "another version");
    assert_ne!(suspected_by(2), suspected_by(4), "another accuser");
    assert_ne!(after(Body::Synced { more: false }, up(3)), unchanged, "a response to a comparison");
    assert_eq!(after(Body::Told(ring(2, 1)), up(3)), unchanged, "an acknowledgement for another origin");
    assert_eq!(after(Body::Told(ring(1, 2)), up(3)), unchanged, "one for a broadcast that has not begun");
}

/// The state must not depend on the id of that node, or memory would grow with each departure.
#[test]
fn a_forgotten_node_leaves_nothing_behind() {
    const AFTER_FREEZE: u64 = 60_000;
    let digest_after_visit_of = |visitor| {
        // The table has one free row.
        let mut node = node_among(lan().configure(|config| config.members_max = 5), 3);
        agree_at(&mut node, 0);
        let broadcast_id = broadcast(&mut node, 0)[0].broadcast_id;

        // The visitor is in another member's table, but fails its probe.
        receive_at(&mut node, 0, Body::Synced { more: false }, vec![up(visitor)]);
        let Body::PingReq { number, .. } = sent_at(&mut node, 0)[0].body else {
            panic!("it probes that node")
        };
        receive_at(&mut node, 0, Body::Nack(number), Vec::new());

        // It joins while this node is frozen, acknowledges the broadcast, leaves, and loses its row to node 5.
        receive_from(&mut node, AFTER_FREEZE, visitor, Body::Told(broadcast_id));
        receive_at(&mut node, AFTER_FREEZE, Body::News, vec![with_status(visitor, Status::Left), up(5)]);

        // The other members replace it as the latest senders.
        for sender in 3..=5 {
            receive_from(&mut node, AFTER_FREEZE, sender, Body::News);
        }
        digest(node.machine())
    };

    assert_eq!(digest_after_visit_of(20), digest_after_visit_of(21));
}

#[test]
fn a_node_whose_join_was_retried_passes_on_its_first_members() {
    let mut node = lone_node(1);
    node.submit(at(0), Command::Join(vec!["address".into()]));
    for now in (0..=3_000).step_by(100) {
        sent_at(&mut node, now);
    }

    receive_at(&mut node, 3_000, Body::Synced { more: false }, vec![up(3)]);
    assert_eq!(vouches_for(&mut node, 3_000), [1, 2, 3].into());
}

/// Only the list of recent members records whether a member was fetched. The node never broadcasts.
#[test]
fn a_node_forgets_how_it_has_learned_of_a_member() {
    let [gossiped, fetched] = [vec![up(4)], vec![]].map(|updates| {
        let mut node = lone_node(1);
        receive_at(&mut node, 0, Body::News, updates);
        receive_at(&mut node, 0, Body::Synced { more: false }, vec![up(4), up(5)]);
        assert_eq!(first_departure(&mut node, 0..5_000), None);
        digest(node.machine())
    });
    assert_eq!(gossiped, fetched);
}
