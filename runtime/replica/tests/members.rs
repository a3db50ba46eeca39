//! Membership changes and their outcomes, and followers that are catching up.

use core::time::Duration;

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{Body, Entry, Envelope, Members, Message, Payload, Refusal, Role};
use quorate_replica::{Change, Command, Config, Event, Failure};

use crate::lab::{TextLab, Texts, config, started_lab};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

/// Starts three nodes. Returns them with the ids of the leader and of a follower.
fn start_three_nodes() -> (TextLab, NodeId, NodeId) {
    let mut lab: TextLab = started_lab(0, &IDS, |id| {
        let raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        let config = Config { give_up_after: Duration::from_secs(9), ..Config::new(raft) };
        (config, Texts::default())
    });

    lab.run(Duration::from_secs(3));
    let leads = |id: &NodeId| lab.node(*id).is_some_and(|node| node.role() == Role::Leader);
    let leader = IDS.into_iter().find(leads).unwrap();
    let follower = IDS.into_iter().find(|id| *id != leader).unwrap();
    (lab, leader, follower)
}

/// The leader adds a member for a follower, but its response is lost. It removes the member again, and then
/// crashes.
#[test]
pub(crate) fn a_change_is_not_retried_after_it_was_undone() {
    let (mut lab, leader, follower) = start_three_nodes();
    lab.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    let add = Change { add: vec![(NodeId(4), "four".into())], remove: vec![] };
    let added = lab.submit(follower, Command::Change(add));
    lab.run(Duration::from_millis(200));
    lab.submit(leader, Command::Change(Change { add: vec![], remove: vec![NodeId(4)] }));
    lab.run(Duration::from_millis(200));
    assert_eq!(lab.node(leader).unwrap().raft().members().target(), IDS);

    lab.lose(|_, _, _| false);
    lab.crash(leader);

    let events = core::iter::from_fn(|| lab.next_event(Duration::from_secs(10))).map(|(_, event)| event);
    let is_unknown =
        |event| matches!(event, Event::Failed { tag, failure: Failure::Unknown } if tag == added);
    assert!(events.into_iter().any(is_unknown));
    assert_eq!(lab.node(follower).unwrap().raft().members().target(), IDS);
}

/// When a caller learns that its change has begun, the reported members already include the change.
#[test]
fn the_members_are_reported_before_the_caller_of_a_change() {
    let own = NodeId(1);
    let mut lab: TextLab = started_lab(0, &[own], |_| (config(), Texts::default()));
    lab.run(Duration::from_secs(1));

    let added =
        lab.submit(own, Command::Change(Change { add: vec![(NodeId(2), "two".into())], remove: vec![] }));
    lab.run(Duration::from_secs(1));

    let events = lab.take_events();
    let done = events.iter().position(|(_, event)| matches!(event, Event::Done { tag } if *tag == added));
    let last_report = events[..done.unwrap()].iter().rev().find_map(|(_, event)| match event {
        Event::Members { members, are_settled } => Some((members, *are_settled)),
        _ => None,
    });
    let (members, are_settled) = last_report.unwrap();
    assert_eq!(members.target(), [own, NodeId(2)]);
    assert!(!are_settled);
}

#[test]
fn a_new_cluster_removes_a_member_that_has_stopped_after_its_creation() {
    let all = [1, 2, 3, 4, 5].map(NodeId);
    for caller in IDS {
        let mut lab: TextLab = started_lab(0, &all, |id| {
            let raft = quorate_raft::Config::new(id, Voters::majority(all).unwrap());
            (Config::new(raft), Texts::default())
        });
        lab.crash(NodeId(4));
        lab.crash(NodeId(5));
        lab.run(Duration::from_secs(3));

        let removal = lab.submit(caller, Command::Change(Change { add: vec![], remove: vec![NodeId(5)] }));
        lab.run(Duration::from_secs(5));

        let (_, outcome) =
            lab.take_events().into_iter().find(|(_, event)| event.tag() == Some(removal)).unwrap();
        assert!(matches!(outcome, Event::Done { .. }), "{outcome:?}");
        for id in IDS {
            let raft = lab.node(id).unwrap().raft();
            assert_eq!(raft.members().voters().ids(), &all[..4]);
            assert!(raft.are_members_settled());
        }
    }
}

