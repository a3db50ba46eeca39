//! Conversions of durations for the models.

use core::time::Duration;

/// The duration in nanoseconds, saturated at the maximum.
pub(crate) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

/// The nearest float.
#[expect(clippy::cast_precision_loss, reason = "coarse silences have 44 bits, and a day has 47")]
pub(crate) const fn to_float(nanos: u64) -> f64 {
    nanos as f64
}

/// The inverse of [`to_float`], for up to a day.
#[cfg(any(feature = "monitor", feature = "serde"))]
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it was a whole number")]
pub(crate) const fn to_duration(nanos: f64) -> Duration {
    Duration::from_nanos(nanos as u64)
}
