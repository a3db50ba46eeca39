//! Under lasting faults, the readiness check agrees with what the node's clients experience.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::{NodeId, Rng};
use quorate_replica::{Change, Command, Config, Failure, NotReady};
use quorate_sim::depth::scaled;

use crate::{
    databases::{Cluster, config},
    ledger,
    operating::{execute, healthy_cluster},
    persistent::{ALL, SECOND, with_absent_follower},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Down,
    CannotSend,
    CannotReceive,
    HungDisk,
    SlowDisk,
    HungState,
    Broken,
    Distant,
    Removed,
}

const FAULTS: [Fault; 9] = [
    Fault::Down,
    Fault::CannotSend,
    Fault::CannotReceive,
    Fault::HungDisk,
    Fault::SlowDisk,
    Fault::HungState,
    Fault::Broken,
    Fault::Distant,
    Fault::Removed,
];

fn inject(cluster: &mut Cluster, faults: &BTreeMap<NodeId, Fault>) {
    for (&id, fault) in faults {
        match fault {
            Fault::Down => cluster.kill(id),
            Fault::CannotSend | Fault::CannotReceive => {}
            Fault::HungDisk => cluster.lab.delay_disk(id, 600 * SECOND),
            Fault::SlowDisk => cluster.lab.delay_disk(id, SECOND / 20),
            Fault::HungState => {
                cluster.busy_until.insert(id, cluster.lab.now() + 600 * SECOND);
            }
            Fault::Broken => {
                cluster.kill(id);
                cluster.closed.get_mut(&id).unwrap().fault = Some(ledger::Fault::FailsToApply);
                cluster.start(id).unwrap();
            }
            Fault::Distant => cluster.distant.set(Some((id, SECOND / 25))),
            Fault::Removed => {
                cluster.ask(id, Command::Change(Change { add: vec![], remove: vec![id] }));
            }
        }
    }

    let faults = faults.clone();
    cluster.lab.lose(move |from, to, _| {
        faults.get(&from) == Some(&Fault::CannotSend) || faults.get(&to) == Some(&Fault::CannotReceive)
    });
}

/// Offers each node a write, and runs for half a second. Returns the nodes that have completed one.
fn offer_writes(cluster: &mut Cluster) -> BTreeSet<NodeId> {
    cluster.acknowledged_on.clear();
    for id in cluster.running() {
        cluster.write(id, 10);
    }
    cluster.run(SECOND / 2);
    cluster.acknowledged_on.keys().copied().collect()
}

fn assert_readiness_matches_writes(seed: u64, faults: &BTreeMap<NodeId, Fault>) {
    let mut cluster = Cluster::new(seed);
    cluster.run_with_writes(SECOND, 10);
    inject(&mut cluster, faults);
    for _ in 0..2 {
        offer_writes(&mut cluster);
    }

    for _ in 0..3 {
        let before = offer_writes(&mut cluster);
        let ask = |id| (id, cluster.ask(id, Command::CheckReady));
        let running = ALL.into_iter().filter(|id| faults.get(id) != Some(&Fault::Down));
        let checks: Vec<_> = running.map(ask).collect();
        let leader = cluster.leader();
        let rounds = [before, offer_writes(&mut cluster), offer_writes(&mut cluster)];

        for (id, tag) in checks {
            let outcome = cluster.outcomes[&tag];
            let completed = rounds.iter().filter(|round| round.contains(&id)).count();
            if completed == 0 {
                assert!(outcome.is_err(), "seed {seed}, {faults:?}: {id} is ready, but completes nothing");
            } else if completed == rounds.len() && cluster.leader() == leader {
                assert_eq!(outcome, Ok(()), "seed {seed}, {faults:?}: {id} keeps up");
            }
        }
    }
}

