//! Measures the share of a core that it takes to watch many peers that send one heartbeat per second.

use core::{hint::black_box, time::Duration};

use quorate_machine::{Input, Machine as _, NodeId, Outbox, Rng, Tag, Time};
use quorate_phi_detector::{
    Detector, Model, Stamp, Threshold,
    monitor::{Command, Config, Duty, Message, Monitor},
};

use super::{
    check::{Detects, check},
    peers::{Accrual, Approximate, Pekko},
    single::{DEVIATION_MIN, FIRST, decaying, normal},
};
use crate::cpu::cpu_time;

const PEERS: u32 = 100_000;
const SECOND: u64 = 1_000_000_000;
/// The seconds that fill the windows, and those that are measured afterwards.
const WARM_UP: u64 = 100;
const MEASURED: u64 = 11;

/// Calls `receive` with the second, time and sender of each heartbeat, in order. Each peer has its time
/// within the second, and varies by up to 5 %. Returns the median share of a core.
fn cpu_share(mut receive: impl FnMut(u64, u64, u32)) -> f64 {
    let (mut rng, mut times) = (Rng::new(3), vec![]);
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
        times.extend((second >= WARM_UP).then(|| cpu_time().saturating_sub(begun)));
    }
    times.sort_unstable();
    times.get(times.len() / 2).map_or(f64::NAN, Duration::as_secs_f64)
}

/// Runs a monitor that only listens, with a window or a moving average.
pub fn monitored(is_decaying: bool) -> f64 {
    if is_decaying { monitor(decaying(100)) } else { monitor(normal(100)) }
}

fn monitor<M: Model>(model: M) -> f64 {
    let config = Config { beat: None, ..Config::new(NodeId(u64::MAX), model, vec![Threshold::default()]) };
    let mut monitor = Monitor::new(config, 1, Time::ZERO).expect("a valid configuration");
    let mut out = Outbox::new();
    for peer in 0..PEERS {
        let command = Command::Watch { peer: NodeId(peer.into()), duty: Duty::Hear };
        monitor.step(Time::ZERO, Input::Submit { tag: Tag(0), command }, &mut out);
    }

    let mut last = Time::ZERO;
    let mut last_peer = 0;
    let share = cpu_share(|second, at, peer| {
        let at = Time::from_nanos(at);
        while let Some(due) = monitor.deadline().filter(|due| *due <= at) {
            monitor.step(due, Input::Wake, &mut out);
        }
        let message = Message::Heartbeat(Stamp { generation: 1, sequence: second + 1 });
        monitor.step(at, Input::Receive { from: NodeId(peer.into()), message }, &mut out);
        out.drain().for_each(|effect| _ = black_box(effect));
        last = at;
        last_peer = peer;
    });

    let due = monitor.due(NodeId(last_peer.into()));
    let is_soon = due.is_some_and(|due| last < due && due < last + 2 * FIRST);
    assert!(is_soon, "the monitor would suspect a peer at {due:?}, after a heartbeat at {last:?}");
    share
}

/// The names for [`polled`].
pub const POLLED: [&str; 5] =
    ["Normal", "Normal, decaying", "phi-accrual-failure-detector", "phi-detector", "phi-accrual, 10"];

/// Keeps a detector per peer in an array, and asks each `rate` times per second whether φ has reached 8.
pub fn polled(name: &str, rate: u64) -> f64 {
    match name {
        "Normal" => poll(name, rate, || Detector::new(normal(100))),
        "Normal, decaying" => poll(name, rate, || Detector::new(decaying(100))),
        "phi-accrual-failure-detector" => {
            poll(name, rate, || Pekko::new(100, DEVIATION_MIN, Duration::ZERO, FIRST))
        }
        "phi-detector" => poll(name, rate, || Approximate::new(FIRST)),
        _ => poll(name, rate, || Accrual::new(10)),
    }
}

fn poll<T: Detects>(name: &str, rate: u64, new: impl Fn() -> T) -> f64 {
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
