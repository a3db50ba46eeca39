//! Measures the share of a core that it takes to watch many peers that send one heartbeat per second.

use core::{hint::black_box, time::Duration};

use quorate_machine::{NodeId, Rng, Seed, Stepper, Time};
use quorate_phi_detector::{
    Detector, Model, Stamp, Threshold,
    monitor::{Command, Config, Duty, Message, Monitor},
};

use super::{
    check::{TimedDetector, check},
    peers::{PekkoPort, PhiAccrual, PingDetector},
    single::{DEVIATION_MIN, FIRST_INTERVAL, decaying, normal},
};
use crate::cpu::cpu_time;

const PEERS: u32 = 100_000;
const SECOND: u64 = 1_000_000_000;
/// The seconds that fill the windows, and those that are measured afterwards.
const WARM_UP: u64 = 100;
const MEASURED: u64 = 11;

/// The ways to watch many peers with one kind of detector. The functions return the share of a core.
#[derive(Clone, Copy, Debug)]
pub struct Watcher {
    /// The name in the table.
    pub name: &'static str,
    /// Runs the detectors in a [`Monitor`]. The other crates have nothing like it.
    pub monitor: Option<fn() -> f64>,
    /// Polls the detectors. It takes the name for its check, and the polls per second.
    pub poll: fn(&str, u64) -> f64,
}

/// All rows of the table.
pub const WATCHERS: [Watcher; 5] = [
    Watcher {
        name: "Normal",
        monitor: Some(|| monitor(normal(100))),
        poll: |name, rate| poll(name, rate, || Detector::new(normal(100), Time::ZERO)),
    },
    Watcher {
        name: "Normal, decaying",
        monitor: Some(|| monitor(decaying(100))),
        poll: |name, rate| poll(name, rate, || Detector::new(decaying(100), Time::ZERO)),
    },
    Watcher {
        name: "phi-accrual-failure-detector",
        monitor: None,
        poll: |name, rate| {
            poll(name, rate, || PekkoPort::new(100, DEVIATION_MIN, Duration::ZERO, FIRST_INTERVAL))
        },
    },
    Watcher {
        name: "phi-detector",
        monitor: None,
        poll: |name, rate| poll(name, rate, || PingDetector::new(FIRST_INTERVAL)),
    },
    Watcher {
        name: "phi-accrual, 10",
        monitor: None,
        poll: |name, rate| poll(name, rate, || PhiAccrual::new(10)),
    },
];

/// Calls `receive` with the second, time and sender of each heartbeat, in order. Each peer has its time
/// within the second, and varies by up to 5 %. Returns the median share of a core.
fn cpu_share(mut receive: impl FnMut(u64, u64, u32)) -> f64 {
    let mut rng = Rng::new(3);
    let mut times = Vec::new();
    for second in 0..WARM_UP + MEASURED {
        let arrival = |peer: u32| {
            let offset = (u64::from(peer.wrapping_mul(0x9e37_79b1)) * SECOND) >> 32;
            (second * SECOND + offset + rng.below(SECOND / 20), peer)
        };
        let mut arrivals: Vec<_> = (0..PEERS).map(arrival).collect();
        arrivals.sort_unstable();

        let begun = cpu_time();
        for (at, peer) in arrivals {
            receive(second, at, peer);
        }
        if second >= WARM_UP {
            times.push(cpu_time().saturating_sub(begun));
        }
    }

    times.sort_unstable();
    times.get(times.len() / 2).map_or(f64::NAN, Duration::as_secs_f64)
}

/// Measures a [`Monitor`] that only receives heartbeats.
fn monitor<M: Model>(model: M) -> f64 {
    let config = Config { beat: None, ..Config::new(NodeId(u64::MAX), model, vec![Threshold::default()]) };
    let monitor = Monitor::new(config, Seed::from_parts(0, 1), Time::ZERO).expect("a valid configuration");
    let mut node = Stepper::new(monitor);
    for peer in 0..PEERS {
        let command = Command::Watch { peer: NodeId(peer.into()), duty: Duty::Listen };
        node.submit(Time::ZERO, command);
        while node.poll(Time::ZERO).is_some() {}
    }

    let mut last = Time::ZERO;
    let mut last_peer = 0;
    let share = cpu_share(|second, at, peer| {
        let at = Time::from_nanos(at);
        let message = Message::Heartbeat(Stamp { generation: 1, sequence: second + 1 });
        node.receive(at, NodeId(peer.into()), message);
        while let Some(effect) = node.poll(at) {
            black_box(effect);
        }
        last = at;
        last_peer = peer;
    });

    check_deadline(node.machine().due(NodeId(last_peer.into())), last);
    share
}

/// Panics unless a monitor will suspect a peer within two intervals after its last heartbeat.
fn check_deadline(due: Option<Time>, last: Time) {
    let is_soon = due.is_some_and(|due| last < due && due < last + 2 * FIRST_INTERVAL);
    assert!(is_soon, "the monitor would suspect a peer at {due:?}, after a heartbeat at {last:?}");
}

/// Keeps a detector per peer in an array, and asks each `rate` times per second whether φ has reached 8.
fn poll<T: TimedDetector>(name: &str, rate: u64, new: impl Fn() -> T) -> f64 {
    let mut detectors: Vec<T> = (0..PEERS).map(|_| new()).collect();
    let mut next_poll = WARM_UP * SECOND;
    let mut last = 0;
    let mut last_peer = 0;
    let share = cpu_share(|_, at, peer| {
        if next_poll <= at {
            next_poll += SECOND / rate;
            for detector in &mut detectors {
                black_box(detector.is_available(at));
            }
        }

        detectors[peer as usize].heartbeat(at);
        last = at;
        last_peer = peer;
    });

    check(name, &mut detectors[last_peer as usize], last);
    share
}

#[cfg(test)]
mod tests {
    use super::{FIRST_INTERVAL, Time, check_deadline};

    #[test]
    #[should_panic(expected = "the monitor would suspect a peer")]
    fn a_monitor_that_ignores_heartbeats_is_rejected() {
        check_deadline(Some(Time::ZERO + FIRST_INTERVAL), Time::ZERO + 100 * FIRST_INTERVAL);
    }
}
