//! What a driver relies on: options have their documented effect, routes are right, and messages fit.

use core::time::Duration;
use std::{cell::Cell, collections::BTreeMap, rc::Rc};

use quorate_gossip::{
    Builder, Command, Effect, Event, Gossip, Lab, Message, NodeId, Seed, Stepper, Time, Why,
    message::{Body, Status, Update},
};
use quorate_machine::Rng;
use quorate_subjects::gossip::started_lab;

use super::driver::{
    Delegation, SECOND, acknowledge, at, delegations_at, lan, lone_node, member_among, node_among, receive,
    receive_at, sent_at, settled_lab, update,
};

#[test]
pub(crate) fn a_round_of_gossip_reaches_as_many_members_as_the_fanout() {
    for (builder, fanout) in [(lan(), 3), (Builder::wan(NodeId(1), "1"), 4), (lan().fanout(12), 12)] {
        let mut node = node_among(builder, 15);
        sent_at(&mut node, 0);
        node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some("value".into()) });
        let mut sent = sent_at(&mut node, 500);
        sent.retain(|message| {
            message.body == Body::News && message.updates.iter().any(|update| update.node == NodeId(1))
        });
        assert_eq!(sent.len(), fanout);
    }
}

#[test]
pub(crate) fn all_members_get_their_share_of_gossip_and_indirect_probes() {
    let mut updates = BTreeMap::<NodeId, u32>::new();
    let mut relays = BTreeMap::<NodeId, u32>::new();
    for seed in 0..400 {
        let mut node = lone_node(seed);
        node.poll(Time::ZERO); // the first probe finds no member
        for id in 2..8 {
            receive(&mut node, update(id, 0, "address"), Body::News, Vec::new());
        }

        for now in [SECOND / 5, SECOND, SECOND * 3 / 2].map(|elapsed| Time::ZERO + elapsed) {
            while let Some(effect) = node.poll(now) {
                let Effect::Send { to, message } = effect else { continue };
                if let Body::PingReq { target, .. } = message.body {
                    assert_ne!(to, target);
                    *relays.entry(to).or_default() += 1;
                } else if message.body == Body::News {
                    *updates.entry(to).or_default() += 1;
                }
            }
        }
    }

    updates.retain(|_, count| *count < 400); // the successor gets every update
    assert_eq!([updates.len(), relays.len()], [5, 6]);
    for (counts, members) in [(updates, 5), (relays, 6)] {
        let share = counts.values().sum::<u32>() / members;
        assert!(counts.values().all(|count| count.abs_diff(share) < share / 5), "{counts:?}");
    }
}

#[test]
pub(crate) fn a_failed_probe_is_repeated_by_the_configured_number_of_members() {
    for (builder, count) in [(lan(), 3), (lan().indirect_probes(0), 0), (lan().indirect_probes(7), 7)] {
        let mut node = node_among(builder, 15);
        sent_at(&mut node, 0);
        let sent = sent_at(&mut node, 300);
        assert_eq!(sent.iter().filter(|message| matches!(message.body, Body::PingReq { .. })).count(), count);
    }
}

fn next_gone(lab: &mut Lab<Gossip>) -> Option<Why> {
    let mut events = core::iter::from_fn(|| lab.next_event(100 * SECOND));
    events.find_map(|(_, event)| if let Event::Gone { why, .. } = event { Some(why) } else { None })
}

/// A receiver deduplicates within a window, and would acknowledge an older broadcast without delivering it.
#[test]
pub(crate) fn a_lost_broadcast_is_delivered_although_many_later_ones_overtake_it() {
    let mut lab = settled_lab(2, Builder::lan);
    lab.take_events();

    lab.lose(
        |_, _, message| matches!(message.body, Body::Tell { broadcast_id, .. } if broadcast_id.number == 1),
    );
    for nth in 0..100 {
        lab.submit(NodeId(1), Command::Tell(nth.to_string().into()));
        lab.run(SECOND / 100);
    }
    lab.lose(|_, _, _| false);
    lab.run(10 * SECOND);

    let events = lab.take_events();
    let confirmed = events.iter().filter(|(_, event)| matches!(event, Event::Done { .. })).count();
    let delivered = events.iter().filter(|(_, event)| matches!(event, Event::Told { .. })).count();
    assert_eq!(delivered, confirmed);
    assert_eq!(confirmed, 64, "the others are rejected");
}

