//! A monitor whose event loop stalls, while its peers send their heartbeats on time.

use std::{collections::VecDeque, time::Duration};

use quorate_machine::{Effect, NodeId, Rng, Seed, Stepper, Time};
use quorate_phi_detector::{
    Stamp,
    memory::Window,
    model::{AnyModel, Chen, Normal, Timeout},
    monitor::{Command, Config, Counts, Duty, Event, Message, Monitor},
};
use quorate_sim::depth;

use super::cluster::{self, BEAT, threshold};

/// The peer that crashes.
const VICTIM: NodeId = NodeId(1);
/// The time that it takes to read one heartbeat.
const READ_TIME: Duration = Duration::from_micros(1);
const MILLISECOND: Duration = Duration::from_millis(1);
/// The number of heartbeats that replace the memory of the models of simulated clusters.
const LEARNING_BEATS: u32 = 80;

/// An event loop with its socket and peers.
struct EventLoop {
    node: Stepper<Monitor<AnyModel>>,
    now: Time,
    /// The next heartbeat of each peer, in the order of arrival.
    arrivals: VecDeque<Arrival>,
    /// Whether it polls after a stall before it reads the first heartbeat.
    polls_first: bool,
    /// The peers that have reached the first level.
    suspected: Vec<NodeId>,
}

#[derive(Clone, Copy)]
struct Arrival {
    at: Time,
    from: NodeId,
    sequence: u64,
}

impl EventLoop {
    /// Runs until the model has learned the interval. The heartbeats of the peers are spread over it.
    fn warmed_up(config: Config<AnyModel>, peers: u32, duty: Duty) -> Self {
        let mut node = Stepper::new(Monitor::new(config, Seed::from_parts(0, 1), Time::ZERO).unwrap());
        let mut arrivals = VecDeque::new();
        for peer in 1..=peers {
            let from = NodeId(peer.into());
            node.submit(Time::ZERO, Command::Watch { peer: from, duty });
            arrivals.push_back(Arrival { at: Time::ZERO + BEAT * peer / peers, from, sequence: 1 });
        }

        let mut event_loop = Self { node, now: Time::ZERO, arrivals, polls_first: false, suspected: vec![] };
        event_loop.run(BEAT * LEARNING_BEATS);
        event_loop
    }

    /// Reads one heartbeat at a time, and polls after each.
    fn run(&mut self, span: Duration) {
        let end = self.now + span;
        if self.polls_first {
            self.poll();
        }

        loop {
            while let Some(Arrival { from, sequence, .. }) = self.take_arrival() {
                self.node.receive(self.now, from, Message::Heartbeat(Stamp { generation: 1, sequence }));
                self.poll();
                self.now += READ_TIME;
            }
            self.poll();
            if self.now >= end {
                return;
            }

            let next_arrival = self.arrivals.front().map_or(end, |arrival| arrival.at);
            self.now = end.min(next_arrival).min(self.now + self.node.timeout(self.now));
        }
    }

    /// The first heartbeat that has arrived and is not read yet.
    fn take_arrival(&mut self) -> Option<Arrival> {
        let first = *self.arrivals.front()?;
        if first.at > self.now {
            return None;
        }

        self.arrivals.pop_front();
        self.arrivals.push_back(Arrival { at: first.at + BEAT, sequence: first.sequence + 1, ..first });
        Some(first)
    }

    fn poll(&mut self) {
        while let Some(effect) = self.node.poll(self.now) {
            if let Effect::Emit(Event::Reached { peer, level: 0, .. }) = effect {
                self.suspected.push(peer);
            }
        }
    }

    /// Heartbeats wait in the socket meanwhile.
    fn stall(&mut self, span: Duration) {
        self.now += span;
    }

    /// Heartbeats are lost meanwhile.
    fn suspend(&mut self, span: Duration) {
        self.now += span;
        while self.take_arrival().is_some() {}
    }

