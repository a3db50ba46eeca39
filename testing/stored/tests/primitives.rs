//! The write-ahead logs of `RaftNode`, the Paxos log, the saga `Executor` and two-phase commit without
//! cooperative termination. The `write.rs` of each release wrote them.
#![allow(clippy::wildcard_enum_match_arm, reason = "a test matches only the events that it needs")]

use std::{fmt::Debug, fs, sync::mpsc, time::Duration};

use bytes::Bytes;
use quorate_journal::ReadOnlyFolder;
use quorate_machine::{Durable, Lab, NodeId, Seed};
use quorate_txn::commit::Commit;
use quorate_wire::Postcard;
use serde::{Serialize, de::DeserializeOwned};

use crate::running::path_of;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

/// A lab whose disks have the stored data of these nodes.
pub(crate) fn stored<M>(name: &str, nodes: &[NodeId]) -> Lab<M>
where
    M: Durable<Record: Serialize + DeserializeOwned, Error: Debug>,
{
    let mut lab = Lab::new();
    for node in nodes {
        let folder = ReadOnlyFolder::open(&path_of(&format!("{name}/{}", node.0))).unwrap().unwrap();
        let (image, dropped) = folder.read_image::<M, Postcard>().unwrap();
        assert_eq!(dropped, None);
        lab.replace_disk(*node, image);
    }
    lab
}

/// A lab whose disks have the checkpoints of the nodes 1 to 3 from this file.
pub(crate) fn from_checkpoints<M: Durable<Record: DeserializeOwned, Error: Debug>>(file: &str) -> Lab<M> {
    let checkpoints: Vec<Vec<M::Record>> = postcard::from_bytes(&fs::read(path_of(file)).unwrap()).unwrap();
    let mut lab = Lab::new();
    for (id, records) in NODES.into_iter().zip(checkpoints) {
        let mut image = M::Image::default();
        for record in records {
            M::absorb(&mut image, record).unwrap();
        }
        lab.replace_disk(id, image);
    }
    lab
}

#[test]
fn a_raft_node_recovers_its_snapshot_log_and_addresses() {
    assert_raft_node_continues("c3b4687a/raft", 9);
    assert_raft_node_continues("117ec2b6/raft", 5);
}

/// The writer repeated the line `third` until there was a checkpoint.
fn assert_raft_node_continues(data: &str, repeats: usize) {
    use quorate_raft::{Builder, Command, Event, RaftNode};
    let node = NODES[0];
    let mut lab = stored::<RaftNode>(data, &NODES[..1]);
    let mut expected = [&["first and second"][..], &vec!["third"; repeats], &["last"]].concat();
    for line in ["today", "after a restart"] {
        lab.start(node, Builder::new(node, [(node, "overridden")]).unwrap()).unwrap();
        lab.run(SECOND);
        lab.submit(node, Command::Propose(line.into()));
        lab.run(SECOND);

        let found = lab.take_events().into_iter().flat_map(|(_, event)| match event {
            Event::Restore { snapshot } => snapshot.parts().to_vec(),
            Event::Committed { entries, .. } => {
                entries.iter().filter_map(|entry| entry.payload.data().cloned()).collect()
            }
            _ => Vec::new(),
        });
        expected.push(line);
        assert_eq!(found.collect::<Vec<Bytes>>(), expected);

        let address = |id| lab.node(node).unwrap().address(id).unwrap().clone();
        assert_eq!([NODES[0], NODES[1]].map(address), ["one", "two"]);
    }
}

#[test]
fn a_raft_log_without_a_snapshot_keeps_its_base() {
    assert_raft_base_is_kept("2226cb42/raft.records");
    assert_raft_base_is_kept("117ec2b6/raft.records");
}

fn assert_raft_base_is_kept(data: &str) {
    use quorate_raft::{
        Image, Index, Record, Time,
        node::{Builder, RaftNode},
    };
    let bytes = fs::read(path_of(data)).unwrap();
    let mut image = Image::default();
    for record in postcard::from_bytes::<Vec<Record>>(&bytes).unwrap() {
        RaftNode::absorb(&mut image, record).unwrap();
    }
    assert_eq!((image.base.index, image.entries.len()), (Index(5), 2));

    let builder =
        Builder::new(NODES[0], [(NODES[0], "one")]).unwrap().configure(|config| config.applied = Index(5));
    assert_eq!(
        builder.start(image, Seed::from_parts(1, 0), Time::ZERO).unwrap().status().delivered,
        Index(5)
    );
}

