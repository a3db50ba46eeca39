//! Chen's expected arrivals, compared with their definition.

use std::collections::VecDeque;

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Detector, Model as _, Sample, Stamp, Threshold,
    model::{Chen, ChenStats},
};
use quorate_sim::depth;

use super::kinds::{Trace, ms};

/// The arrival times and their sequence numbers.
struct Arrivals {
    interval: i128,
    samples: usize,
    seen: VecDeque<(i128, i128)>,
}

impl Arrivals {
    fn new(interval: u64, samples: usize) -> Self {
        Self { interval: i128::from(interval), samples, seen: VecDeque::from([(0, 0)]) }
    }

    fn last(&self) -> (i128, i128) {
        *self.seen.back().expect("one is always there")
    }

    fn arrive(&mut self, sample: Sample) {
        let (at, number) = self.last();
        self.seen.push_back((at + i128::from(sample.interval), number + i128::from(sample.missed) + 1));
        if self.seen.len() > self.samples {
            self.seen.pop_front();
        }
    }

    /// `n` times the time from the last arrival to the next expected one: n·EA = Σ(A − Δ·s) + n·Δ·k.
    fn due_times_n(&self) -> i128 {
        let n = i128::try_from(self.seen.len()).expect("a few");
        let (last, number) = self.last();
        let sum: i128 = self.seen.iter().map(|(at, number)| at - self.interval * number).sum();
        sum + n * self.interval * (number + 1) - n * last
    }
}

/// The same value, computed from the model's statistics.
fn due_times_n(model: &Chen, stats: &ChenStats, interval: u64) -> i128 {
    let n = i128::from(stats.arrivals());
    n * i128::from(interval) - i128::from(stats.errors()) * i128::from(model.unit())
}

/// A day in milliseconds. No heartbeat is that late, so a sender that drifts never restarts the window.
const WIDE_MARGIN: u64 = 86_400_000;

/// Limits a heartbeat's deviation to `shift` milliseconds, so that it never restarts the window.
fn within_shift(sample: Sample, shift: u64) -> Sample {
    let due = Trace::INTERVAL * (u64::from(sample.missed) + 1);
    let shift = shift * 1_000_000;
    Sample { interval: sample.interval.clamp(due.saturating_sub(shift), due + shift), ..sample }
}

#[test]
pub(crate) fn expectations_are_those_of_all_arrivals() {
    for (samples, shift) in [(1, 1_600), (2, 1_600), (7, 2_000), (1_000, 1_600), (50, 3_600_000)] {
        let model = Chen::new(samples, ms(100), ms(WIDE_MARGIN)).and_then(|m| m.with_shift(ms(shift)));
        let model = model.unwrap();
        let mut chance = Rng::new(u64::from(samples));
        for trace in Trace::ALL {
            let mut ring = vec![0; model.slots()];
            let mut stats = model.start(&mut ring);
            let mut arrivals = Arrivals::new(Trace::INTERVAL, usize::from(samples));
            for nth in 0..3_000 {
                let sample = within_shift(trace.sample(&mut chance, nth, 3_000), shift);
                model.observe(&mut stats, &mut ring, sample);
                arrivals.arrive(sample);
                let is = due_times_n(&model, &stats, Trace::INTERVAL);
                let naive = arrivals.due_times_n();
                let n = i128::from(stats.arrivals());
                // If the unit is more than a nanosecond, each arrival may be off by less than a unit.
                let may = if model.unit() == 1 { 0 } else { n * i128::from(model.unit()) };
                assert_eq!(arrivals.seen.len() as i128, n, "{samples}, {trace:?}, {nth}");
                assert!((is - naive).abs() <= may, "{samples}, {trace:?}, {nth}: {is} and {naive}, of {n}");
            }
        }
    }
}

#[test]
fn a_million_arrivals_do_not_drift() {
    let count: usize = depth::scaled(1_000_000);
    for shift in [2_000, 86_400_000] {
        let model = Chen::new(100, ms(100), ms(WIDE_MARGIN)).and_then(|m| m.with_shift(ms(shift)));
        let model = model.unwrap();
        let mut chance = Rng::new(1);
        let mut ring = vec![0; model.slots()];
        let mut stats = model.start(&mut ring);
        let mut arrivals = Arrivals::new(Trace::INTERVAL, 100);
        for nth in 0..count {
            let sample = within_shift(Trace::Losses.sample(&mut chance, nth, count), shift);
            model.observe(&mut stats, &mut ring, sample);
            arrivals.arrive(sample);
        }
        let is = due_times_n(&model, &stats, Trace::INTERVAL);
        let naive = arrivals.due_times_n();
        let may = if model.unit() == 1 { 0 } else { 100 * i128::from(model.unit()) };
        assert!((is - naive).abs() <= may, "{is} and {naive}");
    }
}

