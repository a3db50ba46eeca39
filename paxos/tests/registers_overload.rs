//! Registers under bursts and overload on links of finite rate, with the default settings.

use std::time::Duration;

use bytes::Bytes;
use quorate_machine::{Chance, Lab, NodeId, Tag};
use quorate_paxos::{
    Voters,
    registers::{Command, Config, Event, Registers},
};
use quorate_sim::overload::{
    Cluster, Ended, IDS, Limits, Scenario, Transport, Workload, assert_recovers, mean_latency_with_loss,
    scenarios,
};
use quorate_subjects::paxos::registers::founded_image;

const SECOND: Duration = Duration::from_secs(1);

/// Each swap creates a register, so there are no conflicts. Reads fetch the first register.
#[derive(Default)]
pub(crate) struct Swaps;

impl Workload for Swaps {
    type Node = Registers;

    fn start(&mut self, lab: &mut Lab<Registers>, id: NodeId) {
        let voters = Voters::majority(IDS).expect("three voters");
        if lab.disk(id).is_none_or(|disk| disk.identity.is_none()) {
            lab.replace_disk(id, founded_image(id, &IDS));
        }
        lab.start(id, Config::new(id, voters)).expect("the defaults are valid");
    }

    fn write(&mut self, lab: &mut Lab<Registers>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag> {
        let key = nth.to_string().into();
        Some(lab.submit(id, Command::Swap { key, version: 0, value: Some(payload) }))
    }

    fn read(&mut self, lab: &mut Lab<Registers>, id: NodeId, _: usize) -> Option<Tag> {
        Some(lab.submit(id, Command::Read { key: "0".into() }))
    }

    fn on_event(&mut self, _: &mut Lab<Registers>, _: NodeId, event: Event, ended: &mut Ended) {
        if let Some(tag) = event.tag() {
            ended.push((tag, matches!(event, Event::Value { .. })));
        }
    }
}

#[test]
fn a_cluster_recovers_from_a_disturbance() {
    let limits = Limits { recovery: 5, goodput: 0.8, ..Limits::BASIC };
    assert_recovers::<Swaps>(scenarios::<Swaps>(120), limits);
}

#[test]
pub(crate) fn values_cross_a_busy_link_once() {
    let mut cluster = Cluster::<Swaps>::start(Scenario::lan(100.0, 100_000));
    cluster.call(64, 5 * SECOND);
    cluster.run(3 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.2, "{}", cluster.cost());
}

#[test]
fn a_small_swap_ends_soon_after_a_partition() {
    let mut cluster = Cluster::<Swaps>::start(Scenario::lan(100.0, 100));
    cluster.loss = Chance::ppm(1_000_000);
    cluster.submit();
    cluster.run(2 * SECOND);

    cluster.loss = Chance::ppm(0);
    cluster.run(SECOND / 5);
    assert_eq!(cluster.failures(), 0);
}

#[test]
fn lost_messages_are_retransmitted_soon() {
    let mean = mean_latency_with_loss::<Swaps>(0..3, 100.0);
    assert!(mean < Duration::from_millis(12), "{mean:?}");
}

#[test]
pub(crate) fn large_values_that_are_lost_are_sent_again() {
    let mut cluster = Cluster::<Swaps>::start(Scenario::lan(100.0, 100_000));
    cluster.loss = Chance::ppm(200_000);
    cluster.offer(20.0, 5 * SECOND);

    cluster.loss = Chance::ppm(0);
    cluster.run(2 * SECOND);
    assert_eq!(cluster.failures(), 0);
}

#[test]
fn many_small_swaps_survive_a_partition() {
    let mut cluster = Cluster::<Swaps>::start(Scenario::lan(100.0, 100));
    cluster.loss = Chance::ppm(1_000_000);
    for _ in 0..1_100 {
        cluster.submit();
    }
    cluster.run(Duration::from_millis(1_600));

    cluster.loss = Chance::ppm(0);
    cluster.run(SECOND / 2);
    assert_eq!(cluster.failures(), 0);
}

/// Several reads of one register time out during each round trip.
#[test]
fn frequent_reads_of_one_register_succeed_after_a_long_partition() {
    let scenario = Scenario { round_trip: Duration::from_millis(80), ..Scenario::lan(100.0, 100) };
    let mut cluster = Cluster::<Swaps>::start(scenario);
    cluster.offer(120.0, SECOND);
    cluster.loss = Chance::ppm(1_000_000);
    cluster.offer(120.0, 4 * SECOND);

    cluster.loss = Chance::ppm(0);
    let first = cluster.calls.len();
    cluster.offer(120.0, 4 * SECOND);
    cluster.run(3 * SECOND);
    assert!(cluster.calls[first..].iter().all(|call| call.succeeded_at.is_some()));
}

/// The `Prepare` of each swap overtakes the values of earlier ones.
#[test]
pub(crate) fn values_are_sent_about_once_with_one_stream_per_message() {
    let scenario = Scenario { transport: Transport::Streams, ..Scenario::lan(100.0, 100_000) };
    let mut cluster = Cluster::<Swaps>::start(scenario);
    cluster.call(64, 5 * SECOND);
    cluster.run(3 * SECOND);

    assert_eq!(cluster.failures(), 0);
    assert!(cluster.cost() < 1.3, "{}", cluster.cost());
}