#[test]
pub(crate) fn the_suspicion_multiplier_counts_probe_intervals() {
    let [short, default, long] = [1, 4, 10].map(|multiplier| {
        let mut lab =
            settled_lab(2, |id, address| Builder::lan(id, address).suspicion_multiplier(multiplier));
        lab.crash(NodeId(2));
        assert_eq!(next_gone(&mut lab), Some(Why::Silent { by: NodeId(1) }));
        lab.now()
    });
    assert_eq!([default.since(short), long.since(default)], [3 * SECOND, 6 * SECOND]);
}

#[test]
pub(crate) fn only_the_wan_preset_tolerates_round_trips_of_seconds() {
    let suspicions = [Builder::lan, Builder::wan].map(|preset| {
        let mut lab = started_lab(3, preset);
        lab.delay(|_, _, _| SECOND * 9 / 10);
        lab.run(60 * SECOND);
        let summary = lab.node(NodeId(1)).expect("it runs").summary();
        (summary.live, summary.counters.objections > 0)
    });
    assert_eq!(suspicions, [(2, true), (2, false)]);
}

#[test]
pub(crate) fn a_node_that_leaves_while_joining_notifies_its_seeds() {
    let mut lab = started_lab(2, Builder::lan);
    lab.submit(NodeId(2), Command::Leave);
    assert_eq!(next_gone(&mut lab), Some(Why::Left));
}

/// The member restarts at a new address, with the same seed. A delayed message of its earlier process is
/// answered at the old address.
#[test]
pub(crate) fn the_route_of_a_member_survives_a_message_from_its_old_address() {
    let mut node = lone_node(1);
    let mut routes = BTreeMap::new();
    let mut pongs = Vec::new();
    for sender in [update(2, 0, "old"), update(2, 9, "new"), update(2, 0, "old"), update(2, 9, "new")] {
        receive(&mut node, sender, Body::Ping(1), Vec::new());
        while let Some(effect) = node.poll(Time::ZERO) {
            if let Effect::Emit(event) = effect {
                routes.extend(event.route());
            } else if let Effect::Send { to, message: Message { body: Body::Ack(_), .. } } = effect {
                pongs.push(routes[&to].clone());
            }
        }
    }
    assert_eq!(pongs, ["old", "new", "old", "new"]);
}

/// Ids, addresses and checksums are as long as possible. The receiver is suspect, so messages also carry that
/// update if it fits.
#[test]
pub(crate) fn the_longest_messages_fit_into_a_quic_datagram() {
    let id = u64::MAX - 100;
    let address = "x".repeat(260);
    let builder =
        Builder::lan(NodeId(id), address.clone()).configure(|config| config.message_bytes_max = 1_100);
    let mut node = Stepper::new(builder.start(Seed::from_parts(1, 0), Time::ZERO).expect("valid settings"));
    assert!((0..1_100).rev().any(|bytes| {
        node.submit(Time::ZERO, Command::Set { key: "key".into(), value: Some(vec![0; bytes].into()) });
        node.machine().published(NodeId(id)).count() == 1
    }));
    let member = |nth| update(id - nth, 1 << 59, &address);
    let mut updates: Vec<_> = (2..400).map(member).collect();
    updates.push(Update { status: Status::Suspect, by: NodeId(id - 2), ..member(1) });
    receive(&mut node, member(1), Body::Synced { more: true }, updates);
    for body in [Body::Ping(u64::MAX), Body::Sync(vec![0; 64]), Body::Want { node: NodeId(id), after: 0 }] {
        receive(&mut node, member(1), body, Vec::new());
    }
    let sent = sent_at(&mut node, 0);
    assert!(sent.iter().any(|message| matches!(message.body, Body::Sync(_))));
    let is_full_page = |body: &Body| matches!(body, Body::Keys { entries, .. } if entries.len() == 1);
    assert!(sent.iter().any(|message| is_full_page(&message.body)));
    let largest = sent.iter().map(Message::bytes_bound).max();
    assert!(largest.is_some_and(|bytes| bytes <= 1_100), "{largest:?}");
}