/// Losses that show in the sequence numbers do not change the expected arrival.
#[test]
pub(crate) fn lost_heartbeats_are_no_lateness() {
    let model = Chen::new(100, ms(100), ms(10)).unwrap();
    let mut ring = vec![0; model.slots()];
    let mut stats = model.start(&mut ring);
    for missed in [0, 3, 1, 0, 1_000_000, 7, u32::MAX] {
        let interval = Trace::INTERVAL * (u64::from(missed) + 1);
        model.observe(&mut stats, &mut ring, Sample { interval, missed });
        let timeout = model.timeout(&stats, &Threshold::new(3.0).unwrap());
        assert_eq!(timeout, 130_000_000, "after {missed} lost ones the timeout is {timeout}");
    }

    // Without numbers, the model derives the same from the arrival times.
    let model = model.unnumbered();
    let mut stats = model.start(&mut ring);
    for (missed, late) in [(0, 0), (3, 20_000_000), (1, 0), (50, 0)] {
        let interval = Trace::INTERVAL * (missed + 1) + late;
        model.observe(&mut stats, &mut ring, Sample { interval, missed: 0 });
    }

    // Five arrivals, two of them before the schedule moved by 20 ms.
    let due = model.expected(&stats);
    assert!(
        (due - (100_000_000.0 - 2.0 * 20_000_000.0 / 5.0)).abs() <= 1e-6,
        "the next one is due after {due}"
    );
}

/// If heartbeats become slower, the last arrival predicts the later time. If they become faster, all arrivals
/// together do.
#[test]
pub(crate) fn the_later_of_two_windows_counts() {
    let one = Chen::new(20, ms(100), ms(10)).unwrap();
    let both = one.two_windows();
    let alone = Chen::new(1, ms(100), ms(10)).unwrap();
    let mut chance = Rng::new(2);
    let mut ring = vec![0; one.slots()];
    let mut stats = one.start(&mut ring);
    for nth in 0..1_000 {
        one.observe(&mut stats, &mut ring, Trace::Jitter.sample(&mut chance, nth, 1_000));
        let window = one.expected(&stats);
        let single = alone.expected(&ChenStats::default());
        assert_eq!(both.expected(&stats), window.max(single));
    }
}

/// A detector with this margin in seconds that has received 1,000 heartbeats, one per second and each on
/// time.
fn after_steady_heartbeats(margin: u64) -> Detector<Chen> {
    let mut peer = Detector::new(Chen::new(100, ms(1_000), ms(1_000 * margin)).expect("a model"), Time::ZERO);
    for second in 1..=1_000 {
        receive(&mut peer, second, second);
    }
    peer
}

/// Receives a heartbeat, and returns the second in which φ will reach 1.
fn receive(peer: &mut Detector<Chen>, second: u64, sequence: u64) -> u64 {
    peer.stamped(Time::ZERO + ms(1_000 * second), Stamp { generation: 1, sequence });
    let deadline = peer.deadline(&Threshold::new(1.0).expect("a threshold"));
    deadline.expect("there was a heartbeat").since(Time::ZERO).as_secs()
}

/// The sender crashes after heartbeat 1,020. Its last 20 heartbeats trickle out of a queue, alone or in
/// bursts, with gaps below and above the shift of 16 s.
#[test]
pub(crate) fn overdue_heartbeats_do_not_hide_a_crash() {
    for (margin, gap, burst) in [(18, 15, 1), (18, 3, 1), (18, 15, 4), (30, 20, 1), (30, 25, 2)] {
        let mut peer = after_steady_heartbeats(margin);
        let mut delays = 0;
        for nth in 1..=20_u64 {
            let sent = 1_000 + nth;
            let arrival = 1_000 + gap * nth.div_ceil(burst);
            delays += arrival - sent;
            let bound = sent + 1 + margin + delays / 100;
            let deadline = receive(&mut peer, arrival, sent);
            assert!(
                deadline <= bound.max(arrival),
                "{burst} every {gap} s: heartbeat {sent} is trusted until {deadline}"
            );
        }
    }
}

