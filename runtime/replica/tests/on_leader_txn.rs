//! `quorate-txn` on a leader. Its records and checkpoints can be read back, so `OnLeader` restarts none of its
//! instances, and its coordinator can give up on a participant.

use core::{cell::Cell, fmt::Debug, time::Duration};

use quorate_machine::{Durable, Lab, NodeId};
use quorate_quorum::Voters;
use quorate_replica::on_leader::{Command, Config, Event, Group, OnLeader, Outside};
use quorate_txn::{
    commit::{self, Commit, Outcome, Vote},
    saga::{self, Act, Executor, Job, NotDone, Script, executor},
};
use serde::{Serialize, de::DeserializeOwned};

use crate::lab::started_lab;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The id of the instance.
const OWN: NodeId = NodeId(9);
const COMMANDS: usize = 20;

/// Submits the commands, and the responses to their events. Returns the events of the instance.
fn run<M>(
    machine: &M::Config,
    first: Option<M::Command>,
    command: impl Fn() -> M::Command,
    respond: impl Fn(&M::Event) -> Option<M::Command>,
) -> Vec<M::Event>
where
    M: Durable<
            Message: Clone,
            Record: Clone + Serialize + DeserializeOwned,
            Event: Clone,
            Config: Clone,
            Error: Debug,
        >,
{
    let mut lab: Lab<OnLeader<M>> = started_lab(0, &IDS, |id| {
        let mut raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        raft.log_keep_entries = 0;
        Config { raft, machine: machine.clone(), tag_of: |_| None, records_max: 3 }
    });

    let Some((leader, Event::Runs(true))) = lab.next_event(Duration::from_secs(10)) else {
        panic!("no leader")
    };
    if let Some(first) = first {
        lab.submit(leader, Command::Machine(first));
    }
    for _ in 0..COMMANDS {
        lab.submit(leader, Command::Machine(command()));
    }

    let mut events = Vec::new();
    while let Some((id, event)) = lab.next_event(Duration::from_secs(1)) {
        let Event::Machine(event) = event else { panic!("the instance has ended") };
        if let Some(response) = respond(&event) {
            lab.submit(id, Command::Machine(response));
        }
        events.push(event);
    }

    for id in IDS {
        assert!(lab.disk(id).unwrap().base.index.0 > COMMANDS as u64, "the log was not compacted");
        assert_eq!(lab.node(id).unwrap().last_record_error(), None);
    }
    events
}

#[test]
fn transactions_commit() {
    let begin = || commit::Command::Begin { shares: vec![(OWN, "x".into())] };
    let events =
        run::<Commit>(
            &commit::Config::new(OWN),
            Some(commit::Command::CreateWal),
            begin,
            |event| match *event {
                commit::Event::Prepare { txn, .. } => Some(commit::Command::Vote { txn, vote: Vote::Yes }),
                commit::Event::Finish { txn, .. } => Some(commit::Command::Done { txn }),
                _ => None,
            },
        );

    let is_commit =
        |event: &&commit::Event| matches!(event, commit::Event::Decided { outcome: Outcome::Commit, .. });
    assert_eq!(events.iter().filter(is_commit).count(), COMMANDS);
}

#[test]
fn sagas_end() {
    let book = async |(): (), _: Job<u32>| Ok(120_u32);
    let cancel = async |(): (), _: Job<u32, Option<u32>>| Ok(());
    let charge = async |(): (), _: Job<u32>| Err::<(), _>(NotDone::Refused("refused".into()));
    let trip = Script::postcard("trip")
        .stage([Act::undoable("hotel", book, cancel)])
        .stage([Act::pivot("card", charge)]);

    let config = saga::Config::new(OWN, vec![trip.plan()]);
    let count = Cell::new(0);
    let begin = || {
        count.set(count.get() + 1);
        let id = format!("trip-{}", count.get());
        trip.begin((count.get() % 2 == 0).then_some(&*id), &100).unwrap()
    };
    let events = run::<Executor>(&config, None, begin, |event| match event {
        executor::Event::Run(run) => Some(trip.execute_now((), run)),
        _ => None,
    });

    let ended = events.iter().filter(|event| matches!(event, executor::Event::Ended { .. }));
    assert_eq!(ended.count(), COMMANDS);
}

fn next_key(lab: &mut Lab<OnLeader<Executor>>) -> (NodeId, saga::Key) {
    loop {
        let (id, event) = lab.next_event(Duration::from_secs(10)).unwrap();
        if let Event::Machine(executor::Event::Run(run)) = event {
            return (id, run.key);
        }
    }
}

/// Starts a new cluster that runs sagas. Returns its leader, and the key of its first call.
fn start_first_saga(lab: &mut Lab<OnLeader<Executor>>) -> (NodeId, saga::Key) {
    for id in IDS {
        let raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        let machine =
            saga::Config::new(OWN, vec![saga::Plan::new("order").stage([saga::Step::pivot("charge")])]);
        lab.start(id, Config { raft, machine, tag_of: |_| None, records_max: 3 }).unwrap();
    }

    let tag = lab.submit(IDS[0], Command::NewCluster);
    assert!(
        matches!(lab.next_event(Duration::from_secs(1)), Some((_, Event::Done { tag: done })) if done == tag)
    );

    let (leader, _) = lab.next_event(Duration::from_secs(10)).unwrap();
    lab.submit(
        leader,
        Command::Machine(executor::Command::Start { id: None, plan: "order", input: "".into() }),
    );
    next_key(lab)
}

