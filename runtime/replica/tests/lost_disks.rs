//! The first start, nodes that wait with an empty write-ahead log (WAL), and the replacement of a lost one.

use std::time::Duration;

use quorate_machine::{Durable as _, NodeId, Seed, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Image, Index, LogId, RaftNode, Refusal, Role, Term};
use quorate_replica::{
    Change, Command, Config, Encoding, Event, Failure, NotReady, Waiting,
    checks::{Warnings, first_records, write_state_as},
};

use crate::lab::{NodeEvent, ReadNumber, TextLab, Texts};

type TextCommand = Command<String, ReadNumber<Texts>>;

const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LEARNER: NodeId = NodeId(4);
const SECOND: Duration = Duration::from_secs(1);

fn start(lab: &mut TextLab, id: NodeId) {
    let config = Config::new(quorate_raft::Config::new(id, Voters::majority(ALL).unwrap()));
    lab.start(id, (config, Texts::default())).unwrap();
}

/// Also lets a membership change complete.
fn outcome(lab: &mut TextLab, tag: Tag) -> NodeEvent<Texts> {
    let mut events = core::iter::from_fn(|| lab.next_event(12 * SECOND)).map(|(_, event)| event);
    let outcome = events.find(|event| event.tag() == Some(tag)).unwrap();
    lab.run(SECOND);
    outcome
}

/// Returns the failure of the command, if any.
fn failure(lab: &mut TextLab, on: NodeId, command: TextCommand) -> Option<Failure> {
    let tag = lab.submit(on, command);
    match outcome(lab, tag) {
        Event::Failed { failure, .. } => Some(failure),
        _ => None,
    }
}

fn leader(lab: &TextLab) -> NodeId {
    ALL.into_iter().find(|id| lab.node(*id).is_some_and(|node| node.role() == Role::Leader)).unwrap()
}

/// A cluster with one write, its leader and a follower.
fn running() -> (TextLab, NodeId, NodeId) {
    let mut lab = TextLab::new();
    for id in ALL {
        start(&mut lab, id);
    }
    assert_eq!(failure(&mut lab, ALL[0], Command::NewCluster), None);
    assert_eq!(failure(&mut lab, ALL[0], Command::Write("a".into())), None);

    let leader = leader(&lab);
    (lab, leader, ALL.into_iter().find(|id| *id != leader).unwrap())
}

fn restart_empty(lab: &mut TextLab, id: NodeId) {
    lab.replace_disk(id, Image::default());
    start(lab, id);
}

/// Starts a node from the backup of a state with five commands.
fn restore(lab: &mut TextLab, id: NodeId) {
    let config = quorate_raft::Config::new(id, Voters::majority(ALL).unwrap());
    let parts = write_state_as(Encoding::Names, &mut Texts { count: 5, padding: 0 }, 100).unwrap();
    let last = LogId { term: Term(1), index: Index(1) };

    let mut disk = Image::default();
    for record in first_records(&config, last, parts, 7, &Seed::from_parts(id.0, 0)) {
        RaftNode::absorb(&mut disk, record).unwrap();
    }
    lab.replace_disk(id, disk);
    start(lab, id);
}

fn replace(id: NodeId) -> TextCommand {
    Command::ReplaceVoterWal(id, format!("address of {id}").into())
}

fn members_index(lab: &TextLab, on: NodeId) -> Index {
    lab.node(on).unwrap().raft().members().at()
}

#[track_caller]
fn assert_is_repaired(lab: &TextLab, id: NodeId) {
    let node = lab.node(id).unwrap();
    let members = lab.node(leader(lab)).unwrap().raft().members();
    assert_eq!(members.wal(id), Some(node.raft().identity().own.wal));
    assert_eq!(members.voters().ids(), ALL);
    assert_eq!(node.state().count, 1);
}

#[test]
pub(crate) fn every_command_says_that_the_node_waits_for_a_new_cluster() {
    let mut lab = TextLab::new();
    for id in ALL {
        start(&mut lab, id);
    }

    let read = Command::Read(ReadNumber(|texts: &Texts| texts.count));
    let change = Command::Change(Change { add: Vec::new(), remove: vec![ALL[2]] });
    for command in [Command::Write("a".into()), read, change, replace(ALL[2])] {
        assert_eq!(failure(&mut lab, ALL[0], command), Some(Failure::Waiting(Waiting::NewCluster)));
    }

    let not_ready = Failure::NotReady(NotReady::Waiting(Waiting::NewCluster));
    assert_eq!(failure(&mut lab, ALL[0], Command::CheckReady), Some(not_ready));
}

