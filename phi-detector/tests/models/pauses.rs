//! Properties of `Chen` over random jitter, pauses of the sender, stalls of the network and batched reads.

use quorate_machine::Rng;
use quorate_phi_detector::{Detector, Stamp, Threshold, Time, model::Chen};
use quorate_sim::depth;

use super::kinds::ms;

/// Like all times here, in milliseconds.
const INTERVAL: u64 = 100;
/// The default of `Chen::with_shift`.
const SHIFT: u64 = 16 * INTERVAL;
/// The number of heartbeats between two faults.
const PHASE: u64 = 250;
/// The number of heartbeats that a resumed sender may need to be trusted again.
const RECOVERY: u64 = 30;

/// The path from the sender to the detector.
#[derive(Clone, Copy, Debug)]
struct Link {
    /// The greatest delay in the network.
    jitter: u64,
    /// Half of the delays are one of the two extremes.
    has_extremes: bool,
    /// The time between two reads of the receiver.
    read_every: u64,
}

impl Link {
    fn random(rng: &mut Rng) -> Self {
        let jitter = [0, 20, 60, 95, 250][usize::try_from(rng.below(5)).unwrap()];
        let has_extremes = rng.below(2) == 0;
        let read_every = if rng.below(2) == 0 { 1 } else { 1 + rng.below(400) };
        Self { jitter, has_extremes, read_every }
    }

    /// Every heartbeat is read less than this long after it was sent.
    fn delay_bound(self) -> u64 {
        self.jitter + self.read_every
    }

    fn read_at(self, rng: &mut Rng, sent: u64) -> u64 {
        let is_extreme = self.has_extremes && rng.below(2) == 0;
        let delay = if is_extreme { self.jitter * rng.below(2) } else { rng.below(self.jitter + 1) };
        (sent + delay).next_multiple_of(self.read_every)
    }
}

/// A detector that receives its heartbeats in order.
struct Receiver {
    peer: Detector<Chen>,
    now: u64,
}

impl Receiver {
    fn new(rng: &mut Rng, margin: u64) -> Self {
        let samples = [2, 10, 100, 1_000][usize::try_from(rng.below(4)).unwrap()];
        let model = Chen::new(samples, ms(INTERVAL), ms(margin)).unwrap();
        Self { peer: Detector::new(model, Time::ZERO), now: 0 }
    }

    /// Returns whether the sender was still trusted when the heartbeat arrived.
    fn receive(&mut self, at: u64, sequence: u64) -> bool {
        self.now = self.now.max(at);
        let now = Time::ZERO + ms(self.now);
        let was_trusted = self.peer.is_available(now, &Threshold::new(1.0).unwrap());
        self.peer.stamped(now, Stamp { generation: 1, sequence });
        was_trusted
    }

    /// Asserts that a crash after the heartbeat that was sent at `sent` would be detected in time.
    fn assert_detects(&self, sent: u64, link: Link, seed: u64) {
        let deadline = self.peer.deadline(&Threshold::new(1.0).unwrap()).unwrap();
        let bound = Time::ZERO + ms(sent + INTERVAL + link.delay_bound()) + self.peer.model().margin();
        assert!(deadline <= bound, "seed {seed}, {link:?}: trusted until {deadline:?}, not {bound:?}");
    }
}

#[test]
pub(crate) fn a_resumed_sender_is_trusted_while_its_delays_are_within_the_margin() {
    for seed in 0..depth::scaled(4_000) {
        let mut rng = Rng::new(seed);
        let link = Link::random(&mut rng);
        let mut receiver = Receiver::new(&mut rng, link.delay_bound());

        let mut sent = 0;
        for sequence in 1..4 * PHASE {
            sent += INTERVAL;
            if sequence % PHASE == 0 {
                let longest = [INTERVAL, 10_000, 3_600_000][usize::try_from(rng.below(3)).unwrap()];
                sent += SHIFT + link.delay_bound() + rng.below(longest);
            }

            let was_trusted = receiver.receive(link.read_at(&mut rng, sent), sequence);
            if sequence % PHASE >= RECOVERY {
                assert!(was_trusted, "seed {seed}, {link:?}: heartbeat {sequence}");
                receiver.assert_detects(sent, link, seed);
            }
        }
    }
}