/// Raft rejects an empty list of edits, and the removal of a node that is not a member.
#[test]
fn a_change_without_effect_succeeds_and_an_invalid_one_fails() {
    let (mut lab, leader, follower) = start_three_nodes();
    let too_long = vec![b'a'; Members::ADDRESS_BYTES_MAX + 1];
    let too_many = (4..=65).map(|id| (NodeId(id), "".into())).collect();
    let cases = [
        (Change::default(), None),
        (Change { add: vec![], remove: vec![NodeId(9), NodeId(9)] }, None),
        (Change { add: vec![(NodeId(9), "nine".into())], remove: vec![NodeId(9)] }, None),
        (Change { add: vec![], remove: IDS.to_vec() }, Some(Failure::Members)),
        (Change { add: vec![(NodeId(4), too_long.into())], remove: vec![] }, Some(Failure::Members)),
        (Change { add: too_many, remove: vec![] }, Some(Failure::Members)),
    ];

    for (change, failure) in cases {
        for caller in [leader, follower] {
            let tag = lab.submit(caller, Command::Change(change.clone()));
            lab.run(Duration::from_millis(200));

            let expected = failure.map_or(Event::Done { tag }, |failure| Event::Failed { tag, failure });
            assert!(lab.take_events().contains(&(caller, expected)), "{change:?} on {caller}");
            assert_eq!(lab.node(leader).unwrap().raft().members().target(), IDS);
        }
    }
}

/// Accepting the new address would add the node again.
#[test]
pub(crate) fn a_node_that_was_removed_does_not_return_by_announcing_its_address() {
    let (mut lab, leader, follower) = start_three_nodes();
    let address =
        |lab: &TextLab| lab.node(leader).unwrap().raft().members().addresses().get(&follower).cloned();
    lab.submit(follower, Command::Move("here".into()));
    lab.run(Duration::from_secs(1));
    assert_eq!(address(&lab).unwrap(), "here");

    // The leader rejects the new address because a change is in progress, so the node retries. The change
    // waits for a node that is down.
    let replace = Change { add: vec![(NodeId(4), "four".into())], remove: vec![follower] };
    lab.submit(leader, Command::Change(replace));

    let moved = lab.submit(follower, Command::Move("there".into()));
    let events = core::iter::from_fn(|| lab.next_event(Duration::from_secs(10))).map(|(_, event)| event);
    let failed = |event| matches!(event, Event::Failed { tag, .. } if tag == moved);
    assert!(events.into_iter().any(failed));
    assert!(!lab.node(leader).unwrap().raft().members().target().contains(&follower));
}

/// A learner updates its address like any member, and is not promoted by that.
#[test]
pub(crate) fn a_learner_that_moves_stays_one() {
    let (mut lab, leader, follower) = start_three_nodes();
    let learner_address = |lab: &TextLab| {
        let members = lab.node(leader).unwrap().raft().members().clone();
        members.learners().contains(&follower).then(|| members.addresses()[&follower].clone())
    };

    lab.submit(leader, Command::AddLearner(follower, "old".into()));
    lab.run(Duration::from_secs(1));
    assert_eq!(learner_address(&lab).unwrap(), "old");

    lab.submit(follower, Command::Move("new".into()));
    lab.run(Duration::from_secs(1));
    assert_eq!(learner_address(&lab).unwrap(), "new");
    assert!(!lab.node(leader).unwrap().raft().members().voters().contains(follower));

    let add = Change { add: vec![(follower, "newer".into())], remove: vec![] };
    lab.submit(leader, Command::Change(add));
    lab.run(Duration::from_secs(1));
    assert_eq!(lab.node(leader).unwrap().raft().members().target(), IDS);
}

/// The follower has missed the addition of the member, so its driver has not checked the address.
#[test]
pub(crate) fn an_addition_does_not_become_a_move() {
    let all = [1, 2, 3, 4].map(NodeId);
    let mut lab: TextLab = started_lab(0, &all, |id| {
        let raft = quorate_raft::Config::new(id, Voters::majority(all).unwrap());
        (Config::new(raft), Texts::default())
    });
    lab.run(Duration::from_secs(3));
    let leader = all.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    let mut others = all.into_iter().filter(|id| *id != leader);
    let follower = others.next().unwrap();
    let member = others.next().unwrap();
    let add = |address: &'static str| {
        Command::Change(Change { add: vec![(member, address.into())], remove: vec![] })
    };

    lab.submit(leader, Command::Change(Change { add: vec![], remove: vec![member] }));
    lab.run(Duration::from_secs(1));
    lab.lose(move |_, to, _| to == follower);
    lab.submit(leader, add("right"));
    lab.run(Duration::from_secs(1));
    assert!(lab.node(leader).unwrap().raft().members().voters().contains(member));

    let mistake = lab.submit(follower, add("wrong"));
    let repetition = lab.submit(follower, add("right"));
    lab.lose(|_, _, _| false);
    lab.run(Duration::from_secs(3));

    let events = lab.take_events();
    let outcome = |tag| events.iter().map(|(_, event)| event).find(|event| event.tag() == Some(tag)).unwrap();
    let rejection = Failure::Refused(Refusal::Changing);
    assert!(
        matches!(outcome(mistake), Event::Failed { failure, .. } if *failure == rejection),
        "{:?}",
        outcome(mistake)
    );
    assert!(matches!(outcome(repetition), Event::Done { .. }), "{:?}", outcome(repetition));
    assert_eq!(lab.node(leader).unwrap().raft().address(member).unwrap(), "right");
}

