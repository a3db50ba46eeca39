//! Links of finite rate: a group recovers from bursts and outages, and sends little more than it must.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use quorate_machine::{Chance, Lab, NodeId, Tag};
use quorate_sim::{
    depth,
    overload::{self, Clients, Cluster, Ended, IDS, Limits, Scenario, Workload},
};
use quorate_vclock::{
    Dot,
    broadcast::{Broadcast, Command, Config, Event, Message, Origin},
};

const SECOND: Duration = Duration::from_secs(1);
const SENDER: NodeId = IDS[0];
const RECEIVER: NodeId = IDS[2];

/// A write succeeds when another member delivers it.
#[derive(Default)]
pub(crate) struct Causal {
    undelivered: BTreeMap<Dot<Origin>, Tag>,
}

impl Workload for Causal {
    type Node = Broadcast;

    fn start(&mut self, lab: &mut Lab<Broadcast>, id: NodeId) {
        lab.start(id, Config::new(id, 1, IDS.into())).expect("valid settings");
    }

    fn write(&mut self, lab: &mut Lab<Broadcast>, id: NodeId, _: usize, payload: Bytes) -> Option<Tag> {
        Some(lab.submit(id, Command::Broadcast(payload)))
    }

    fn on_event(&mut self, lab: &mut Lab<Broadcast>, id: NodeId, event: Event, ended: &mut Ended) {
        match event {
            Event::Done { tag, dot } => {
                self.undelivered.insert(dot, tag);
            }
            Event::Refused { tag, .. } => ended.push((tag, false)),
            Event::Delivered { entries, .. } => {
                for entry in entries.iter().filter(|entry| entry.dot.actor.node != id) {
                    if let Some(tag) = self.undelivered.remove(&entry.dot) {
                        ended.push((tag, true));
                    }
                }
            }
            Event::Stable { .. } => {
                let cut = lab.node(id).expect("it runs").delivered().clone();
                lab.submit(id, Command::Compact { cut, state: "state".into() });
            }
            Event::Restored { .. }
            | Event::Members { .. }
            | Event::Compacted { .. }
            | Event::Impostor { .. } => {}
        }
    }

    fn progress(node: &Broadcast) -> u64 {
        node.delivered().iter().map(|dot| dot.counter.get()).sum()
    }
}

#[test]
fn a_group_recovers_from_overload() {
    let limits = Limits { cost: 1.5, ..Limits::BASIC };
    overload::assert_recovers::<Causal>(overload::scenarios::<Causal>(48), limits);
}

#[test]
pub(crate) fn lost_messages_are_repaired_promptly() {
    let latency = overload::mean_latency_with_loss::<Causal>(0..depth::scaled(24), 100.0);
    println!("{latency:?}");
    assert!(latency < Duration::from_millis(if depth::is_full() { 53 } else { 100 }), "{latency:?}");
}

/// Only `SENDER` broadcasts, 250 kB at a time.
fn cluster(mbit: f64) -> Cluster<Causal> {
    Cluster::start(Scenario { clients: Clients::OnLeader, ..Scenario::lan(mbit, 250_000) })
}

fn burst(cluster: &mut Cluster<Causal>, megabytes: usize) {
    for _ in 0..4 * megabytes {
        cluster.submit();
    }
}

#[track_caller]
fn assert_all_delivered(cluster: &Cluster<Causal>, cost_max: f64) {
    assert_eq!(cluster.progress().min(), Some(cluster.calls.len() as u64));
    assert!(cluster.cost() <= cost_max, "each message was sent {:.2} times", cluster.cost());
}

#[test]
pub(crate) fn a_returning_member_is_sent_little_more_than_it_lacks() {
    let mut cluster = cluster(50.0);
    cluster.lab.crash(RECEIVER);
    burst(&mut cluster, 30);
    cluster.run(6 * SECOND);

    cluster.start_node(RECEIVER);
    cluster.run(6 * SECOND);
    assert_all_delivered(&cluster, 1.2);
}

#[test]
pub(crate) fn a_burst_does_not_overflow_the_send_queue() {
    let mut cluster = cluster(200.0);
    burst(&mut cluster, 100);
    cluster.run(5 * SECOND);
    assert_all_delivered(&cluster, 1.01);
}

#[test]
pub(crate) fn the_send_window_does_not_slow_a_fast_link() {
    let mut cluster = cluster(10_000.0);
    burst(&mut cluster, 100);
    cluster.run(SECOND / 10);
    assert_all_delivered(&cluster, 1.01);
}

#[test]
pub(crate) fn queued_messages_are_not_requested_from_another_member() {
    let mut cluster = cluster(50.0);
    cluster.stall(RECEIVER, SECOND);
    cluster.offer(20.0, 5 * SECOND);
    cluster.run(2 * SECOND);
    assert_all_delivered(&cluster, 1.01);
}

#[test]
fn full_windows_drain_despite_loss_and_restarts() {
    for seed in 0..depth::scaled(60) {
        let scenario = Scenario { seed, clients: Clients::OnAll, ..Scenario::lan(200.0, 250_000) };
        let mut cluster = Cluster::<Causal>::start(scenario);
        cluster.loss = Chance::ppm(200_000);
        cluster.offer(900.0, SECOND / 2);
        cluster.run(SECOND / 10);

        let victim = NodeId(seed % 3);
        cluster.lab.crash(victim);
        cluster.run(Duration::from_millis(50 * seed));
        cluster.start_node(victim);
        cluster.run(30 * SECOND);
        assert_all_delivered(&cluster, 2.0);
    }
}

/// The link from the sender carries two messages per second, and none of them is lost.
#[test]
pub(crate) fn a_slow_link_is_bypassed() {
    let mut lab = Lab::new();
    for id in IDS {
        Causal::default().start(&mut lab, id);
    }
    lab.run(SECOND);

    lab.lose(|from, to, _| from == SENDER && to == RECEIVER);
    for _ in 0..20 {
        lab.submit(SENDER, Command::Broadcast("hello".into()));
        lab.run(SECOND / 500);
    }
    let queued = lab.lost().into_iter().filter(|(.., message)| matches!(message, Message::Data { .. }));
    for (from, to, message) in queued.take(6) {
        lab.send(from, to, message);
        lab.run(SECOND / 2);
    }
    assert_eq!(lab.node(RECEIVER).map(Causal::progress), Some(20));
}
