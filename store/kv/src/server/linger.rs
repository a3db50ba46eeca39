//! Discards what a client still sends after its last reply (a lingering close).
//!
//! If a socket is closed while requests still arrive, the system resets the connection, and drops the replies that it
//! has not sent yet.

use std::time::Duration;

use quorate_tls::Stream;
use tokio::{io::AsyncReadExt as _, sync::watch, time::timeout};

use super::until_true;

/// How long a rejected client may keep sending.
const REJECTED_MAX: Duration = Duration::from_secs(5);
/// A client is quiet after this many checks without a byte. Counting checks instead of time keeps a pause of the node
/// from looking like one of the client.
const QUIET_CHECKS: u32 = 5;
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
const BUFFER_BYTES: usize = 16 << 10;

/// Waits until a rejected client closes the connection, its time is up, or the server stops.
pub(super) async fn after_rejection(stream: &mut Stream, stop: &mut watch::Receiver<bool>) {
    let mut ignored = vec![0; BUFFER_BYTES];
    let until_closed = async { while stream.read(&mut ignored).await.is_ok_and(|read| read > 0) {} };
    tokio::select! {
        _ = timeout(REJECTED_MAX, until_closed) => {}
        () = until_true(stop) => {}
    }
}

/// Waits until the client closes the connection or is quiet. The server's own timeout ends the wait for one that never
/// stops sending.
pub(super) async fn at_stop(stream: &mut Stream) {
    let mut ignored = vec![0; BUFFER_BYTES];
    let mut quiet_checks = 0;
    while quiet_checks < QUIET_CHECKS {
        match timeout(CHECK_INTERVAL, stream.read(&mut ignored)).await {
            Ok(Ok(0) | Err(_)) => return,
            Ok(Ok(_)) => quiet_checks = 0,
            Err(_) => quiet_checks += 1,
        }
    }
}