/// The follower gets the entry of its change only when the others have committed it.
#[test]
fn a_follower_that_lags_reports_the_members_before_the_outcome_of_its_change() {
    let (mut lab, _, follower) = start_three_nodes();
    lab.lose(move |_, to, message| to == follower && matches!(message.body, Body::Append { .. }));
    let change = Change { add: vec![(NodeId(4), "four".into())], remove: vec![] };
    let added = lab.submit(follower, Command::Change(change));
    lab.run(Duration::from_millis(100));
    lab.lose(|_, _, _| false);
    lab.run(Duration::from_secs(1));

    let events: Vec<_> = lab.take_events().into_iter().filter(|(id, _)| *id == follower).collect();
    let done = events.iter().position(|(_, event)| matches!(event, Event::Done { tag } if *tag == added));
    let is_changing =
        |(_, event): &(_, Event<_, _>)| matches!(event, Event::Members { are_settled: false, .. });
    assert!(events[..done.unwrap()].iter().any(is_changing));
}

#[test]
fn a_follower_that_waits_for_a_snapshot_reports_that_it_is_catching_up() {
    let (mut lab, leader, follower) = start_three_nodes();
    lab.lose(move |_, to, _| to == follower);
    for _ in 0..5 {
        lab.submit(leader, Command::Write(String::new()));
    }

    lab.run(Duration::from_millis(100));
    // Unlike the leader, the third node compacts the entries that the follower lacks.
    let third = IDS.into_iter().find(|id| ![leader, follower].contains(id)).unwrap();
    lab.submit(third, Command::Compact);
    lab.submit(leader, Command::TransferLeadership(Some(third)));
    lab.run(Duration::from_millis(100));
    lab.lose(|_, _, message| matches!(message.body, Body::Snapshot { .. }));
    lab.run(Duration::from_secs(1));

    let behind = lab.node(follower).unwrap();
    let third = lab.node(third).unwrap();
    assert!(behind.is_catching_up());
    assert_eq!(behind.committed(), third.committed());

    let member = third.members().into_iter().find(|member| member.id == follower.0).unwrap();
    assert!(member.progress.unwrap().is_receiving_snapshot);

    lab.lose(|_, _, _| false);
    lab.run(Duration::from_secs(1));
    assert!(!lab.node(follower).unwrap().is_catching_up());
}

/// At 5,000 writes per second, the leader's window is full, so its commit index arrives before the entries.
#[test]
pub(crate) fn a_follower_with_a_slower_disk_is_catching_up_only_if_it_falls_behind() {
    for (sync, falls_behind) in [(Duration::from_millis(20), false), (Duration::from_secs(2), true)] {
        let (mut lab, leader, follower) = start_three_nodes();
        lab.run(Duration::from_secs(1));
        lab.delay(|_, _, _| Duration::from_micros(100));
        lab.delay_disk(follower, sync);

        let mut has_reported = false;
        for _ in 0..2_500 {
            lab.submit(leader, Command::Write(String::new()));
            lab.run(Duration::from_micros(200));
            has_reported |= lab.node(follower).unwrap().is_catching_up();
        }
        assert_eq!(has_reported, falls_behind, "with syncs of {sync:?}");
    }
}

/// The follower stops at an entry that it cannot decode, after it has forwarded the change.
#[test]
pub(crate) fn a_change_whose_node_breaks_has_an_unknown_outcome() {
    let (mut lab, leader, follower) = start_three_nodes();
    let other = IDS.into_iter().find(|id| *id != leader && *id != follower).unwrap();
    lab.lose(|_, _, message| matches!(message.body, Body::Forwarded { .. }));
    let add = Change { add: vec![(NodeId(4), "four".into())], remove: vec![] };
    let change = lab.submit(follower, Command::Change(add));
    lab.run(Duration::from_millis(100));
    assert!(lab.node(other).unwrap().raft().members().target().contains(&NodeId(4)));

    let status = lab.node(follower).unwrap().raft().status();
    let entry = Entry { term: status.term, payload: Payload::Data(vec![0xFF].into()) };
    let committed = status.last.index.next();
    let body =
        Body::Append { prev: status.last, entries: [entry].into_iter().collect(), committed, round: 0 };
    let [from, to] = [leader, follower].map(|id| lab.node(id).unwrap().raft().identity());
    let envelope = Envelope { cluster: from.cluster, from: from.own.wal, to: to.own.wal };
    lab.send(leader, follower, Message { envelope, term: status.term, body });
    lab.run(Duration::from_millis(10));
    assert!(lab.node(follower).unwrap().is_broken());

    let (_, outcome) = lab.take_events().into_iter().find(|(_, event)| event.tag() == Some(change)).unwrap();
    assert!(matches!(outcome, Event::Failed { failure: Failure::Unknown, .. }), "{outcome:?}");
}
