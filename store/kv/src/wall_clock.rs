//! Wall clocks. Clients see the clock of the system. Commands carry that of the host, which tolerates one
//! wrong clock.

use core::time::Duration;

/// The time since the Unix epoch, or zero if the clock shows an earlier time.
#[expect(clippy::disallowed_types, reason = "clients can ask for the time")]
pub(crate) fn since_epoch() -> Duration {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default()
}

/// The timestamp of a command, from [`Handle::wall_clock`](quorate_host::Handle::wall_clock).
pub(crate) fn stamp_ms(wall_clock: Duration) -> u64 {
    u64::try_from(wall_clock.as_millis()).unwrap_or(u64::MAX)
}