/// The burst exceeds the admission window of 8 MiB, so some writes wait in its queue.
#[test]
pub(crate) fn all_writes_of_a_burst_end_on_a_node_that_waits() {
    let mut lab = TextLab::new();
    start(&mut lab, ALL[0]);
    for _ in 0..12 {
        lab.submit(ALL[0], Command::Write("x".repeat(1_000_000)));
    }
    lab.run(20 * SECOND);

    let events = lab.take_events();
    let has_failed =
        |event: &NodeEvent<Texts>| matches!(event, Event::Failed { failure: Failure::Waiting(_), .. });
    assert_eq!(events.iter().filter(|(_, event)| has_failed(event)).count(), 12);
}

#[test]
fn a_cluster_is_created_only_once() {
    let (mut lab, leader, follower) = running();
    restart_empty(&mut lab, follower);
    lab.run(SECOND);

    for id in [leader, follower] {
        assert_eq!(
            failure(&mut lab, id, Command::NewCluster),
            Some(Failure::Refused(Refusal::ClusterExists))
        );
    }
}

#[test]
pub(crate) fn what_a_node_waits_for_is_logged_once_per_change() {
    let (mut lab, leader, follower) = running();
    let mut warnings = Warnings::default();
    let mut logged = Vec::new();
    let mut watch = |lab: &mut TextLab| {
        for _ in 0..100 {
            logged.extend(warnings.next_waiting(lab.now(), lab.node(follower).unwrap().raft()));
            lab.run(SECOND / 20);
        }
    };

    restart_empty(&mut lab, follower);
    watch(&mut lab);
    restart_empty(&mut lab, leader);
    watch(&mut lab);
    assert_eq!(logged, [Waiting::Replacement, Waiting::LostMajority]);
}

#[test]
pub(crate) fn a_lost_wal_is_replaced_once() {
    let (mut lab, leader, lost) = running();
    restart_empty(&mut lab, lost);
    assert_eq!(
        failure(&mut lab, lost, Command::Write("b".into())),
        Some(Failure::Waiting(Waiting::Replacement))
    );

    let members = lab.node(leader).unwrap().members();
    let reported = members.iter().filter(|member| member.progress.unwrap().has_other_wal);
    assert_eq!(reported.map(|member| member.id).collect::<Vec<_>>(), [lost.0]);

    assert_eq!(failure(&mut lab, leader, replace(lost)), None);
    assert_is_repaired(&lab, lost);

    let index = members_index(&lab, leader);
    for id in ALL {
        assert_eq!(failure(&mut lab, leader, replace(id)), None);
    }
    assert_eq!(members_index(&lab, leader), index);
}

/// The last responses of the lost WAL are still on their way.
#[test]
pub(crate) fn a_wal_is_replaced_immediately_after_its_loss() {
    let (mut lab, leader, lost) = running();
    restart_empty(&mut lab, lost);
    assert_eq!(failure(&mut lab, leader, replace(lost)), None);
    assert_is_repaired(&lab, lost);
}

#[test]
pub(crate) fn the_node_may_start_after_its_replacement() {
    let (mut lab, leader, lost) = running();
    lab.replace_disk(lost, Image::default());
    assert_eq!(failure(&mut lab, leader, Command::ReplaceVoterWal(lost, "mistyped".into())), None);
    assert_eq!(failure(&mut lab, leader, replace(lost)), None);
    assert_eq!(lab.node(leader).unwrap().raft().address(lost).unwrap(), &format!("address of {lost}"));

    start(&mut lab, lost);
    lab.run(3 * SECOND);
    assert_is_repaired(&lab, lost);
}

#[test]
pub(crate) fn a_repetition_completes_an_interrupted_replacement() {
    let mut has_found_no_member = false;
    for millis in (300..900).step_by(25) {
        let (mut lab, first_leader, lost) = running();
        restart_empty(&mut lab, lost);
        lab.submit(first_leader, replace(lost));
        lab.run(Duration::from_millis(millis));

        start(&mut lab, first_leader);
        lab.run(3 * SECOND);
        let leader = leader(&lab);
        has_found_no_member |= !lab.node(leader).unwrap().raft().members().addresses().contains_key(&lost);

        assert_eq!(failure(&mut lab, leader, replace(lost)), None, "{millis} ms");
        assert_is_repaired(&lab, lost);
    }
    assert!(has_found_no_member, "no crash was between the removal and the addition");
}

/// It has reported an empty WAL a moment ago.
#[test]
pub(crate) fn a_member_whose_path_is_corrected_in_time_is_not_removed() {
    let (mut lab, leader, member) = running();
    let disk = lab.disk(member).unwrap().clone();
    let index = members_index(&lab, leader);
    restart_empty(&mut lab, member);
    lab.run(SECOND);

    let tag = lab.submit(leader, replace(member));
    lab.run(SECOND / 10);
    lab.replace_disk(member, disk);
    start(&mut lab, member);

    assert!(matches!(outcome(&mut lab, tag), Event::Done { .. }));
    assert_eq!(members_index(&lab, leader), index);
}

