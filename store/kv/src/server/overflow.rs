//! Rejects the clients beyond the connection limit, and says why, both to them and in the log.

use std::{io, sync::Arc, time::Duration};

use tokio::{
    io::{AsyncWriteExt as _, copy, sink},
    net::TcpStream,
    task::JoinSet,
    time::{Instant, timeout},
};

use super::{HANDSHAKE_MAX, Shared};

/// The error line of Redis.
const LINE: &[u8] = b"-ERR max number of clients reached\r\n";
/// The most TLS handshakes with rejected clients at a time. They use the node's own file descriptors.
const HANDSHAKES_MAX: usize = 16;
/// The shortest time between two warnings.
const WARN_EVERY: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Overflow {
    handshakes: JoinSet<()>,
    warned_at: Option<Instant>,
}

impl Overflow {
    /// Errors are ignored, because the client may have gone.
    pub(super) async fn reject(&mut self, mut socket: TcpStream, shared: &Shared) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
            self.warned_at = Some(Instant::now());
            let connections_max = shared.limits.connections_max;
            tracing::warn!(connections_max, "rejecting clients: the connection limit is reached");
        }

        let Some(tls) = &shared.tls else {
            // A new socket has room for this line.
            let _ = socket.write_all(LINE).await;
            return;
        };

        while self.handshakes.try_join_next().is_some() {}
        if self.handshakes.len() < HANDSHAKES_MAX {
            let rejecting = reject_over_tls(socket, Arc::clone(tls));
            self.handshakes.spawn(async move {
                let _ = timeout(HANDSHAKE_MAX, rejecting).await;
            });
        }
    }
}

async fn reject_over_tls(socket: TcpStream, tls: Arc<quorate_tls::Server>) -> io::Result<()> {
    let mut stream = tls.accept(socket).await?;
    stream.write_all(LINE).await?;
    stream.shutdown().await?;

    // A socket that closes with unread bytes resets the connection, and the client could lose the line.
    copy(&mut stream, &mut sink()).await?;
    Ok(())
}