    /// Crashes a peer, and returns the time until it is suspected, rounded up to a millisecond.
    fn detection_time(&mut self) -> Duration {
        self.detection_time_with(|event_loop| event_loop.run(MILLISECOND))
    }

    /// Crashes a peer, and repeats `turn` until it is suspected. Returns how long that took.
    fn detection_time_with(&mut self, mut turn: impl FnMut(&mut Self)) -> Duration {
        assert_eq!(self.suspected, [], "punctual peers are suspected");
        self.arrivals.retain(|arrival| arrival.from != VICTIM);

        let crashed = self.now;
        while self.suspected.is_empty() {
            assert!(self.now.since(crashed) < BEAT * 100, "the crash is not detected");
            turn(self);
        }
        assert_eq!(self.suspected, [VICTIM]);
        self.now.since(crashed)
    }

    /// Asserts that a crash is detected as soon as by `twin`, which has not stalled.
    fn assert_usual_detection_time(mut self, mut twin: Self) {
        twin.run(self.now.since(twin.now));
        let usual = twin.detection_time();
        let actual = self.detection_time();
        assert!(actual <= usual + 2 * MILLISECOND, "a crash is detected in {actual:?}, not {usual:?}");
    }
}

/// The settings of `Config::for_interval`.
fn usual_config() -> Config<AnyModel> {
    let model = Normal::for_interval(BEAT).unwrap().into();
    Config { beat: Some(BEAT), stall: Some(BEAT * 2), ..Config::new(NodeId(0), model, vec![threshold(8.0)]) }
}

/// The models and options of simulated clusters, with two levels.
fn random_config(rng: &mut Rng, stall: Duration) -> Config<AnyModel> {
    let drawn = cluster::config(NodeId(0), rng.below(1 << 32));
    Config { levels: vec![threshold(1.0), threshold(2.0)], stall: Some(stall), ..drawn }
}

/// Returns two equal event loops, of which only the first will stall.
fn random_twins(rng: &mut Rng, stall: Duration) -> (EventLoop, EventLoop) {
    let config = random_config(rng, stall);
    let peers = u32::try_from(1 + rng.below(6)).unwrap();
    let duty = if rng.below(2) == 0 { Duty::Both } else { Duty::Listen };

    let mut stalling = EventLoop::warmed_up(config.clone(), peers, duty);
    stalling.polls_first = rng.below(2) == 0;
    (stalling, EventLoop::warmed_up(config, peers, duty))
}

/// How long the loop runs between two stalls. Often it only reads the backlog.
fn random_run(rng: &mut Rng) -> Duration {
    if rng.below(2) == 0 { Duration::ZERO } else { rng.span(Duration::ZERO..BEAT * 5) }
}

/// Stalls that are longer than `Config::stall` leave no trace once the grace period has ended.
#[test]
pub(crate) fn after_long_stalls_a_crash_is_detected_in_the_usual_time() {
    for seed in 0..depth::scaled(2_000) {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        let stall = rng.span(BEAT * 2..BEAT * 3);
        let (mut stalling, twin) = random_twins(&mut rng, stall);

        let longest = rng.span(stall + BEAT..stall * 6);
        for _ in 0..=rng.below(40) {
            stalling.run(random_run(&mut rng));
            stalling.stall(rng.span(stall + MILLISECOND..longest));
        }

        stalling.run(stall * 2);
        stalling.assert_usual_detection_time(twin);
    }
}

/// Short stalls are learned as jitter, so they count until they have left the model's memory.
#[test]
pub(crate) fn no_stall_causes_the_suspicion_of_a_punctual_peer() {
    for seed in 0..depth::scaled(2_000) {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        let stall = rng.span(BEAT / 2..BEAT * 3);
        let (mut stalling, twin) = random_twins(&mut rng, stall);

        let longest = rng.span(BEAT..BEAT * 12);
        for _ in 0..=rng.below(40) {
            stalling.run(random_run(&mut rng));
            stalling.stall(rng.span(Duration::ZERO..longest));
        }

        stalling.run(BEAT * LEARNING_BEATS);
        stalling.assert_usual_detection_time(twin);
    }
}

