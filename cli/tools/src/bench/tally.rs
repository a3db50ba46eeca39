//! Collects the latencies and the errors of the benchmark's clients.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use hdrhistogram::Histogram;

use crate::problem::Problem;

/// Longer latencies count as one hour.
const MICROS_MAX: u64 = 3_600_000_000;
const SIGNIFICANT_DIGITS: u8 = 3;
/// The most kinds of errors that are counted separately.
const ERROR_KINDS_MAX: usize = 100;

/// The results of all clients.
pub(super) struct Tally {
    /// The latencies of the successful requests, in microseconds.
    micros: Histogram<u64>,
    /// How often each error has occurred.
    errors: BTreeMap<String, u64>,
    last_success: Instant,
    /// The longest time without a success.
    longest_gap: Duration,
}

impl Tally {
    pub(super) fn new(start: Instant) -> Result<Self, Problem> {
        let micros = Histogram::new_with_max(MICROS_MAX, SIGNIFICANT_DIGITS).map_err(Problem::new)?;
        Ok(Self { micros, errors: BTreeMap::new(), last_success: start, longest_gap: Duration::ZERO })
    }

    pub(super) fn record_success(&mut self, sent: Instant, answered: Instant) {
        let micros = answered.saturating_duration_since(sent).as_micros();
        self.micros.saturating_record(u64::try_from(micros).unwrap_or(u64::MAX));
        self.update_longest_gap(answered);
        self.last_success = answered;
    }

    pub(super) fn record_failure(&mut self, text: String) {
        let text = if self.errors.len() < ERROR_KINDS_MAX { text } else { "other errors".to_owned() };
        *self.errors.entry(text).or_default() += 1;
    }

    /// Counts the time since the last success as a gap. It must also be called at the end of the measurement.
    pub(super) fn update_longest_gap(&mut self, now: Instant) {
        self.longest_gap = self.longest_gap.max(now.saturating_duration_since(self.last_success));
    }

    pub(super) fn succeeded(&self) -> u64 {
        self.micros.len()
    }

    pub(super) fn failed(&self) -> u64 {
        self.errors.values().sum()
    }

    pub(super) const fn errors(&self) -> &BTreeMap<String, u64> {
        &self.errors
    }

    pub(super) const fn longest_gap(&self) -> Duration {
        self.longest_gap
    }

    /// A percentile of the latencies.
    pub(super) fn percentile(&self, percent: f64) -> Duration {
        Duration::from_micros(self.micros.value_at_quantile(percent / 100.0))
    }

    pub(super) fn slowest(&self) -> Duration {
        Duration::from_micros(self.micros.max())
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::{ERROR_KINDS_MAX, Tally};

    #[test]
    fn gaps_run_from_success_to_success_and_to_the_end() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let mut tally = Tally::new(start).unwrap();
        tally.record_success(start, at(10));
        for _ in 0..3 {
            tally.record_failure("lost".to_owned());
        }
        tally.record_success(at(30), at(40));
        assert_eq!(tally.longest_gap(), Duration::from_millis(30));

        tally.update_longest_gap(at(100));
        assert_eq!(tally.longest_gap(), Duration::from_millis(60));
        assert_eq!(tally.succeeded(), 2);
        assert_eq!(tally.failed(), 3);

        // The histogram keeps three digits.
        assert_eq!(tally.percentile(50.0).as_millis(), 10);
    }

    #[test]
    fn the_number_of_different_errors_is_bounded() {
        let mut tally = Tally::new(Instant::now()).unwrap();
        for number in 0..1_000 {
            tally.record_failure(number.to_string());
        }
        assert_eq!(tally.failed(), 1_000);
        assert!(tally.errors().len() <= ERROR_KINDS_MAX + 1);
    }
}