#[test]
pub(crate) fn a_replacement_keeps_the_role() {
    let (mut lab, leader, voter) = running();
    start(&mut lab, LEARNER);
    assert_eq!(failure(&mut lab, leader, Command::AddLearner(LEARNER, "four".into())), None);
    restart_empty(&mut lab, LEARNER);

    let as_learner = |id| Command::ReplaceLearnerWal(id, "four".into());
    assert_eq!(failure(&mut lab, leader, replace(LEARNER)), Some(Failure::OtherRole { node: LEARNER.0 }));
    assert_eq!(failure(&mut lab, leader, as_learner(voter)), Some(Failure::OtherRole { node: voter.0 }));
    assert_eq!(failure(&mut lab, voter, as_learner(LEARNER)), Some(Failure::NotLeader { leader: leader.0 }));

    assert_eq!(failure(&mut lab, leader, as_learner(LEARNER)), None);
    assert_is_repaired(&lab, LEARNER);
}

/// The removal would take effect once the other node has joined, and no command would then add the member again.
#[test]
pub(crate) fn a_replacement_does_not_begin_during_another_change() {
    let (mut lab, leader, lost) = running();
    let absent = Change { add: vec![(NodeId(5), "five".into())], remove: Vec::new() };
    assert_eq!(failure(&mut lab, leader, Command::Change(absent)), None);
    restart_empty(&mut lab, lost);

    assert_eq!(failure(&mut lab, leader, replace(lost)), Some(Failure::Refused(Refusal::Changing)));
    assert!(lab.node(leader).unwrap().raft().members().target().contains(&lost));
}

#[test]
fn a_mistyped_id_adds_no_node_at_the_address_of_a_member() {
    let (mut lab, leader, lost) = running();
    restart_empty(&mut lab, lost);
    assert_eq!(failure(&mut lab, leader, replace(lost)), None);

    let node = NodeId(9);
    let address = lab.node(leader).unwrap().raft().address(lost).unwrap().clone();
    let rejection = failure(&mut lab, leader, Command::ReplaceVoterWal(node, address));
    assert_eq!(rejection, Some(Failure::Refused(Refusal::NotAMember { node })));
    assert_is_repaired(&lab, lost);
}

#[test]
pub(crate) fn a_replaced_wal_names_the_remedy_even_after_it_has_learned_of_its_removal() {
    let (mut lab, leader, lost) = running();
    let replaced = lab.disk(lost).unwrap().clone();
    restart_empty(&mut lab, lost);
    assert_eq!(failure(&mut lab, leader, replace(lost)), None);

    lab.replace_disk(lost, replaced);
    start(&mut lab, lost);
    lab.run(10 * SECOND);
    assert!(lab.node(lost).unwrap().raft().knows_own_removal());

    let read = Command::Read(ReadNumber(|texts: &Texts| texts.count));
    let change = Command::Change(Change { add: Vec::new(), remove: vec![leader] });
    for command in [Command::Write("b".into()), read, change] {
        assert_eq!(failure(&mut lab, lost, command), Some(Failure::Waiting(Waiting::Replacement)));
    }

    let not_ready = Failure::NotReady(NotReady::Waiting(Waiting::Replacement));
    assert_eq!(failure(&mut lab, lost, Command::CheckReady), Some(not_ready));
}

#[test]
pub(crate) fn a_restored_cluster_waits_for_all_initial_members() {
    let mut lab = TextLab::new();
    restore(&mut lab, ALL[0]);
    restore(&mut lab, ALL[1]);
    let failure = failure(&mut lab, ALL[0], Command::Write("a".into()));
    let waits = matches!(failure, Some(Failure::Waiting(Waiting::InitialMember { node: NodeId(3), .. })));
    assert!(waits, "{failure:?}");

    restore(&mut lab, ALL[2]);
    let tag = lab.submit(ALL[0], Command::Write("a".into()));
    assert!(matches!(outcome(&mut lab, tag), Event::Applied { reply: 6, .. }));
}

#[test]
pub(crate) fn a_replacement_and_an_addition_reject_a_restored_wal() {
    let (mut lab, leader, follower) = running();
    let before = members_index(&lab, leader);
    restore(&mut lab, follower);
    restore(&mut lab, LEARNER);
    lab.run(SECOND);

    let addition = Command::Change(Change { add: vec![(LEARNER, "new".into())], remove: Vec::new() });
    for (command, node) in [(replace(follower), follower), (addition, LEARNER)] {
        assert_eq!(failure(&mut lab, leader, command), Some(Failure::Refused(Refusal::Restored { node })));
    }
    assert_eq!(members_index(&lab, leader), before);

    restart_empty(&mut lab, follower);
    assert_eq!(failure(&mut lab, leader, replace(follower)), None);
    assert_is_repaired(&lab, follower);
}