/// Node 3 is down, so only the stored membership says that it supports learners.
#[test]
fn a_raft_membership_records_the_support_for_learners() {
    use quorate_raft::{Builder, Change, Command, Event, RaftNode};
    let mut lab = stored::<RaftNode>("20208aa5/archive", &NODES[..2]);
    for &id in &NODES[..2] {
        lab.start(id, Builder::new(id, NODES.map(|id| (id, ""))).unwrap()).unwrap();
    }

    lab.run(5 * SECOND);

    let add = Change::AddLearner { id: NodeId(4), address: "four".into() };
    lab.submit(NODES[0], Command::ChangeMembership(vec![add]));
    lab.run(SECOND);
    let outcome = lab.take_events().into_iter().find(|(_, event)| event.tag().is_some());
    assert!(matches!(outcome, Some((_, Event::Proposed { .. }))), "{outcome:?}");
}

#[test]
fn a_paxos_log_recovers_the_snapshot_and_the_vote_of_a_node_that_joined() {
    assert_paxos_log_continues("c3b4687a/paxos");
    assert_paxos_log_continues("117ec2b6/paxos");
}

fn assert_paxos_log_continues(data: &str) {
    use quorate_paxos::{
        Voters,
        log::{Command, Config, Event, Log},
    };

    let nodes = &NODES[..2];
    let initial = Voters::majority([NODES[0]]).unwrap();
    let mut lab = stored::<Log>(data, nodes);
    let mut expected = vec!["snapshot of first", "second"];
    for line in ["today", "after a restart"] {
        for &id in nodes {
            lab.start(id, Config::new(id, initial.clone())).unwrap();
        }

        lab.run(5 * SECOND);
        lab.submit(NODES[1], Command::Propose(line.into()));
        lab.run(SECOND);
        let events = lab.take_events().into_iter().filter(|(node, _)| *node == NODES[1]);
        let found = events.flat_map(|(_, event)| match event {
            Event::Restore { snapshot } => snapshot.parts().to_vec(),
            Event::Committed { entries, .. } => {
                entries.iter().filter_map(|entry| entry.payload.data().cloned()).collect()
            }
            _ => Vec::new(),
        });
        expected.push(line);
        assert_eq!(found.collect::<Vec<Bytes>>(), expected);
        assert!(nodes.iter().all(|id| lab.node(*id).unwrap().voters().ids() == nodes));
    }
}

#[test]
fn an_executor_continues_a_generated_plan_and_a_cancellation() {
    assert_generated_plan_continues("c3b4687a/sagas");
    assert_generated_plan_continues("117ec2b6/sagas-generated");
}

fn assert_generated_plan_continues(data: &str) {
    use quorate_txn::saga::{
        Config, Plan, Report, Step,
        executor::{Command, Event, Executor, Failure},
    };

    let plan = Plan::from_input("vm", |plan, disks| {
        let plan = plan.stage(disks.iter().map(|disk| Step::undoable("disk").indexed((*disk).into())));
        Some(plan.stage([Step::pivot("boot").takes("disk")]))
    });
    let node = NODES[0];
    let mut lab = stored::<Executor>(data, &NODES[..1]);
    lab.start(node, Config::new(node, vec![plan])).unwrap();

    let mut calls = Vec::new();
    let mut outcomes = Vec::new();
    while let Some((_, event)) = lab.next_event(SECOND) {
        match event {
            Event::Run(run) => {
                calls.push((run.step, run.index, run.key.undo));
                lab.submit(node, Command::Report { key: run.key, report: Report::Done("today".into()) });
            }
            Event::Ended { saga, outcome, .. } => {
                let disks =
                    outcome.map(|results| results.all("disk").map(|(_, result)| result.clone()).collect());
                outcomes.push((saga.number, disks));
            }
            _ => {}
        }
    }

    assert_eq!(calls, [("disk", 7, false), ("disk", 9, true), ("boot", 0, false)]);
    assert_eq!(
        outcomes,
        [(2, Err(Failure::Unrecorded)), (1, Ok(vec![Bytes::from("disk 3"), "today".into()]))]
    );
}