/// The network stalls for longer than the shift, and then delivers all heartbeats together.
#[test]
pub(crate) fn a_burst_after_a_stall_does_not_move_the_schedule() {
    let mut peer = after_steady_heartbeats(2);
    for sent in 1_001..=1_050 {
        let arrival = sent.max(1_040);
        let deadline = receive(&mut peer, arrival, sent);
        assert_eq!(deadline, arrival.max(sent + 3), "heartbeat {sent} is trusted until {deadline}");
    }
}

/// The sender is stopped, and then continues with the next number.
#[test]
pub(crate) fn a_resumed_sender_is_trusted_from_its_second_heartbeat() {
    for pause in [5, 15, 17, 3_600] {
        let mut peer = after_steady_heartbeats(2);
        receive(&mut peer, 1_001 + pause, 1_001);
        for sent in 1_002..=1_200 {
            let deadline = receive(&mut peer, sent + pause, sent);
            assert!(
                (2..=3).contains(&(deadline - sent - pause)),
                "after {pause} s, heartbeat {sent} is trusted until {deadline}"
            );
        }
    }
}

/// A backlog of centuries cancels against a threshold that is as large, and must not cost the timeout its
/// precision.
#[test]
fn timeouts_stay_exact_after_any_backlog() {
    let model = Chen::new(8, ms(100), ms(10_000_000)).unwrap();
    let threshold = Threshold::new(1e6).unwrap();
    let mut ring = vec![0; model.slots()];
    for short in 0..100 {
        let mut stats = model.start(&mut ring);
        model.observe(&mut stats, &mut ring, Sample { interval: 10_u64.pow(19) - short * 777, missed: 0 });
        let timeout = model.timeout(&stats, &threshold);
        let before = quorate_phi_detector::grain::coarse(timeout.saturating_sub(1));
        assert!(model.phi(&stats, timeout) >= 1e6, "the timeout {timeout} is not exact");
        assert!(model.phi(&stats, before) < 1e6, "the timeout {timeout} is not exact");
    }
}

/// After a stall of 40 s, the network delivers six heartbeats every two seconds until it has caught up.
#[test]
pub(crate) fn a_queue_that_drains_in_batches_does_not_move_the_schedule() {
    let mut peer = after_steady_heartbeats(2);
    for sent in 1_001..=1_100 {
        let batch = (sent - 1_001) / 6;
        let arrival = sent.max(1_040 + 2 * batch);
        assert_eq!(receive(&mut peer, arrival, sent), arrival.max(sent + 3), "heartbeat {sent}");
    }
}

/// The receiver reads only every 20 s, which is longer than the shift.
#[test]
fn regular_batches_do_not_move_the_schedule() {
    let mut peer = after_steady_heartbeats(30);
    for sent in 1_001..=1_200_u64 {
        assert_eq!(receive(&mut peer, sent.next_multiple_of(20), sent), sent + 31, "heartbeat {sent}");
    }

    // The next batches have one heartbeat each, so a queue is filling.
    receive(&mut peer, 1_220, 1_201);
    assert_eq!(receive(&mut peer, 1_240, 1_202), 1_240, "an overdue heartbeat is trusted");
}

/// After a stall of 40 s, the queue drains in batches of six. The third batch is 6 s late.
#[test]
pub(crate) fn a_queue_that_pauses_while_it_drains_does_not_delay_detection() {
    let mut peer = after_steady_heartbeats(2);
    for sent in 1_001..=1_200 {
        let batch = (sent - 1_001) / 6;
        let pause = if batch < 2 { 0 } else { 6 };
        let arrival = sent.max(1_040 + 2 * batch + pause);
        let deadline = receive(&mut peer, arrival, sent);
        assert!(deadline <= arrival + 3, "heartbeat {sent} is trusted until {deadline}");
    }
}

/// Delays vary by 60 ms. After a pause of 5 s, one falls just below the delay at which the sender resumed.
#[test]
fn jitter_within_the_margin_causes_no_suspicion_after_a_pause() {
    let mut peer = Detector::new(Chen::new(1_000, ms(100), ms(80)).unwrap(), Time::ZERO);
    let threshold = Threshold::new(1.0).unwrap();
    for sequence in 1..=2_500_u64 {
        let delay = match sequence {
            1_001 | 1_003 => 60,
            1_002 => 1,
            1_004 => 0,
            _ => [0, 20, 40, 60, 40, 20][usize::try_from(sequence % 6).unwrap()],
        };
        let pause = if sequence > 1_000 { 5_000 } else { 0 };
        let now = Time::ZERO + ms(100 * sequence + pause + delay);
        assert!(sequence <= 1_010 || peer.is_available(now, &threshold), "heartbeat {sequence}");
        peer.stamped(now, Stamp { generation: 1, sequence });
    }
}