#[test]
pub(crate) fn each_page_of_keys_is_sent_once_despite_jitter() {
    let mut lab = started_lab(2, Builder::lan);
    let mut rng = Rng::new(1);
    let pages = Rc::new(Cell::new(0));
    let sent = Rc::clone(&pages);
    lab.delay(move |_, _, message| {
        sent.set(sent.get() + usize::from(matches!(message.body, Body::Keys { .. })));
        rng.span(Duration::from_millis(95)..Duration::from_millis(105))
    });
    for key in 0..60 {
        let value = Some(vec![0; 1_000].into());
        lab.submit(NodeId(1), Command::Set { key: key.to_string().into(), value });
    }
    lab.run(30 * SECOND);
    assert_eq!(lab.node(NodeId(2)).expect("it runs").published(NodeId(1)).count(), 60);
    assert_eq!(pages.get(), 60);
}

/// The table of a large group never matches if it is full, or while members keep writing.
#[test]
pub(crate) fn a_comparison_continues_only_while_it_finds_members() {
    const RESPONSES: u64 = 20;
    let requests = |others, found_in: fn(u64) -> u64| {
        let mut node = node_among(lan(), others);
        sent_at(&mut node, 0);
        for round in 0..RESPONSES {
            let found = update(found_in(round), round, "address");
            receive_at(&mut node, 0, Body::Synced { more: true }, vec![found]);
        }
        sent_at(&mut node, 0).iter().filter(|message| matches!(message.body, Body::Sync(_))).count() as u64
    };

    assert_eq!(requests(1, |round| 3 + round), RESPONSES, "each response has a new member");
    assert_eq!(requests(1, |_| 2), 1, "no response has a new member");
    assert!((2..RESPONSES).contains(&requests(1_000, |_| 2)), "a large table needs some more requests");
}

/// It would block the broadcasts of the others. Its writes arrive once it can receive again.
#[test]
pub(crate) fn a_member_that_cannot_receive_is_dead_although_it_writes_keys() {
    let mut lab = started_lab(5, Builder::lan);
    let healthy = NodeId(1);
    let deaf = NodeId(5);
    lab.run(10 * SECOND);
    lab.lose(move |_, to, _| to == deaf);
    for second in 0..200 {
        lab.submit(deaf, Command::Set { key: "load".into(), value: Some(second.to_string().into()) });
        lab.submit(healthy, Command::Tell("flush".into()));
        lab.run(SECOND);
        let members = lab.node(healthy).expect("it runs").summary().live;
        assert!(second < 20 || members == 3, "{members} members after {second} s");
    }
    assert!(!lab.take_events().iter().any(|(_, event)| matches!(event, Event::Refused { .. })));
    lab.lose(|_, _, _| false);
    lab.run(20 * SECOND);
    let load = lab.node(healthy).expect("it runs").published(deaf).next();
    assert_eq!(load.map(|(_, value)| &value[..]), Some(&b"199"[..]));
}

#[test]
pub(crate) fn the_last_of_ten_members_knows_within_110_seconds_that_it_is_alone() {
    // The crash happens at each point of a round of probes.
    for second in 10..20 {
        let mut lab = started_lab(10, Builder::lan);
        lab.run(second * SECOND);
        (2..=10).for_each(|id| lab.crash(NodeId(id)));
        lab.run(110 * SECOND);
        assert_eq!(lab.node(NodeId(1)).expect("it runs").summary().live, 0, "crash after {second} s");
    }
}

