//! Fuzzes a failure detector with one peer. The input contains settings, heartbeats, clock readings and
//! queries.

use std::time::Duration;

use quorate_machine::Time;
use quorate_phi_detector::{
    Beat, Detector, Model as _, Stamp, Threshold, grain,
    memory::{Beyond, Decay, Window},
    model::{
        AnyModel, Chen, Exponential, Normal, Tail, Timeout,
        compatible::{Akka, Cassandra, Chitchat},
    },
};

/// Settings are either rejected or give a model. A detector with that model keeps its guarantees for any
/// input.
pub fn detector(data: &[u8]) {
    let mut script = Script(data);
    let Some(model) = script.model() else { return };
    let mut peer = Detector::new(model, Time::ZERO);
    let mut now = Time::ZERO;
    for _ in 0..STEPS_MAX {
        let Some(step) = script.byte() else { break };
        match step % 8 {
            0 | 1 => {
                now += script.duration();
                check_heartbeat(&mut peer, now, None);
            }
            2 | 3 => {
                now += script.duration();
                let Stamp { generation, sequence } = peer.stamp().unwrap_or_default();
                let sequence = sequence.saturating_add(script.number());
                check_heartbeat(&mut peer, now, Some(Stamp { generation, sequence }));
            }
            4 => {
                let stamp = Stamp { generation: script.number(), sequence: script.number() };
                check_heartbeat(&mut peer, now, Some(stamp));
            }
            5 => now = Time::from_nanos(script.number()),
            6 => {
                let stats = *peer.stats();
                peer.excuse(now);
                assert_eq!(*peer.stats(), stats, "an excuse must not change the statistics");
            }
            _ => check_queries(&peer, now, script.number(), script.float()),
        }
    }

    check_queries(&peer, now, 1_000_000_000, 8.0);
}

/// Longer scripts would slow the fuzzer down.
const STEPS_MAX: usize = 1_000;

fn check_heartbeat(peer: &mut Detector<AnyModel>, now: Time, stamp: Option<Stamp>) {
    let before = peer.clone();
    let beat = match stamp {
        Some(stamp) => peer.stamped(now, stamp),
        None => peer.heartbeat(now),
    };
    assert!(peer.last_heartbeat() >= before.last_heartbeat(), "the last heartbeat is never earlier");
    assert!(peer.stamp() >= before.stamp(), "the latest stamp never decreases");

    match beat {
        Beat::First => assert_eq!(before.last_heartbeat(), None),
        Beat::Stale => {
            assert!(stamp <= before.stamp());
            assert_eq!(peer.stats(), before.stats());
            assert_eq!(peer.last_heartbeat(), before.last_heartbeat());
            assert_eq!(peer.counts().stale, before.counts().stale + 1);
        }
        Beat::Restarted => assert_eq!(peer.stats(), Detector::new(*peer.model(), Time::ZERO).stats()),
        Beat::Next { .. } => {
            let measured = before.last_heartbeat() <= Some(now);
            assert!(
                measured || peer.stats() == before.stats(),
                "an unmeasured interval changed the statistics"
            );
        }
    }
}

fn check_queries(peer: &Detector<AnyModel>, now: Time, silence: u64, level: f64) {
    let later = Time::from_nanos(now.as_nanos().saturating_add(silence));
    let phi = peer.phi(now);
    let after = peer.phi(later);
    assert!(phi.is_finite(), "φ is {phi}");
    assert!(phi >= 0.0, "φ is {phi}");
    assert!(after.is_finite(), "φ is {phi}, and {after} after {silence}");
    assert!(after >= phi, "φ is {phi}, and {after} after {silence}");

    let Ok(threshold) = Threshold::new(level) else { return };
    let model = peer.model();
    let stats = peer.stats();
    let timeout = model.timeout(stats, &threshold);

    if timeout < u64::MAX {
        let at = model.phi(stats, timeout);
        assert!(at >= level, "φ is {at} at the timeout {timeout} of {level}");
        let before = if timeout == 0 { -1.0 } else { model.phi(stats, grain::coarse(timeout - 1)) };
        assert!(before < level, "φ is {before} before the timeout {timeout} of {level}");
    } else {
        let end = model.phi(stats, u64::MAX - grain::grain(u64::MAX));
        assert!(end < level, "φ of {level} has no timeout, but gets to {end}");
    }

    let deadline = peer.deadline(&threshold).map(Time::as_nanos);
    if let Some(last) = peer.last_heartbeat() {
        assert_eq!(deadline, last.as_nanos().checked_add(timeout));
    }

    let expected = model.expected(stats);
    assert!(expected.is_finite(), "the next one is expected after {expected}");
    assert!(expected >= 0.0, "the next one is expected after {expected}");
}

