//! Clocks and socket options that differ between operating systems.

use std::{io, time::Duration};

use tokio::net::TcpStream;

/// A monotonic clock that keeps running while the system is suspended, so that resuming does not look like a
/// jump of the wall clock. `Instant` does not on these systems.
#[cfg(any(target_os = "linux", target_os = "macos"))]
pub(crate) fn uptime() -> Duration {
    use rustix::time::{ClockId, clock_gettime};

    #[cfg(target_os = "linux")]
    let clock = ClockId::Boottime;
    #[cfg(target_os = "macos")]
    let clock = ClockId::Monotonic;
    clock_gettime(clock).try_into().unwrap_or_default()
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
pub(crate) fn uptime() -> Duration {
    static FIRST: std::sync::OnceLock<std::time::Instant> = std::sync::OnceLock::new();
    FIRST.get_or_init(std::time::Instant::now).elapsed()
}

/// Closes the connection if sent data or keepalive probes stay unacknowledged for this long.
#[cfg(target_os = "linux")]
pub(crate) fn set_user_timeout(socket: &TcpStream, timeout: Duration) -> io::Result<()> {
    socket2::SockRef::from(socket).set_tcp_user_timeout(Some(timeout))
}

/// Other systems lack `TCP_USER_TIMEOUT`, so their own limits on keepalive probes and retransmissions apply.
#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
pub(crate) fn set_user_timeout(_: &TcpStream, _: Duration) -> io::Result<()> {
    Ok(())
}
