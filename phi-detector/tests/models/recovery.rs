//! With every model, a sender that is regular again is trusted again.

use quorate_phi_detector::{
    Detector, Stamp, Threshold, Time,
    memory::{Beyond, Decay},
    model::{AnyModel, Chen, Exponential, Normal, Tail, Timeout},
};
use quorate_sim::depth;

use super::kinds::{ms, window};

/// Like all times here, in milliseconds.
const INTERVAL: u64 = 100;
/// The last heartbeat before the fault.
const BEFORE: u64 = 120;
/// The first heartbeat after every fault.
const AFTER: u64 = BEFORE + 50;
/// The heartbeat from which the sender must be trusted without interruption.
const TRUSTED: u64 = AFTER + 30;

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// The sender is stopped for this long, and continues with the next number.
    Pause(u64),
    /// Each interval is this much longer.
    Slowdown(u64),
    /// The network holds heartbeats back, and then delivers them together.
    Stall,
    Loss,
}

impl Fault {
    const ALL: [Self; 6] = [
        Self::Pause(1_400),
        Self::Pause(5_000),
        Self::Pause(3_600_000),
        Self::Slowdown(330),
        Self::Stall,
        Self::Loss,
    ];

    /// When a heartbeat reaches the receiver's socket, unless it is lost.
    fn arrival(self, sequence: u64) -> Option<u64> {
        let on_time = sequence * INTERVAL;
        if sequence <= BEFORE {
            return Some(on_time);
        }
        match self {
            Self::Pause(pause) => Some(on_time + pause),
            Self::Slowdown(extra) => Some(on_time + extra * (sequence.min(AFTER) - BEFORE)),
            Self::Stall => Some(on_time.max(AFTER * INTERVAL)),
            Self::Loss if sequence < AFTER => None,
            Self::Loss => Some(on_time),
        }
    }
}

/// The receiver reads its socket after each of two waits, in turn.
fn next_read(arrival: u64, [first, second]: [u64; 2]) -> u64 {
    let cycle_end = arrival.next_multiple_of(first + second);
    if arrival <= cycle_end - second { cycle_end - second } else { cycle_end }
}

/// Every kind of model, with settings that tolerate the receiver's waits.
fn detectors() -> [(AnyModel, Threshold); 9] {
    let interval = ms(INTERVAL);
    let window = window(100, ms(10_000));
    let decay = Decay::new(100, ms(10_000)).unwrap();
    let chen = Chen::new(100, interval, ms(1_000)).unwrap();
    let one = Threshold::new(1.0).unwrap();
    let eight = Threshold::default();
    [
        (Timeout::new(ms(1_000)).unwrap().into(), one),
        (Normal::for_interval(interval).unwrap().into(), eight),
        (Normal::new(window.with_beyond(Beyond::Clamp), ms(50), interval).unwrap().into(), eight),
        (Normal::new(decay, ms(50), interval).unwrap().into(), eight),
        (Exponential::new(window, interval).unwrap().into(), eight),
        (Tail::new(window, ms(50), interval).unwrap().into(), eight),
        (chen.into(), one),
        (chen.two_windows().into(), one),
        (chen.unnumbered().into(), one),
    ]
}

fn assert_recovers(model: AnyModel, threshold: &Threshold, fault: Fault, waits: [u64; 2]) {
    let mut peer = Detector::new(model, Time::ZERO);
    for sequence in 1..TRUSTED + 120 {
        let Some(arrival) = fault.arrival(sequence) else { continue };
        let now = Time::ZERO + ms(next_read(arrival, waits));
        if sequence >= TRUSTED {
            assert!(
                peer.is_available(now, threshold),
                "{model:?}, {fault:?}, {waits:?}: heartbeat {sequence}"
            );
        }
        peer.stamped(now, Stamp { generation: 1, sequence });
    }
}

#[test]
pub(crate) fn a_sender_that_is_regular_again_is_trusted_again() {
    let mut timers = vec![[1, 1], [70, 70], [140, 140], [200, 200], [250, 250], [200, 400]];
    if depth::is_full() {
        timers.extend((2..=400).map(|wait| [wait, wait]));
    }

    for (model, threshold) in detectors() {
        for fault in Fault::ALL {
            for &waits in &timers {
                assert_recovers(model, &threshold, fault, waits);
            }
        }
    }
}
