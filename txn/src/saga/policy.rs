//! The timeout and the retry policy of a call.

use core::time::Duration;

use quorate_machine::Rng;

use super::config::Config;

/// The settings of [`Config`] that a step overrides for its action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Policy {
    pub(super) call_timeout: Option<Duration>,
    pub(super) retry_after: Option<Duration>,
    pub(super) attempts_max: Option<u32>,
}

impl Policy {
    /// Overrides nothing.
    pub(super) const DEFAULT: Self = Self { call_timeout: None, retry_after: None, attempts_max: None };

    /// The name of a setting that is zero, if any.
    pub(super) fn zero_field(&self) -> Option<&'static str> {
        if self.call_timeout == Some(Duration::ZERO) {
            Some("call_timeout")
        } else if self.retry_after == Some(Duration::ZERO) {
            Some("retry_after")
        } else if self.attempts_max == Some(0) {
            Some("attempts_max")
        } else {
            None
        }
    }

    pub(super) fn attempts_max(&self, config: &Config) -> u32 {
        self.attempts_max.unwrap_or(config.attempts_max)
    }

    /// The part of the timeout during which a call occupies a slot.
    pub(super) fn time_in_slot(&self, config: &Config) -> Duration {
        match self.call_timeout {
            Some(timeout) => timeout.min(config.call_timeout),
            None => config.call_timeout,
        }
    }

    /// The rest of the timeout.
    pub(super) fn time_after_slot(&self, config: &Config) -> Duration {
        self.call_timeout.unwrap_or_default().saturating_sub(config.call_timeout)
    }

    /// The exponential backoff after this many failed attempts. Jitter spreads the retries of calls that have
    /// failed together. It only lengthens a backoff, so that the attempts outlast an outage as long as the sum
    /// of the backoffs.
    pub(super) fn backoff(&self, config: &Config, failed: u32, rng: &mut Rng) -> Duration {
        let doublings = failed.saturating_sub(1).min(6);
        let backoff = self.retry_after.unwrap_or(config.retry_after).saturating_mul(1 << doublings);
        if failed <= 1 {
            return backoff;
        }
        backoff.saturating_add(rng.span(Duration::ZERO..backoff / 2))
    }
}
