//! Admission control: bursts and overload on links of finite rate, with the default settings.

use std::time::Duration;

use quorate_machine::{Chance, Lab};
use quorate_replica::{Command, Config, Event, Failure, RaftConfig, Replica, Voters};
use quorate_sim::depth::is_full;
use quorate_sim::overload::{
    Clients, Cluster, IDS, Limits, Scenario, Trigger, Workload, assert_recovers, scenarios,
};

use crate::{
    lab::started_lab,
    overload_clients::{InDatabase, InMemory, Sink},
};

const SECOND: Duration = Duration::from_secs(1);
const TOTAL_LOSS: Chance = Chance::ppm(1_000_000);
/// On the slowest links, the backlog that a node may not reject takes longer than 5 s to drain.
const LIMITS: Limits = Limits { recovery: 7, recovery_after_overload: 7, goodput: 0.8, cost: 2.0 };

/// Random scenarios. In the quick tier, they have fewer and larger writes.
pub(crate) fn disturbances<W: Workload>(count: u64) -> impl Iterator<Item = Scenario> {
    scenarios::<W>(count).map(|scenario| {
        if is_full() { scenario } else { Scenario { mbit: 20.0, payload: 100_000, ..scenario } }
    })
}

fn long_overloads<W: Workload>() -> impl Iterator<Item = Scenario> {
    let count = if is_full() { 6 } else { 1 };
    disturbances::<W>(count).map(|scenario| Scenario { trigger: Trigger::Overload(20), ..scenario })
}

#[test]
fn a_state_in_memory_recovers_from_a_disturbance() {
    assert_recovers::<InMemory>(disturbances::<InMemory>(36), LIMITS);
}

#[test]
fn a_persistent_state_recovers_from_a_disturbance() {
    assert_recovers::<InDatabase>(disturbances::<InDatabase>(24), LIMITS);
}

#[test]
fn a_state_in_memory_keeps_working_under_overload() {
    assert_recovers::<InMemory>(long_overloads::<InMemory>(), LIMITS);
}

#[test]
fn a_persistent_state_keeps_working_under_overload() {
    assert_recovers::<InDatabase>(long_overloads::<InDatabase>(), LIMITS);
}

#[test]
pub(crate) fn the_window_shrinks_to_fit_a_slow_link() {
    let scenario = Scenario {
        clients: Clients::OnLeader,
        trigger: Trigger::Overload(20),
        ..Scenario::lan(10.0, 50_000)
    };
    assert_recovers::<InMemory>([scenario], LIMITS);
}

/// A cluster whose links carry 125 writes per second.
fn cluster(clients: Clients) -> Cluster<InMemory> {
    Cluster::start(Scenario { clients, ..Scenario::lan(100.0, 100_000) })
}

fn burst(cluster: &mut Cluster<InMemory>, writes: usize) {
    for _ in 0..writes {
        cluster.submit();
    }
}

#[test]
pub(crate) fn a_backlog_that_drains_in_time_is_not_rejected() {
    for clients in InMemory::CLIENTS.iter().filter(|clients| is_full() || **clients == Clients::OnFollower) {
        let mut cluster = cluster(*clients);
        burst(&mut cluster, 270);
        cluster.run(3 * SECOND);
        assert_eq!(cluster.failures(), 0, "a burst {clients:?}");

        cluster.call(270, 5 * SECOND);
        assert_eq!(cluster.workload.callers.failures, [], "callers {clients:?}");
    }
}

#[test]
fn slow_disks_reject_no_waiting_caller() {
    let mut cluster = cluster(Clients::OnLeader);
    for id in IDS {
        if id != cluster.clients[0] {
            cluster.lab.delay_disk(id, 2 * SECOND);
        }
    }

    cluster.call(48, 12 * SECOND);
    assert_eq!(cluster.workload.callers.failures, []);
}

#[test]
pub(crate) fn the_excess_of_a_huge_burst_is_rejected_and_never_sent() {
    for clients in [Clients::OnLeader, Clients::OnFollower] {
        let mut cluster = cluster(clients);
        burst(&mut cluster, 1_000);
        cluster.run(4 * SECOND);

        let failures = &cluster.workload.callers.failures;
        assert!(failures.iter().all(|failure| *failure == Failure::Busy), "{clients:?}: {failures:?}");
        assert_eq!(failures.len(), cluster.failures(), "no write is outstanding");

        let successes = cluster.successes().count();
        assert!(successes > 280, "{successes} writes are less than the links carry in 2.25 s");
        assert!(cluster.cost() < 1.55, "{}", cluster.cost());
    }
}