/// The sagas began with `Act::undoable`, whose compensation could not read the id.
#[test]
fn the_compensations_of_open_sagas_get_what_their_actions_took() {
    assert_compensations_get_their_inputs("20208aa5/sagas");
    assert_compensations_get_their_inputs("117ec2b6/sagas-compensating");
}

fn assert_compensations_get_their_inputs(data: &str) {
    use quorate_txn::saga::{
        Act, Config, Job, NotDone, Script,
        executor::{Event, Executor},
    };

    type Deleted = mpsc::Sender<(u32, Option<String>)>;

    let refuse = |_, _: Job<u32>| async { Err::<u32, _>(NotDone::Refused("refused".into())) };
    let create = |_, _: Job<u32, u32>| async { Ok("today".to_owned()) };
    let delete = |deleted: Deleted, job: Job<u32, u32>, disk| async move {
        deleted.send((job.takes, disk))?;
        Ok(())
    };

    let script = Script::postcard("vm")
        .stage([Act::undoable("id", refuse, |_, _| async { Ok(()) })])
        .stage([Act::undoable_with_takes("disk", create, delete).takes("id")])
        .stage([Act::pivot("boot", refuse)]);

    let node = NODES[0];
    let mut lab = stored::<Executor>(data, &[node]);
    lab.start(node, Config::new(node, vec![script.plan()])).unwrap();
    let (sender, deleted) = mpsc::channel();

    while let Some((_, event)) = lab.next_event(SECOND) {
        if let Event::Run(run) = event {
            lab.submit(node, script.execute_now(sender.clone(), &run));
        }
    }

    let deleted: Vec<_> = deleted.try_iter().collect();
    assert_eq!(deleted, [(200, Some("disk 200".into())), (300, None), (100, Some("today".into()))]);
    assert_eq!(lab.node(node).unwrap().open(), 0);
}

#[test]
fn a_decision_without_cooperative_termination_reaches_each_participant() {
    assert_decision_reaches_participants(stored("c3b4687a/commit", &NODES));
    assert_decision_reaches_participants(stored("117ec2b6/commit", &NODES));
}

#[test]
fn a_decision_of_a_wal_with_an_id_reaches_each_participant() {
    let lab = from_checkpoints::<Commit>("d9e210c1/commit.records");
    for id in NODES {
        assert_eq!(lab.disk(id).unwrap().own.map(|wal| wal.node), Some(id));
    }
    assert_decision_reaches_participants(lab);
}

#[test]
fn a_wal_with_the_id_zero_keeps_its_owner_and_its_decision() {
    use quorate_txn::commit::{Config, RecoverError};
    let mut lab = from_checkpoints::<Commit>("f9ab1128/commit.records");
    for id in NODES {
        assert_eq!(lab.start(id, Config::new(NodeId(9))), Err(RecoverError::OtherNode { node: id }));
    }
    assert_decision_reaches_participants(lab);
}

fn assert_decision_reaches_participants(mut lab: Lab<Commit>) {
    use quorate_txn::commit::{Command, Config, Event, Outcome};
    for id in NODES {
        lab.start(id, Config::new(id)).unwrap();
    }

    let branches = |id| lab.node(id).unwrap().in_doubt().map(|(_, branch)| branch.clone());
    assert_eq!(NODES.into_iter().flat_map(branches).collect::<Vec<_>>(), ["two", "three"]);

    let mut finished = Vec::new();
    while let Some((node, event)) = lab.next_event(5 * SECOND) {
        if let Event::Finish { txn, outcome } = event {
            finished.push((node, outcome));
            lab.submit(node, Command::Done { txn });
        }
    }

    finished.sort_by_key(|(node, _)| *node);
    assert_eq!(finished, [(NODES[1], Outcome::Commit), (NODES[2], Outcome::Commit)]);
    assert!(NODES.iter().all(|id| lab.node(*id).unwrap().open() == 0));
}