/// The rest of the input. After its end, all bytes are zero.
struct Script<'a>(&'a [u8]);

impl Script<'_> {
    fn byte(&mut self) -> Option<u8> {
        let (&first, rest) = self.0.split_first()?;
        self.0 = rest;
        Some(first)
    }

    /// Reads the number of bits, then these bits in as few bytes as possible, the lowest first.
    fn number(&mut self) -> u64 {
        let bits = u32::from(self.byte().unwrap_or(0)) % 65;
        let bytes = (0..bits.div_ceil(8)).map(|place| u64::from(self.byte().unwrap_or(0)) << (8 * place));
        let number = bytes.fold(0, |number, byte| number | byte);
        number & u64::MAX.checked_shr(64 - bits).unwrap_or(0)
    }

    fn duration(&mut self) -> Duration {
        Duration::from_nanos(self.number())
    }

    fn samples(&mut self) -> u16 {
        u16::try_from(self.number()).unwrap_or(u16::MAX)
    }

    /// One of the usual thresholds, or any float.
    fn float(&mut self) -> f64 {
        match self.byte().unwrap_or(0) {
            byte @ 0..200 => f64::from(byte) / 8.0,
            _ => f64::from_bits(self.number()),
        }
    }

    fn window(&mut self) -> Option<Window> {
        let beyond = if self.byte()? % 2 == 0 { Beyond::Drop } else { Beyond::Clamp };
        Some(Window::new(self.samples(), self.duration()).ok()?.with_beyond(beyond))
    }

    fn model(&mut self) -> Option<AnyModel> {
        Some(match self.byte()? % 9 {
            0 => Timeout::new(self.duration()).ok()?.into(),
            1 => {
                let model = Normal::new(self.window()?, self.duration(), self.duration()).ok()?;
                model.with_pause(self.duration()).ok()?.into()
            }
            2 => {
                let decay = Decay::new(self.samples(), self.duration()).ok()?;
                Normal::new(decay, self.duration(), self.duration())
                    .ok()?
                    .with_pause(self.duration())
                    .ok()?
                    .into()
            }
            3 => {
                let model = Exponential::new(self.window()?, self.duration()).ok()?;
                model.with_weight(self.samples()).into()
            }
            4 => {
                let flags = self.byte()?;
                let mut model = Chen::new(self.samples(), self.duration(), self.duration()).ok()?;
                if flags & 1 != 0 {
                    model = model.with_shift(self.duration()).ok()?;
                }
                if flags & 2 != 0 {
                    model = model.two_windows();
                }
                if flags & 4 != 0 {
                    model = model.unnumbered();
                }
                model.into()
            }
            5 => Tail::new(self.window()?, self.duration(), self.duration()).ok()?.into(),
            6 => Akka {
                threshold: self.float(),
                max_sample_size: self.samples(),
                min_std_deviation: self.duration(),
                acceptable_heartbeat_pause: self.duration(),
                first_heartbeat_estimate: self.duration(),
            }
            .model()
            .ok()?
            .into(),
            7 => Cassandra {
                phi_convict_threshold: self.float(),
                sample_size: self.samples(),
                initial_value: self.duration(),
                max_interval: self.duration(),
            }
            .model()
            .ok()?
            .into(),
            _ => Chitchat {
                phi_threshold: self.float(),
                sampling_window_size: self.samples(),
                max_interval: self.duration(),
                initial_interval: self.duration(),
                prior_weight: self.samples(),
            }
            .model()
            .ok()?
            .into(),
        })
    }
}