/// After the recovery, one more suspicion may be needed to reveal that the schedule has moved.
#[test]
pub(crate) fn a_short_pause_causes_no_lasting_suspicions() {
    for seed in 0..depth::scaled(2_000) {
        let mut rng = Rng::new(seed);
        let link = Link::random(&mut rng);
        let mut receiver = Receiver::new(&mut rng, link.delay_bound());
        let pause = rng.below(SHIFT);

        let mut suspicions = 0;
        for sequence in 1..2 * PHASE {
            let sent = sequence * INTERVAL + if sequence >= PHASE { pause } else { 0 };
            let was_trusted = receiver.receive(link.read_at(&mut rng, sent), sequence);
            if sequence >= PHASE + 2 * RECOVERY {
                suspicions += u32::from(!was_trusted);
                receiver.assert_detects(sent, link, seed);
            }
        }
        assert!(
            suspicions <= 1,
            "seed {seed}, {link:?}: {suspicions} suspicions after a pause of {pause} ms"
        );
    }
}

/// A burst of late heartbeats must not cost the window, whose mean is more accurate than that of a few.
#[test]
pub(crate) fn a_brief_rise_of_the_delay_does_not_restart_the_window() {
    let model = Chen::new(1_000, ms(INTERVAL), ms(30)).unwrap();
    let mut receiver = Receiver { peer: Detector::new(model, Time::ZERO), now: 0 };
    for sequence in 1..=PHASE {
        let delay = if sequence % 100 >= 85 { 50 } else { 0 };
        receiver.receive(sequence * INTERVAL + delay, sequence);
    }

    // 30 of the 250 heartbeats were 50 ms late.
    let deadline = receiver.peer.deadline(&Threshold::new(1.0).unwrap());
    assert_eq!(deadline, Some(Time::ZERO + ms((PHASE + 1) * INTERVAL + 6 + 30)));
}

#[test]
fn a_heartbeat_that_is_exactly_on_schedule_after_a_stall_is_learned() {
    let model = Chen::new(1_000, ms(INTERVAL), ms(30)).unwrap();
    let mut receiver = Receiver { peer: Detector::new(model, Time::ZERO), now: 0 };
    receiver.receive(INTERVAL, 1);
    receiver.receive(2 * INTERVAL + SHIFT + 1, 2);
    assert_eq!(receiver.peer.counts().dropped, 1, "the stalled heartbeat");

    receiver.receive(20 * INTERVAL, 20);
    assert_eq!(receiver.peer.counts().dropped, 1, "the heartbeat on schedule");
}

/// A pause within the shift is at first learned like jitter, so the margin must also cover one interval.
#[test]
fn a_wider_margin_tolerates_pauses_of_any_length() {
    for seed in 0..depth::scaled(1_000) {
        let mut rng = Rng::new(seed);
        let link = Link::random(&mut rng);
        let mut receiver = Receiver::new(&mut rng, INTERVAL + link.delay_bound());

        let mut sent = 0;
        for sequence in 1..4 * PHASE {
            sent += INTERVAL;
            if sequence % PHASE == 0 {
                sent += rng.below(2 * SHIFT);
            }

            let was_trusted = receiver.receive(link.read_at(&mut rng, sent), sequence);
            assert!(
                was_trusted || sequence % PHASE < RECOVERY,
                "seed {seed}, {link:?}: heartbeat {sequence}"
            );
        }
    }
}

/// The network stalls for longer than the shift, and then drains its queue in bursts with random gaps.
#[test]
pub(crate) fn a_drained_queue_leaves_no_trace_in_the_deadline() {
    for seed in 0..depth::scaled(2_000) {
        let mut rng = Rng::new(seed);
        let link = Link::random(&mut rng);
        let mut receiver = Receiver::new(&mut rng, link.delay_bound());
        let mut released_at = PHASE * INTERVAL + 2 * SHIFT + rng.below(5_000);

        let mut caught_up = 0;
        for sequence in 1..4 * PHASE {
            let sent = sequence * INTERVAL;
            let is_queued = sequence >= PHASE && released_at > sent;
            if is_queued && sequence % 8 == 0 {
                // The queue grows during a long gap, but shrinks over any two.
                let longest_gap = if sequence % 16 == 0 { 10 * INTERVAL } else { 4 * INTERVAL };
                released_at += rng.below(longest_gap);
            }
            if sequence >= PHASE && !is_queued {
                caught_up += 1;
            }

            let departs = if is_queued { released_at } else { sent };
            let was_trusted = receiver.receive(link.read_at(&mut rng, departs), sequence);
            if caught_up >= RECOVERY {
                assert!(was_trusted, "seed {seed}, {link:?}: heartbeat {sequence}");
                receiver.assert_detects(sent, link, seed);
            }
        }
        assert!(caught_up >= RECOVERY, "seed {seed}: the queue has not drained");
    }
}