/// It cannot tell its own outage from a crash of all others.
#[test]
pub(crate) fn the_verdicts_of_an_isolated_member_do_not_spread() {
    for (seconds, indirect_probes) in [(80, 3), (95, 3), (150, 3), (60, 0)] {
        let mut lab =
            settled_lab(10, |id, address| Builder::lan(id, address).indirect_probes(indirect_probes));
        lab.lose(|from, to, _| from.max(to) == NodeId(10));
        lab.run(seconds * SECOND);
        lab.lose(|_, _, _| false);
        lab.run(60 * SECOND);
        let is_false =
            |(at, event): &(NodeId, Event)| matches!(event, Event::Gone { id, .. } if id.0 < 10 && at.0 < 10);
        assert_eq!(lab.take_events().into_iter().find(is_false), None, "after {seconds} s");
        assert_eq!(lab.node(NodeId(10)).expect("it runs").summary().live, 9);
    }
}

/// Its caller repeats the `Join`, since no member responds.
#[test]
pub(crate) fn a_member_that_never_could_receive_is_not_revived_by_joining_again() {
    let mut lab = started_lab(2, Builder::lan);
    let seed = NodeId(1);
    let deaf = NodeId(2);
    lab.lose(move |_, to, _| to == deaf);
    for second in 0..30 {
        lab.submit(deaf, Command::Set { key: "load".into(), value: Some(second.to_string().into()) });
        lab.submit(deaf, Command::Join(vec!["n1".into()]));
        lab.run(SECOND);
    }
    assert_eq!(lab.node(seed).expect("it runs").summary().live, 0);
    lab.lose(|_, _, _| false);
    lab.run(5 * SECOND);
    let load = lab.node(seed).expect("it runs").published(deaf).next();
    assert_eq!(load.map(|(_, value)| &value[..]), Some(&b"29"[..]));
}

/// The seed node first learns of the publisher from a ping with its initial version.
#[test]
pub(crate) fn the_first_keys_are_complete_although_the_join_was_retried() {
    let mut lab = started_lab(2, Builder::lan);
    let seed = NodeId(1);
    let publisher = NodeId(2);
    lab.lose(|_, _, _| true);
    for key in ["a", "b", "c"] {
        lab.submit(publisher, Command::Set { key: key.into(), value: Some(vec![0; 1_000].into()) });
    }
    lab.run(3 * SECOND);
    lab.lose(|_, _, _| false);
    while !matches!(lab.next_event(SECOND), Some((_, Event::Set { .. }))) {
        assert!(lab.now() < Time::ZERO + 10 * SECOND);
    }
    assert_eq!(lab.node(seed).expect("it runs").published(publisher).count(), 3);
}

/// For a minute, every message has an update and another checksum. Returns in which seconds the node has
/// requested a comparison.
fn comparisons_under_steady_writes(node: &mut Stepper<Gossip>) -> Vec<u64> {
    let mut seconds = Vec::new();
    for tick in 1..600 {
        let now = at(100 * tick);
        let writer = update(2, tick, "address");
        let message = |body| Message { sender: writer.clone(), sum: 0, body, updates: vec![writer.clone()] };
        node.receive(now, writer.node, message(Body::News));

        for sent in sent_at(node, 100 * tick) {
            if let Body::Ping(number) = sent.body {
                node.receive(now, writer.node, message(Body::Ack(number)));
            } else if matches!(sent.body, Body::Sync(_)) {
                node.receive(now, writer.node, message(Body::Synced { more: false }));
                seconds.push(tick / 10);
            }
        }
    }
    seconds
}