/// No turn of the loop is longer than `stall`, so the monitor learns some intervals and skips others. The loop
/// is still late when the peer crashes.
#[test]
pub(crate) fn each_model_detects_a_crash_in_time_on_a_late_loop() {
    let chen = Chen::new(1_000, BEAT, BEAT * 3).unwrap();
    let long_windows = [chen, chen.two_windows()].map(AnyModel::from);
    let models: Vec<_> = (0..6).map(cluster::model).chain(long_windows).collect();

    for seed in 0..depth::scaled(1_000) {
        for &model in &models {
            println!("seed {seed}, {model:?}");
            let mut rng = Rng::new(seed);
            let stall = rng.span(BEAT * 2..BEAT * 3);
            let longest = rng.span(stall / 2..stall);
            // Half of the loops have a fixed tick.
            let shortest = if seed % 2 == 0 { longest.saturating_sub(READ_TIME) } else { MILLISECOND };

            let config = Config { model, ..random_config(&mut rng, stall) };
            let duty = if rng.below(2) == 0 { Duty::Both } else { Duty::Listen };
            let mut late = EventLoop::warmed_up(config.clone(), 2, duty);
            let mut turn = |late: &mut EventLoop| {
                late.stall(rng.span(shortest..longest));
                late.run(Duration::ZERO);
            };
            for _ in 0..200 {
                turn(&mut late);
            }

            let actual = late.detection_time_with(turn);
            let usual = EventLoop::warmed_up(config, 2, duty).detection_time();
            // Reading the last heartbeat, the check and the report each take a turn. One more is jitter.
            assert!(actual <= usual + longest * 4, "a crash is detected in {actual:?}, not {usual:?}");
        }
    }
}

/// The grace periods of many stalls do not add up, whether the monitor detects them or the caller reports
/// them.
#[test]
pub(crate) fn a_busy_loop_does_not_delay_later_detections() {
    let turn = BEAT * 7 / 2;
    for (stall, is_reported) in [(BEAT * 2, false), (BEAT * 4, true)] {
        let config = Config { stall: Some(stall), ..usual_config() };
        let mut busy = EventLoop::warmed_up(config.clone(), 1, Duty::Both);
        for _ in 0..100 {
            busy.stall(turn);
            if is_reported {
                busy.node.submit(busy.now, Command::Paused { span: turn });
            }
            busy.run(Duration::ZERO);
        }

        busy.run(stall);
        busy.assert_usual_detection_time(EventLoop::warmed_up(config, 1, Duty::Both));
    }
}

/// A pause that ends soon after a level was due is as harmless as one that ends long after it.
#[test]
pub(crate) fn a_listener_does_not_blame_its_peers_for_its_pause() {
    let mut listener = EventLoop::warmed_up(usual_config(), 5, Duty::Listen);
    for tenths in (1..100).rev() {
        listener.stall(BEAT * tenths / 10);
        listener.run(BEAT * 4);
        assert_eq!(listener.suspected, [], "after {tenths} tenths of an interval");
    }
}

/// With a small margin, a level is due before a pause is long enough to be reported.
#[test]
pub(crate) fn a_pause_within_stall_causes_no_suspicion() {
    let normal = Normal::new(Window::new(10, BEAT * 20).unwrap(), BEAT / 20, BEAT).unwrap();
    let chen = Chen::new(8, BEAT, BEAT / 32).unwrap();
    for model in [normal.into(), chen.into()] {
        for duty in [Duty::Both, Duty::Listen] {
            let mut paused = EventLoop::warmed_up(Config { model, ..usual_config() }, 5, duty);
            for tenths in 1..=20 {
                paused.stall(BEAT * tenths / 10);
                paused.run(BEAT * 12);
                assert_eq!(paused.suspected, [], "{model:?}, {duty:?}, after {tenths} tenths of an interval");
            }
        }
    }
}