#[test]
fn writes_that_wait_for_a_leader_are_not_rejected_as_busy() {
    let mut cluster = cluster(Clients::OnFollower);
    for id in IDS {
        if id != cluster.clients[0] {
            cluster.lab.crash(id);
        }
    }

    cluster.run(SECOND);

    burst(&mut cluster, 200);
    cluster.run(4 * SECOND);
    assert_eq!(cluster.workload.callers.failures, vec![Failure::NoLeader; cluster.calls.len()]);
}

#[test]
pub(crate) fn writes_that_have_waited_out_an_outage_are_not_overdue() {
    let mut cluster = cluster(Clients::OnFollower);
    cluster.loss = TOTAL_LOSS;
    cluster.run(SECOND);

    // The links need two seconds for these writes, so the last are committed after `outcome_timeout`.
    burst(&mut cluster, 250);
    cluster.run(SECOND * 3 / 2);
    cluster.loss = Chance::ppm(0);
    cluster.run(4 * SECOND);

    assert_eq!(cluster.workload.callers.failures, []);
    assert_eq!(cluster.successes().count(), 250);
}

#[test]
fn a_burst_during_an_election_waits_for_admission() {
    let mut cluster = cluster(Clients::OnAll);
    cluster.loss = TOTAL_LOSS;
    cluster.run(SECOND);

    burst(&mut cluster, 1_500);
    cluster.loss = Chance::ppm(0);
    cluster.run(4 * SECOND);

    let failures = &cluster.workload.callers.failures;
    let unknown = failures.iter().filter(|failure| **failure == Failure::Unknown).count();
    assert!(unknown < 200, "{unknown} writes have timed out");
}

#[test]
fn the_window_grows_again_while_disks_are_slow() {
    let mut cluster = cluster(Clients::OnLeader);
    let leader = cluster.clients[0];
    for (sync_millis, duration) in [(3_500, 4 * SECOND), (1_600, 20 * SECOND)] {
        for id in IDS.into_iter().filter(|id| *id != leader) {
            cluster.lab.delay_disk(id, Duration::from_millis(sync_millis));
        }
        cluster.offer(10.0, duration);
    }

    cluster.workload.callers.failures.clear();
    cluster.offer(10.0, 5 * SECOND);
    assert_eq!(cluster.workload.callers.failures, []);
}

#[test]
fn an_old_timeout_does_not_limit_a_later_burst() {
    let scenario = Scenario { clients: Clients::OnLeader, ..Scenario::lan(1_000.0, 100_000) };
    let mut cluster = Cluster::<InMemory>::start(scenario);
    let followers: Vec<_> = IDS.into_iter().filter(|id| *id != cluster.clients[0]).collect();

    for (sync, writes) in [(4 * SECOND, 1), (SECOND, 70)] {
        for id in &followers {
            cluster.lab.delay_disk(*id, sync);
        }
        burst(&mut cluster, writes);
        cluster.run(20 * SECOND);
    }

    assert_eq!(cluster.successes().count(), 70);
}

#[test]
fn a_sole_voter_commits_a_large_burst_with_one_sync() {
    type SinkQuery = fn(&Sink);

    let id = IDS[0];
    let config = Config::new(RaftConfig::new(id, Voters::majority([id]).unwrap()));
    let mut lab: Lab<Replica<Sink, SinkQuery>> = started_lab(0, &[id], |_| (config.clone(), Sink::default()));
    // A cluster's first command is committed by itself.
    lab.submit(id, Command::Write(vec![7].into()));
    lab.run(2 * SECOND);
    lab.take_events();

    lab.delay_disk(id, SECOND);
    for _ in 0..30 {
        lab.submit(id, Command::Write(vec![7; 1_000_000].into()));
    }

    lab.run(SECOND * 3 / 2);

    let events = lab.take_events();
    assert_eq!(events.iter().filter(|(_, event)| matches!(event, Event::Applied { .. })).count(), 30);
}