#[test]
pub(crate) fn steady_writes_do_not_stop_anti_entropy() {
    assert_eq!(comparisons_under_steady_writes(&mut member_among(1)), [10, 20, 30, 40, 50]);
}

/// A joining node compares once per second, and yields to any other process with its id.
#[test]
pub(crate) fn a_node_finishes_joining_under_steady_writes() {
    let seconds = comparisons_under_steady_writes(&mut node_among(lan(), 1));
    assert!(seconds.len() <= 12, "it has compared in the seconds {seconds:?}");
}

/// Starts 30 broadcasts, and returns the messages for them in order. The link carries one of these in each 100 ms.
fn slow_link(others: u64, millis: u64, lost_number: Option<u64>) -> Vec<Delegation> {
    let mut node = node_among(lan().suspicion_multiplier(64), others);
    for _ in 0..30 {
        node.submit(Time::ZERO, Command::Tell("message".into()));
    }

    let mut link = Vec::new();
    for (nth, now) in (0..millis).step_by(100).enumerate() {
        link.extend(delegations_at(&mut node, now));
        if Some(link[nth].broadcast_id.number) != lost_number {
            acknowledge(&mut node, now, link[nth]);
        }
    }
    link
}

/// Most broadcasts wait longer than the retransmission timeout.
#[test]
pub(crate) fn only_the_lost_broadcast_is_resent_on_a_slow_link() {
    let link = slow_link(1, 3_000, Some(2));
    let resent: Vec<_> = link[30..].iter().map(|copy| copy.broadcast_id.number).collect();
    assert_eq!(resent, [2, 2]);
}

/// All copies share the link, so a member acknowledges only once per second.
#[test]
fn few_broadcasts_are_resent_on_a_slow_link_to_many_members() {
    let link = slow_link(10, 30_000, None);
    assert!(link.len() < 600, "{} messages for 300 deliveries", link.len());
}

fn suspects(lab: &Lab<Gossip>, id: u64) -> Vec<NodeId> {
    let node = lab.node(NodeId(id)).expect("a running node");
    assert_eq!(node.suspects().count(), node.summary().suspects);
    node.suspects().map(|member| member.id).collect()
}

#[test]
fn a_crashed_member_is_a_suspect_until_it_is_declared_dead() {
    let mut lab = settled_lab(3, Builder::lan);
    assert_eq!(suspects(&lab, 1), []);

    lab.crash(NodeId(3));
    lab.run(4 * SECOND);
    assert_eq!(suspects(&lab, 1), [NodeId(3)]);
    assert_eq!(suspects(&lab, 2), [NodeId(3)]);

    lab.run(20 * SECOND);
    assert_eq!(suspects(&lab, 1), []);
}

#[test]
fn a_member_that_refutes_a_suspicion_is_no_suspect() {
    let mut node = node_among(lan(), 3);
    let suspicion = Update { status: Status::Suspect, by: NodeId(2), ..update(3, 0, "address") };
    receive_at(&mut node, 0, Body::News, vec![suspicion]);
    assert!(node.machine().suspects().map(|member| member.id).eq([NodeId(3)]));

    receive(&mut node, update(3, 1, "address"), Body::News, Vec::new());
    assert_eq!(node.machine().suspects().next(), None);
}

#[test]
pub(crate) fn a_replaced_process_reports_and_sends_nothing_more() {
    let mut node = lone_node(1);
    receive_at(&mut node, 0, Body::News, vec![update(1, 1, "elsewhere")]);
    sent_at(&mut node, 0);

    // The node has overtaken another process with its id, which now responds.
    let updates = vec![update(1, 1 << 30, "elsewhere"), update(3, 0, "address")];
    receive_at(&mut node, 0, Body::Ping(1), updates);
    let effects: Vec<_> = core::iter::from_fn(|| node.poll(Time::ZERO)).collect();
    assert_eq!(effects, [Effect::Emit(Event::Replaced { by: "elsewhere".into() })]);
}