/// After a pause in which heartbeats were lost, each peer has a whole interval, even if `stall` is shorter.
#[test]
pub(crate) fn a_suspended_monitor_waits_for_the_next_heartbeats() {
    let model = Normal::new(Window::new(10, BEAT * 20).unwrap(), BEAT / 20, BEAT).unwrap().into();
    let config = Config { model, stall: Some(BEAT / 2), ..usual_config() };
    for duty in [Duty::Both, Duty::Listen] {
        let mut suspended = EventLoop::warmed_up(config.clone(), 5, duty);
        for tenths in 10..60 {
            suspended.suspend(BEAT * tenths / 10);
            suspended.run(BEAT * 3);
            assert_eq!(suspended.suspected, [], "{duty:?}, after {tenths} tenths of an interval");
        }
    }
}

/// Each turn misses the checks of the live peers by more than `stall`.
#[test]
fn a_slow_listener_still_detects_a_crash() {
    let mut listener = EventLoop::warmed_up(usual_config(), 3, Duty::Listen);
    listener.arrivals.retain(|arrival| arrival.from != VICTIM);
    for _ in 0..10 {
        listener.stall(BEAT * 39 / 10);
        listener.run(Duration::ZERO);
    }
    assert_eq!(listener.suspected, [VICTIM]);
}

/// A crashed peer is suspected even if pauses come more often than its timeout.
#[test]
fn frequent_pauses_do_not_hide_a_crash() {
    let model = Timeout::new(BEAT * 40).unwrap().into();
    let config = Config { model, levels: vec![threshold(1.0)], ..usual_config() };
    let mut paused = EventLoop::warmed_up(config, 2, Duty::Both);
    paused.arrivals.retain(|arrival| arrival.from != VICTIM);
    for _ in 0..9 {
        paused.stall(BEAT * 4);
        paused.run(BEAT * 5);
    }
    assert_eq!(paused.suspected, [VICTIM]);
}

/// Polls a monitor of 16 peers on a fixed tick, until each has sent 40 heartbeats at this interval.
fn counts_on_tick(config: Config<AnyModel>, tick: Duration, interval: Duration) -> Counts {
    let peers = || (1..=16).map(NodeId);
    let mut node = Stepper::new(Monitor::new(config, Seed::from_parts(0, 1), Time::ZERO).unwrap());
    for peer in peers() {
        node.submit(Time::ZERO, Command::Watch { peer, duty: Duty::Both });
    }

    let mut now = Time::ZERO;
    for sequence in 0..40 {
        while now < Time::ZERO + interval * sequence {
            while node.poll(now).is_some() {}
            now += tick;
        }
        let heartbeat = Message::Heartbeat(Stamp { generation: 1, sequence: sequence.into() });
        for peer in peers() {
            node.receive(now, peer, heartbeat);
        }
    }
    node.machine().counts()
}

/// Every wake is late by most of a tick, but the heartbeats form no backlog.
#[test]
pub(crate) fn a_fixed_tick_does_not_stop_learning() {
    for (stall, tick) in [(BEAT, BEAT * 6 / 10), (BEAT / 10, BEAT * 8 / 100)] {
        let config = Config { stall: Some(stall), batch: 1, ..usual_config() };
        let counts = counts_on_tick(config, tick, BEAT);
        assert_eq!(counts.unlearned, 0, "stall {stall:?}");
    }
}

/// A listener checks a slower peer in each interval, and on a tick that check is late each time.
#[test]
pub(crate) fn a_fixed_tick_does_not_hide_a_slower_peer() {
    let model = Normal::new(Window::new(10, BEAT * 20).unwrap(), BEAT / 20, BEAT).unwrap().into();
    let config = Config { model, beat: None, stall: Some(BEAT), ..usual_config() };
    let counts = counts_on_tick(config, BEAT * 8 / 10, BEAT * 8);
    assert_eq!(counts.reached, 16, "each peer is suspected only in its first interval");
}
