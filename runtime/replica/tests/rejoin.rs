//! Nodes that are held until their host knows whether they are new, and nodes that rejoin.

use std::time::Duration;

use quorate_machine::{NodeId, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Body, Image, Role};
use quorate_replica::{Command, Config, Event, Failure};

use crate::lab::{NodeEvent, ReadNumber, TextLab, Texts};

const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

fn start(lab: &mut TextLab, id: NodeId) {
    let config = Config::new(quorate_raft::Config::new(id, Voters::majority(ALL).unwrap()));
    lab.start(id, (config, Texts::default())).unwrap();
}

fn start_held(lab: &mut TextLab, id: NodeId) {
    start(lab, id);
    lab.node_mut(id).unwrap().hold();
}

/// Releases a held node. With a stamp it rejoins, and without one it starts as a new node.
fn release(lab: &mut TextLab, id: NodeId, stamp: Option<u64>) {
    let now = lab.now();
    lab.node_mut(id).unwrap().release(now, stamp);
}

fn outcome(lab: &mut TextLab, tag: Tag) -> NodeEvent<Texts> {
    lab.run(5 * SECOND);
    lab.take_events().into_iter().map(|(_, event)| event).find(|event| event.tag() == Some(tag)).unwrap()
}

#[test]
pub(crate) fn a_held_node_stores_nothing_and_its_commands_find_no_leader() {
    let mut lab = TextLab::new();
    start(&mut lab, ALL[0]);
    start(&mut lab, ALL[1]);
    start_held(&mut lab, ALL[2]);

    for command in [Command::Write("a".into()), Command::Read(ReadNumber(|texts: &Texts| texts.count))] {
        let tag = lab.submit(ALL[2], command);
        assert!(matches!(outcome(&mut lab, tag), Event::Failed { failure: Failure::NoLeader, .. }));
    }
    assert_eq!(lab.disk(ALL[2]), Some(&Image::default()));
}

#[test]
fn a_write_that_waits_on_a_held_node_is_applied_after_the_release() {
    for stamp in [None, Some(7)] {
        let mut lab = TextLab::new();
        start(&mut lab, ALL[0]);
        start(&mut lab, ALL[1]);
        start_held(&mut lab, ALL[2]);

        let tag = lab.submit(ALL[2], Command::Write("a".into()));
        lab.run(SECOND);
        release(&mut lab, ALL[2], stamp);
        assert!(matches!(outcome(&mut lab, tag), Event::Applied { reply: 1, .. }), "{stamp:?}");
    }
}

/// Submits more writes than the admission window of 8 MiB takes, so that some wait in its queue.
fn submit_burst(lab: &mut TextLab, id: NodeId) -> Vec<Tag> {
    (0..12).map(|_| lab.submit(id, Command::Write("x".repeat(1_000_000)))).collect()
}

#[test]
pub(crate) fn all_writes_of_a_burst_end_on_a_held_node() {
    let mut lab = TextLab::new();
    start_held(&mut lab, ALL[0]);
    let tags = submit_burst(&mut lab, ALL[0]);
    lab.run(20 * SECOND);

    let events = lab.take_events();
    let has_failed =
        |event: &NodeEvent<Texts>| matches!(event, Event::Failed { failure: Failure::NoLeader, .. });
    assert_eq!(events.iter().filter(|(_, event)| has_failed(event)).count(), tags.len());
}

#[test]
fn a_burst_on_a_held_node_is_applied_after_the_release() {
    let mut lab = TextLab::new();
    start(&mut lab, ALL[0]);
    start(&mut lab, ALL[1]);
    start_held(&mut lab, ALL[2]);
    lab.run(2 * SECOND);

    let tags = submit_burst(&mut lab, ALL[2]);
    lab.run(SECOND / 2);
    release(&mut lab, ALL[2], None);
    lab.run(5 * SECOND);

    let events = lab.take_events();
    assert_eq!(events.iter().filter(|(_, event)| matches!(event, Event::Applied { .. })).count(), tags.len());
}

#[test]
pub(crate) fn a_rejoining_node_is_shown_and_does_not_count_until_it_has_caught_up() {
    let mut lab = TextLab::new();
    for id in ALL {
        start(&mut lab, id);
    }

    lab.run(2 * SECOND);
    let leader = ALL.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    let lost = ALL.into_iter().find(|id| *id != leader).unwrap();

    lab.crash(lost);
    lab.replace_disk(lost, Image::default());
    start_held(&mut lab, lost);
    release(&mut lab, lost, Some(7));
    lab.lose(move |_, to, message| {
        to == lost && matches!(&message.body, Body::Append { entries, .. } if !entries.is_empty())
    });

    let is_shown_as_rejoining = |lab: &TextLab, on: NodeId| {
        lab.node(on).unwrap().members().iter().any(|member| member.id == lost.0 && member.is_rejoining)
    };
    let tag = lab.submit(leader, Command::OkToStop(leader));
    assert!(matches!(outcome(&mut lab, tag), Event::Failed { failure: Failure::NeededForQuorum { .. }, .. }));
    assert!(is_shown_as_rejoining(&lab, leader));
    assert!(is_shown_as_rejoining(&lab, lost));

    lab.lose(|_, _, _| false);
    lab.run(5 * SECOND);
    let tag = lab.submit(leader, Command::OkToStop(leader));
    assert!(matches!(outcome(&mut lab, tag), Event::Done { .. }));
    assert!(!is_shown_as_rejoining(&lab, leader));
    assert!(!is_shown_as_rejoining(&lab, lost));
}