#[test]
fn a_node_is_ready_if_it_keeps_up_and_not_if_it_completes_nothing() {
    for seed in 0..scaled(600) {
        let mut rng = Rng::new(seed);
        let mut faults = BTreeMap::new();
        for _ in 0..=rng.below(3) {
            let fault = FAULTS[usize::try_from(rng.below(FAULTS.len() as u64)).unwrap()];
            faults.insert(NodeId(1 + rng.below(3)), fault);
        }
        assert_readiness_matches_writes(seed, &faults);
    }
}

fn assert_not_ready(cluster: &mut Cluster, id: NodeId, why: NotReady) {
    assert_eq!(execute(cluster, id, Command::CheckReady), Err(Failure::NotReady(why)));
}

#[test]
pub(crate) fn a_follower_names_its_fault() {
    let (_, NodeId(leader), _) = healthy_cluster();
    for (fault, why) in [
        (Fault::CannotSend, NotReady::Unconfirmed { leader }),
        (Fault::CannotReceive, NotReady::NoLeader),
        (Fault::HungDisk, NotReady::DiskStalled),
        (Fault::HungState, NotReady::StateLagging),
        (Fault::Removed, NotReady::NotAMember),
    ] {
        let (mut cluster, _, [faulty, healthy]) = healthy_cluster();
        inject(&mut cluster, &[(faulty, fault)].into());
        cluster.run_with_writes(SECOND, 10);

        assert_not_ready(&mut cluster, faulty, why);
        assert_eq!(execute(&mut cluster, healthy, Command::CheckReady), Ok(()));
    }
}

#[test]
pub(crate) fn a_leader_that_can_read_but_not_commit_is_not_ready() {
    let (mut cluster, leader, followers) = healthy_cluster();
    inject(&mut cluster, &followers.map(|id| (id, Fault::HungDisk)).into());
    offer_writes(&mut cluster);
    assert_not_ready(&mut cluster, leader, NotReady::CommitStalled);
}

#[test]
pub(crate) fn a_node_that_is_stuck_in_a_query_is_not_ready() {
    let (mut cluster, _, [stuck, _]) = healthy_cluster();
    inject(&mut cluster, &[(stuck, Fault::HungState)].into());
    cluster.read(stuck, Command::Read(|ledger| ledger.applied));
    cluster.run(SECOND / 10);
    assert_not_ready(&mut cluster, stuck, NotReady::StateLagging);
}

#[test]
fn a_follower_is_ready_once_it_has_caught_up() {
    let (mut cluster, _, absent) = with_absent_follower(1);
    cluster.start(absent).unwrap();
    cluster.busy_until.insert(absent, cluster.lab.now() + 2 * SECOND);
    cluster.run(SECOND / 2);
    assert_not_ready(&mut cluster, absent, NotReady::CatchingUp);

    cluster.run(4 * SECOND);
    assert_eq!(execute(&mut cluster, absent, Command::CheckReady), Ok(()));
}

const OUTSTANDING_MAX: usize = 4;

fn few_outstanding(id: NodeId) -> Config {
    let mut config = config(id);
    config.raft.outstanding_max = OUTSTANDING_MAX;
    config
}

#[test]
fn checks_without_a_leader_leave_no_reads_behind() {
    let mut cluster = Cluster::with(1, few_outstanding, |_| {});
    for _ in 0..OUTSTANDING_MAX {
        assert_not_ready(&mut cluster, NodeId(1), NotReady::NoLeader);
    }
    assert_eq!(cluster.lab.node(NodeId(1)).unwrap().raft().status().outstanding, 0);
}

#[test]
fn an_overloaded_node_does_not_blame_the_network() {
    let mut cluster = Cluster::with(1, few_outstanding, |_| {});
    cluster.run(SECOND);
    let leader = cluster.leader().unwrap();
    for _ in 0..OUTSTANDING_MAX {
        cluster.write(leader, 10);
    }

    assert_not_ready(&mut cluster, leader, NotReady::Unresponsive);
    cluster.run(SECOND / 10);
    assert_eq!(execute(&mut cluster, leader, Command::CheckReady), Ok(()));
}