#[test]
fn a_saga_keeps_its_key_after_a_failover_and_a_new_cluster_does_not_repeat_it() {
    let mut lab = Lab::new();
    let (leader, key) = start_first_saga(&mut lab);
    assert!(key.saga.number > 1_000, "the wall clock of an instance includes the time until its election");

    lab.crash(leader);
    assert_eq!(next_key(&mut lab).1, key);

    for id in IDS {
        lab.replace_disk(id, quorate_raft::Image::default());
    }
    lab.run(Duration::from_secs(10));
    let (_, new) = start_first_saga(&mut lab);
    assert!(new.saga.number > key.saga.number + 10_000_000, "{new} follows {key}");
}

/// Starts a replicated coordinator, and also returns the node that runs it.
fn start_coordinator() -> (Lab<OnLeader<Commit>>, NodeId) {
    let mut lab: Lab<OnLeader<Commit>> = started_lab(0, &IDS, |id| {
        let raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        Config { raft, machine: commit::Config::new(OWN), tag_of: commit::Event::tag, records_max: 3 }
    });

    let (leader, _) = lab.next_event(Duration::from_secs(10)).unwrap();
    lab.submit(leader, Command::Machine(commit::Command::CreateWal));
    lab.run(Duration::from_secs(1));
    lab.take_events();
    (lab, leader)
}

#[test]
fn each_command_ends_in_one_event_with_its_tag() {
    let (mut lab, leader) = start_coordinator();
    let follower = IDS.into_iter().find(|id| *id != leader).unwrap();

    // The first transaction aborts when its votes time out.
    let begin = commit::Command::Begin { shares: vec![(OWN, "x".into()), (LOST, "y".into())] };
    let decided = lab.submit(leader, Command::Machine(begin.clone()));
    let refused = lab.submit(leader, Command::Machine(commit::Command::Begin { shares: Vec::new() }));
    let not_here = lab.submit(follower, Command::Machine(begin));
    lab.run(Duration::from_secs(10));

    let events = lab.take_events();
    for tag in [decided, refused, not_here] {
        let endings = events.iter().filter(|(_, event)| event.tag(commit::Event::tag) == Some(tag));
        assert_eq!(endings.count(), 1, "{tag:?} in {events:?}");
    }
}

#[test]
fn the_id_of_the_wal_survives_a_failover() {
    let (mut lab, first) = start_coordinator();
    let wal = lab.node(first).unwrap().machine().unwrap().wal();
    assert!(wal.is_some());

    lab.crash(first);
    let (second, _) = lab.next_event(Duration::from_secs(10)).unwrap();
    assert_eq!(lab.node(second).unwrap().machine().unwrap().wal(), wal);
}

const LOST: NodeId = NodeId(21);

/// A transaction with one participant stays open until that participant reports its decision.
fn begin_with_the_lost_node() -> commit::Command {
    commit::Command::Begin { shares: vec![(LOST, "x".into())] }
}

#[test]
fn a_replicated_coordinator_can_give_up_on_a_lost_participant() {
    let (mut lab, leader) = start_coordinator();

    lab.submit(leader, Command::Machine(begin_with_the_lost_node()));
    assert_eq!(lab.next_event(Duration::from_secs(30)), None);

    let tag = lab.submit(leader, Command::Machine(commit::Command::GiveUpOn { node: LOST }));
    let (_, event) = lab.next_event(Duration::from_millis(10)).unwrap();
    assert!(matches!(event, Event::Machine(commit::Event::Decided { outcome: Outcome::Abort, .. })));
    assert_eq!(lab.take_events(), [(leader, Event::Machine(commit::Event::Noted { tag }))]);
    assert_eq!(lab.node(leader).unwrap().machine().unwrap().open(), 0);
}

#[test]
fn a_coordinator_outside_can_give_up_on_a_lost_participant() {
    let id = NodeId(20);
    let mut lab = Lab::<Outside<Commit>>::new();
    lab.start(id, (commit::Config::new(id), Group { id: OWN, members: IDS.into() })).unwrap();
    lab.submit(id, commit::Command::CreateWal);
    lab.run(Duration::from_secs(1));
    lab.take_events();

    lab.submit(id, begin_with_the_lost_node());
    assert_eq!(lab.next_event(Duration::from_secs(30)), None);

    let tag = lab.submit(id, commit::Command::GiveUpOn { node: LOST });
    let (_, event) = lab.next_event(Duration::from_millis(10)).unwrap();
    assert!(matches!(event, commit::Event::Decided { outcome: Outcome::Abort, .. }));
    assert_eq!(lab.take_events(), [(id, commit::Event::Noted { tag })]);
}
