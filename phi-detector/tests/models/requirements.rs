//! The requirements of Chen's configurator, compared with measurements on networks that are as bad as
//! assumed.

use quorate_machine::{Rng, Time};
use quorate_phi_detector::{
    Beat, Detector, Stamp, Threshold,
    model::{Chen, ConfigureError, Network, Requirements},
};
use quorate_sim::depth;

use super::kinds::ms;

/// Distributions of delays with a mean and a standard deviation of one.
#[derive(Clone, Copy, Debug)]
enum Delays {
    Exponential,
    /// Mostly a little less than the mean; one in a hundred is ten deviations longer. This nearly reaches the
    /// bound of Cantelli's inequality.
    RarelyLong,
}

impl Delays {
    #[allow(clippy::cast_precision_loss, reason = "a draw")]
    fn draw(self, rng: &mut Rng) -> f64 {
        let uniform = (rng.below(1 << 40) as f64 + 0.5) / (1_u64 << 40) as f64;
        match self {
            Self::Exponential => -uniform.ln(),
            Self::RarelyLong if uniform < 0.01 => 1.0 + 0.99_f64.sqrt() * 10.0,
            Self::RarelyLong => 1.0 - 0.99_f64.sqrt() * 10.0 / 99.0,
        }
    }
}

/// The measured values, in seconds.
#[derive(Debug)]
struct Measured {
    recurrence: f64,
    duration: f64,
    detection: f64,
}

#[allow(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "less than a year of nanoseconds"
)]
fn run(model: Chen, network: &Network, delays: Delays, heartbeats: u64, seed: u64) -> Measured {
    let interval = model.interval().as_secs_f64();
    let mut rng = Rng::new(seed);
    let deviation = network.deviation.as_secs_f64();
    let mut arrivals = vec![];
    for sequence in 1..=heartbeats {
        let sent = sequence as f64 * interval;
        let lost = (rng.below(1_000_000) as f64) < network.loss * 1e6;
        let delay = delays.draw(&mut rng) * deviation;
        if !lost {
            arrivals.push((((sent + delay) * 1e9) as u64, sequence));
        }
    }
    arrivals.sort_unstable();

    let mut peer = Detector::new(model);
    let level = Threshold::new(1.0).expect("a threshold");
    let mut mistakes = 0_u32;
    let mut wrongly = 0;
    let mut last = 0;
    let mut latest = 0.0_f64;
    for (at, sequence) in arrivals {
        let now = Time::from_nanos(at);
        let due = peer.deadline(&level);
        if peer.stamped(now, Stamp { generation: 1, sequence }) == Beat::Stale {
            continue;
        }
        if let Some(due) = due.filter(|&due| due < now) {
            mistakes += 1;
            wrongly += at - due.as_nanos();
        }
        if sequence > 1_000 {
            // The detection time if the peer had crashed directly after it sent this heartbeat.
            let due = peer.deadline(&level).map_or(f64::INFINITY, |due| due.as_nanos() as f64 / 1e9);
            // If a heartbeat arrives after the next one is due, the crash is detected one margin after it.
            let late = at as f64 / 1e9 + model.margin().as_secs_f64() >= due - 1e-9;
            if !late {
                latest = latest.max(due - sequence as f64 * interval);
            }
        }
        last = at;
    }

    let mistakes = f64::from(mistakes.max(1));
    Measured {
        recurrence: last as f64 / 1e9 / mistakes,
        duration: wrongly as f64 / 1e9 / mistakes,
        detection: latest,
    }
}

#[test]
pub(crate) fn requirements_are_kept() {
    for (detection, recurrence, duration, loss, deviation) in [
        (1_000, 60_000, 500, 0.01, 20),
        (500, 10_000, 200, 0.1, 50),
        (300, 5_000, 1_000, 0.0, 30),
        (2_000, 20_000, 400, 0.3, 10),
    ] {
        let requirements =
            Requirements { detection: ms(detection), recurrence: ms(recurrence), duration: ms(duration) };
        let network = Network { loss, deviation: ms(deviation) };
        let model = Chen::for_requirements(1_000, &requirements, &network).unwrap();
        for delays in [Delays::Exponential, Delays::RarelyLong] {
            let measured =
                run(model, &network, delays, if depth::is_full() { 200_000 } else { 10_000 }, detection);
            let mean_delay = network.deviation.as_secs_f64();
            let asked = requirements;
            // The mean of the window deviates from the true one by a deviation over √1000.
            let detection = asked.detection.as_secs_f64() + mean_delay * 1.2;
            println!("{asked:?}, {network:?}, {delays:?}: {measured:?}");
            assert!(measured.recurrence >= asked.recurrence.as_secs_f64());
            assert!(measured.duration <= asked.duration.as_secs_f64());
            assert!(measured.detection <= detection);
        }
    }
}

/// Weaker requirements give a longer interval, and impossible ones give an error.
#[test]
fn intervals_are_as_long_as_can_be() {
    let network = Network { loss: 0.01, deviation: ms(20) };
    let of = |detection, recurrence| {
        let asked =
            Requirements { detection: ms(detection), recurrence: ms(recurrence), duration: ms(10_000) };
        Chen::for_requirements(100, &asked, &network).map(|model| model.interval())
    };
    let mut before = ms(1_000_000);
    for recurrence in [1_000, 60_000, 3_600_000, 86_400_000, 31_536_000_000] {
        let interval = of(1_000, recurrence).unwrap();
        assert!(interval <= before, "{interval:?} for mistakes {recurrence} ms apart, {before:?} for more");
        assert!(!interval.is_zero(), "{interval:?} for mistakes {recurrence} ms apart, {before:?} for more");
        before = interval;
    }

    // A mistake lasts until the next heartbeat, and at most a thousand may be sent within the detection time.
    for (detection, is_reachable) in [(1_000, true), (2_000, false)] {
        let asked = Requirements { detection: ms(detection), recurrence: ms(1), duration: ms(2) };
        let result = Chen::for_requirements(100, &asked, &network);
        assert_eq!(result.is_ok(), is_reachable, "{asked:?}: {result:?}");
    }

    let asked = Requirements { detection: ms(0), recurrence: ms(0), duration: ms(1) };
    assert_eq!(Chen::for_requirements(100, &asked, &network), Err(ConfigureError::Unreachable));
    assert_eq!(of(1, u64::MAX / 2), Err(ConfigureError::Unreachable));
    for loss in [1.0, -0.1, f64::NAN, f64::INFINITY] {
        let result = Chen::for_requirements(100, &asked, &Network { loss, ..network });
        assert!(matches!(result, Err(ConfigureError::Loss { .. })), "{loss}");
    }
}
