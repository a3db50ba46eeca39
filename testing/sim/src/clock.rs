use core::time::Duration;

use quorate_machine::{Rng, Time};

use crate::plan::ClockPlan;

/// One node's clock: an offset from the world's clock, and a rate in units of 2⁻³² of its rate.
pub(crate) struct LocalClock {
    /// In nanoseconds. It is negative after the clock was set back.
    offset: i128,
    rate: u64,
}

/// A rate is a fixed-point number with this many fractional bits.
const FRACTION_BITS: u32 = 32;
/// The rate of a clock without drift.
const UNIT_RATE: u64 = 1 << FRACTION_BITS;
/// A clock runs at more than half the speed of the world's clock.
pub(crate) const DRIFT_PPM_MAX: u32 = 499_999;

impl LocalClock {
    pub(crate) fn new(plan: &ClockPlan, mut rng: Rng) -> Self {
        let offset = nanos(rng.span(Duration::ZERO..plan.offset));
        let drift_max = u64::from(plan.drift_ppm.min(DRIFT_PPM_MAX));
        let rate_ppm = 1_000_000 - drift_max + rng.below(2 * drift_max + 1);
        Self { offset, rate: saturate_u64(u128::from(UNIT_RATE) * u128::from(rate_ppm) / 1_000_000) }
    }

    /// What this clock shows when the world's clock shows `world`.
    pub(crate) fn local(&self, world: Time) -> Time {
        let elapsed = match self.rate {
            UNIT_RATE => world.as_nanos(),
            rate => saturate_u64((u128::from(world.as_nanos()) * u128::from(rate)) >> FRACTION_BITS),
        };
        Time::from_nanos(clamp_to_u64(i128::from(elapsed) + self.offset))
    }

    /// The first world time at which this clock shows `local` or later.
    pub(crate) fn world(&self, local: Time) -> Time {
        let elapsed = clamp_to_u64(i128::from(local.as_nanos()) - self.offset);
        match self.rate {
            UNIT_RATE => Time::from_nanos(elapsed),
            rate => Time::from_nanos(saturate_u64(
                (u128::from(elapsed) << FRACTION_BITS).div_ceil(u128::from(rate)),
            )),
        }
    }

    pub(crate) fn jump(&mut self, by: Duration, back: bool) {
        self.offset += if back { -nanos(by) } else { nanos(by) };
    }
}

/// The conversion cannot overflow, because a `Duration` has far fewer than 127 bits of nanoseconds.
fn nanos(span: Duration) -> i128 {
    i128::try_from(span.as_nanos()).unwrap_or(i128::MAX)
}

fn clamp_to_u64(nanos: i128) -> u64 {
    u64::try_from(nanos.max(0)).unwrap_or(u64::MAX)
}

fn saturate_u64(wide: u128) -> u64 {
    u64::try_from(wide).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn world_returns_the_first_instant_with_that_local_time() {
        for seed in 0..200 {
            let plan =
                ClockPlan { offset: Duration::from_secs(9), drift_ppm: 400_000, lateness: Duration::ZERO };
            let clock = LocalClock::new(&plan, Rng::new(seed));
            for step in 1..50_u64 {
                let local = Time::from_nanos(step * step * 987_654_321 + seed);
                let world = clock.world(local);
                assert!(clock.local(world) >= local);
                let before = Time::from_nanos(world.as_nanos().saturating_sub(1));
                assert!(world == Time::ZERO || clock.local(before) < local, "seed {seed}, {local:?}");
            }
        }
    }

    #[test]
    fn a_clock_that_jumps_back_repeats_earlier_times() {
        let mut clock = LocalClock::new(&ClockPlan::default(), Rng::new(1));
        let at = Time::from_nanos(5_000);
        let by = Duration::from_micros(2);
        clock.jump(by, true);
        assert_eq!((clock.local(at), clock.world(at)), (Time::from_nanos(3_000), at + by));
        assert_eq!(clock.local(Time::from_nanos(1_999)), Time::ZERO);
        clock.jump(by * 2, false);
        assert_eq!(clock.local(at), at + by);
    }

    #[test]
    fn a_clock_without_offset_and_drift_shows_world_time() {
        let clock = LocalClock::new(&ClockPlan::default(), Rng::new(1));
        let at = Time::from_nanos(123_456_789_012_345);
        assert_eq!((clock.local(at), clock.world(at)), (at, at));
    }
}
