//! Accepts connections despite errors, such as exhausted file descriptors.

use std::{io, net::SocketAddr, time::Duration};

use quorate_machine::NodeId;
use tokio::{
    net::{TcpListener, TcpStream},
    time::{Instant, sleep, sleep_until},
};

use super::Listener;

/// The pause after an error. An immediate retry would spin.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// A fault has ended after this time without an error. At the limit of open files, errors and successes
/// alternate.
const RECOVERED_AFTER: Duration = Duration::from_secs(2);

/// A listening socket that retries after errors, and logs when they begin and end. For `quorate-kv`; not part
/// of the public API.
#[derive(Debug)]
pub struct RetryingListener {
    socket: TcpListener,
    address: SocketAddr,
    node: Option<u64>,
    /// When the current fault ends, unless there is another error.
    recovers_at: Option<Instant>,
}

impl RetryingListener {
    /// Registers the socket with the current tokio runtime. `node` is for the log.
    ///
    /// # Errors
    /// If the socket cannot be registered.
    pub fn new(listener: Listener, node: Option<NodeId>) -> io::Result<Self> {
        let address = listener.address();
        let socket = listener.into_tokio()?;
        Ok(Self { socket, address, node: node.map(|node| node.0), recovers_at: None })
    }

    /// Waits for the next connection. This is cancel safe.
    pub async fn accept(&mut self) -> (TcpStream, SocketAddr) {
        loop {
            let recovered = sleep_until(self.recovers_at.unwrap_or_else(Instant::now));
            tokio::select! {
                biased;
                accepted = self.socket.accept() => match accepted {
                    Ok(connection) => return connection,
                    Err(error) => self.on_error(&error).await,
                },
                () = recovered, if self.recovers_at.is_some() => {
                    self.recovers_at = None;
                    tracing::warn!(node = self.node, address = %self.address, "accepting connections again");
                }
            }
        }
    }

    async fn on_error(&mut self, error: &io::Error) {
        let has_client_left =
            matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset);
        if has_client_left {
            return;
        }

        if self.recovers_at.is_none() {
            tracing::warn!(node = self.node, address = %self.address, %error, "cannot accept connections");
        }
        self.recovers_at = Some(Instant::now() + RECOVERED_AFTER);
        sleep(RETRY_AFTER).await;
    }
}
