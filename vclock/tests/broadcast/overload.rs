//! Links of finite rate: a group recovers from bursts and outages, and sends little more than it must.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use bytes::Bytes;
use quorate_machine::{Chance, Lab, NodeId, Rng, Tag};
use quorate_sim::{
    depth,
    overload::{self, Clients, Cluster, Ended, IDS, Limits, Scenario, Transport, Workload},
};
use quorate_vclock::{
    Dot,
    broadcast::{Broadcast, Command, Config, Event, Message, Origin},
};

use super::group::started_lab;

const SECOND: Duration = Duration::from_secs(1);
const SENDER: NodeId = IDS[0];
const RECEIVER: NodeId = IDS[2];

fn config(id: NodeId) -> Config {
    Config::new(id, IDS.into())
}

/// A write succeeds when another member delivers it.
#[derive(Default)]
pub(crate) struct Causal {
    undelivered: BTreeMap<Dot<Origin>, Tag>,
}

impl Workload for Causal {
    type Node = Broadcast;

    fn start(&mut self, lab: &mut Lab<Broadcast>, id: NodeId) {
        lab.start(id, config(id)).expect("valid settings");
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

/// What fails is mostly the goodput during an overload, while all messages share the link and few finish.
#[test]
fn a_group_recovers_on_any_transport() {
    let limits = Limits { cost: 1.5, ..Limits::BASIC };
    for (transport, percent) in [(Transport::Jitter, 2), (Transport::Streams, 15), (Transport::Lossy, 10)] {
        overload::assert_recovers_on::<Causal>(transport, overload::scenarios::<Causal>(24), limits, percent);
    }
}

/// The 99th percentile of the time until a member delivers a message, if links without delay lose a fifth.
fn delivery_with_loss(seed: u64) -> Duration {
    let mut lab = started_lab(IDS.map(config));
    let mut rng = Rng::new(seed);
    lab.lose(move |_, _, _| rng.below(5) == 0);

    let messages = if depth::is_full() { 3_000 } else { 600 };
    let mut sent_at = BTreeMap::new();
    let mut latencies = Vec::new();
    for nth in 0..messages + 500 {
        if nth < messages {
            lab.submit(IDS[nth % IDS.len()], Command::Broadcast("hello".into()));
        }
        lab.run(SECOND / 100);

        for (_, event) in lab.take_events() {
            let Event::Delivered { entries, .. } = event else { continue };
            for entry in entries {
                let first_delivery = *sent_at.entry(entry.dot).or_insert(lab.now());
                latencies.push(lab.now().since(first_delivery));
            }
        }
    }

    assert_eq!(latencies.len(), messages * IDS.len());
    latencies.sort_unstable();
    latencies[latencies.len() * 99 / 100]
}

#[test]
pub(crate) fn lost_requests_and_responses_are_repeated_soon() {
    let mut percentiles: Vec<_> = overload::seeds(5).map(delivery_with_loss).collect();
    percentiles.sort_unstable();
    println!("{percentiles:?}");
    assert!(percentiles[percentiles.len() / 2] <= SECOND * 9 / 10, "{percentiles:?}");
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
fn assert_delivers_within(cluster: &mut Cluster<Causal>, duration: Duration, cost_max: f64) {
    cluster.run(duration);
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
    assert_delivers_within(&mut cluster, 6 * SECOND, 1.2);
}

#[test]
pub(crate) fn a_burst_does_not_overflow_the_send_queue() {
    let mut cluster = cluster(200.0);
    burst(&mut cluster, 100);
    assert_delivers_within(&mut cluster, 5 * SECOND, 1.01);
}

#[test]
pub(crate) fn digests_omit_messages_that_wait_for_the_send_window() {
    let mut lab = started_lab(IDS.map(config));
    lab.run(SECOND);

    lab.lose(|_, _, _| true);
    let payload = Bytes::from(vec![7; 1_000_000]);
    for _ in 0..20 {
        lab.submit(SENDER, Command::Broadcast(payload.clone()));
    }
    lab.run(SECOND / 5);

    let mut sent = 0;
    let mut announced = 0;
    for (.., message) in lab.lost().into_iter().filter(|(_, to, _)| *to == RECEIVER) {
        match message {
            Message::Data { entries } => sent += entries.len() as u64,
            Message::Digest { delivered, .. } => {
                announced = delivered.iter().map(|dot| dot.counter.get()).sum();
            }
            Message::Snapshot { .. } => {}
        }
    }
    assert!(sent < 20);
    assert_eq!(announced, sent);
}

#[test]
pub(crate) fn the_send_window_does_not_slow_a_fast_link() {
    let mut cluster = cluster(10_000.0);
    burst(&mut cluster, 100);
    assert_delivers_within(&mut cluster, SECOND / 10, 1.01);
}

#[test]
pub(crate) fn queued_messages_are_not_requested_from_another_member() {
    let mut cluster = cluster(50.0);
    cluster.stall(RECEIVER, SECOND);
    cluster.offer(20.0, 5 * SECOND);
    assert_delivers_within(&mut cluster, 2 * SECOND, 1.01);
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
        assert_delivers_within(&mut cluster, 30 * SECOND, 2.0);
    }
}

/// The link from the sender carries two messages per second, and none of them is lost.
#[test]
pub(crate) fn a_slow_link_is_bypassed() {
    let mut lab = started_lab(IDS.map(config));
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

fn on_streams(mbit: f64, payload: usize) -> Cluster<Causal> {
    let scenario = Scenario::lan(mbit, payload);
    Cluster::start(Scenario { clients: Clients::OnLeader, transport: Transport::Streams, ..scenario })
}

/// All messages share the link, so none arrives for 2 s, while the digests do.
#[test]
pub(crate) fn a_burst_that_digests_overtake_is_not_requested_as_a_whole() {
    let mut cluster = on_streams(20.0, 50_000);
    for _ in 0..100 {
        cluster.submit();
    }
    assert_delivers_within(&mut cluster, 6 * SECOND, 1.3);
}

#[test]
pub(crate) fn a_backlog_that_digests_overtake_is_not_requested() {
    let mut cluster = on_streams(50.0, 50_000);
    cluster.offer(250.0, 4 * SECOND);
    assert_delivers_within(&mut cluster, 6 * SECOND, 1.01);
}

#[test]
pub(crate) fn a_long_gap_of_small_messages_takes_few_round_trips() {
    let round_trip = Duration::from_millis(80);
    let scenario = Scenario { round_trip, clients: Clients::OnLeader, ..Scenario::lan(1_000.0, 100) };
    let mut cluster = Cluster::<Causal>::start(scenario);
    cluster.lab.crash(RECEIVER);
    cluster.offer(1_000.0, SECOND);
    cluster.run(2 * SECOND);

    cluster.start_node(RECEIVER);
    assert_delivers_within(&mut cluster, SECOND / 2, 2.0);
}

/// No later message reveals the gap. The sender's next digest does, and the request follows an interval later.
#[test]
pub(crate) fn the_lost_end_of_a_burst_arrives_within_two_intervals() {
    let scenario = Scenario { clients: Clients::OnLeader, ..Scenario::lan(1_000.0, 100) };
    for burst_ms in [100, 130, 160, 190] {
        let mut cluster = Cluster::<Causal>::start(scenario);
        cluster.offer(1_000.0, Duration::from_millis(burst_ms));
        cluster.loses = |from, to, _| (from, to) == (SENDER, RECEIVER);
        cluster.offer(1_000.0, SECOND / 50);
        cluster.run(SECOND / 200);

        cluster.loses = |_, _, _| false;
        cluster.run(SECOND / 5 + 5 * scenario.round_trip);
        assert_eq!(cluster.progress().min(), Some(cluster.calls.len() as u64), "after {burst_ms} ms");
    }
}

/// Returns how many requests a member sends in 0.8 s after its first one, which all are lost.
fn repeated_requests(has_earlier_message: bool) -> usize {
    let mut lab = started_lab(IDS.map(config));
    if has_earlier_message {
        lab.submit(SENDER, Command::Broadcast("earlier".into()));
    }
    lab.run(SECOND);

    let is_request = |message: &Message| matches!(message, Message::Digest { want: Some(_), .. });
    lab.lose(move |_, to, message| {
        is_request(message) || (to == RECEIVER && matches!(message, Message::Data { .. }))
    });
    lab.submit(SENDER, Command::Broadcast("lost".into()));
    while !lab.lost().iter().any(|(.., message)| is_request(message)) {
        lab.run(SECOND / 100);
    }

    lab.run(SECOND * 8 / 10);
    lab.lost().iter().filter(|(.., message)| is_request(message)).count()
}

#[test]
pub(crate) fn a_request_that_may_bring_a_snapshot_is_repeated_less_often() {
    assert_eq!(repeated_requests(true), 8);
    assert!(repeated_requests(false) <= 3);
}

/// By how many messages a member lags at most, 15 to 20 s after a burst. The steady load is half of a link.
fn lag_after_a_burst_on_streams(seed: u64) -> u64 {
    let scenario = Scenario { seed, clients: Clients::OnLeader, ..Scenario::lan(48.0, 240_000) };
    let mut cluster = Cluster::<Causal>::start(Scenario { transport: Transport::Streams, ..scenario });
    let load = scenario.link_capacity() / 2.0;
    cluster.offer(load, 2 * SECOND);
    for _ in 0..25 {
        cluster.submit();
    }
    cluster.offer(load, 15 * SECOND);

    let mut lag_max = 0;
    for _ in 0..10 {
        cluster.offer(load, SECOND / 2);
        let slowest = cluster.progress().min().expect("the nodes run");
        lag_max = lag_max.max(cluster.calls.len() as u64 - slowest);
    }
    lag_max
}

/// A late original looks like the response to its own request, so the next request follows immediately. Unless
/// the duplicates end that, every later message is sent two or three times.
#[test]
pub(crate) fn a_group_recovers_from_a_burst_that_digests_overtake() {
    // With the last seed, the first duplicate arrives only after the link has ceased to count as active.
    let lags: Vec<_> = depth::seeds(10).chain([111]).map(lag_after_a_burst_on_streams).collect();
    assert!(lags.iter().all(|lag| *lag <= 12), "a member lags by more than a second: {lags:?}");
}

/// The network delivers each message twice, the second time after `delay`. It loses one, while the sender keeps
/// sending. Returns by how many messages the receiver lags a second later.
fn lag_with_duplicates(delay: Duration) -> u64 {
    const STEP: Duration = Duration::from_millis(5);
    let mut lab = started_lab(IDS.map(config));
    lab.run(SECOND);

    // The loop carries the messages.
    lab.lose(|_, _, _| true);
    let mut has_lost = false;
    let mut copies = VecDeque::new();
    for step in 0..300 {
        if step % 4 == 0 {
            lab.submit(SENDER, Command::Broadcast("hello".into()));
        }
        lab.run(STEP);

        for (from, to, message) in lab.lost() {
            if step >= 100 && !has_lost && to == RECEIVER && matches!(message, Message::Data { .. }) {
                has_lost = true;
                continue;
            }
            lab.send(from, to, message.clone());
            copies.push_back((lab.now() + delay, from, to, message));
        }
        while copies.front().is_some_and(|(at, ..)| *at <= lab.now()) {
            let (_, from, to, message) = copies.pop_front().expect("it has a first one");
            lab.send(from, to, message);
        }
    }

    assert!(has_lost);
    let progress = |id| Causal::progress(lab.node(id).expect("it runs"));
    progress(SENDER) - progress(RECEIVER)
}

#[test]
fn a_loss_is_repaired_although_every_message_arrives_twice() {
    for delay in [0, 50, 200, 220, 240, 600].map(Duration::from_millis) {
        assert_eq!(lag_with_duplicates(delay), 0, "with copies that are {delay:?} late");
    }
}

/// Starts a group in which the receiver misses 200 messages, and will lose a part of the second response too.
fn after_an_outage(latency: Duration) -> Lab<Broadcast> {
    let mut lab = started_lab(IDS.map(config));
    lab.delay(move |_, _, _| latency);
    lab.run(SECOND);
    lab.submit(SENDER, Command::Broadcast("earlier".into()));
    lab.run(latency);

    lab.lose(|_, to, _| to == RECEIVER);
    for _ in 0..200 {
        lab.submit(SENDER, Command::Broadcast(vec![0; 10_000].into()));
    }
    lab.run(SECOND / 50);

    lose_once(&mut lab, 12);
    lab
}

/// Loses the next batch to the receiver that has the message with this counter.
fn lose_once(lab: &mut Lab<Broadcast>, counter: u64) {
    let mut has_lost = false;
    lab.lose(move |_, to, message| {
        let Message::Data { entries } = message else { return false };
        let has_message = entries.iter().any(|entry| entry.dot.counter.get() == counter);
        let loses = to == RECEIVER && has_message && !has_lost;
        has_lost |= loses;
        loses
    });
}

/// How many round trips the receiver takes to deliver `count` messages, but at most 100.
fn round_trips_until(lab: &mut Lab<Broadcast>, count: u64, latency: Duration) -> u32 {
    let mut round_trips = 0;
    while Causal::progress(lab.node(RECEIVER).expect("it runs")) < count && round_trips < 100 {
        lab.run(2 * latency);
        round_trips += 1;
    }
    round_trips
}

/// On such links, probes cause duplicates of the first response.
#[test]
pub(crate) fn the_duplicates_of_probes_do_not_delay_a_repair() {
    for latency in [30, 40].map(Duration::from_millis) {
        let round_trips = round_trips_until(&mut after_an_outage(latency), 201, latency);
        assert!(round_trips <= 12, "{round_trips} round trips with a latency of {latency:?}");
    }
}

#[test]
pub(crate) fn a_stale_copy_after_a_long_repair_does_not_delay_the_next_one() {
    let latency = Duration::from_millis(150);
    let [without, with] = [false, true].map(|has_copy| {
        let mut lab = after_an_outage(latency);
        let mut lost = lab.lost().into_iter().map(|(.., message)| message);
        let copy = lost.find(|message| matches!(message, Message::Data { .. })).expect("the first batch");
        lab.run(10 * SECOND);

        if has_copy {
            lab.send(SENDER, RECEIVER, copy);
        }
        lab.run(SECOND);

        lose_once(&mut lab, 202);
        lab.submit(SENDER, Command::Broadcast("lost".into()));
        round_trips_until(&mut lab, 202, latency)
    });
    assert!(with == without && with < 10, "{with} round trips instead of {without}");
}
