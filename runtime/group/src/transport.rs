//! The UDP transport: sends and receives messages, and resolves host names.
//!
//! Members advertise IP addresses, never names. Only seed addresses are resolved, on every use, because the
//! host may have moved.

use std::{
    io::{self, ErrorKind},
    net::SocketAddr,
    time::{Duration, Instant},
};

use quorate_gossip::Message;
use tokio::{net::UdpSocket, sync::broadcast};

use crate::{
    address::look_up,
    datagram::{DATAGRAM_BYTES_MAX, DropReason, Keyring, OTHER_SECRET},
    platform,
    protection::Protection,
    view::Datagrams,
};

/// The minimum time between two wrong-secret hints.
const HINT_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Transport {
    pub(crate) socket: UdpSocket,
    local: SocketAddr,
    keyring: Keyring,
    protection: Protection,
    /// Reports each address that has another secret or key.
    mismatches: broadcast::Sender<SocketAddr>,
    buffer: Vec<u8>,
    pub(crate) datagrams: Datagrams,
    /// When the last wrong-secret hint was sent.
    hinted: Option<Instant>,
}

/// The result of [`Transport::receive`].
pub(crate) enum Received {
    Message(Message),
    /// A datagram without a message for this member, or an error.
    Nothing,
    /// No datagram is waiting.
    Empty,
}

impl Transport {
    pub(crate) fn new(
        socket: UdpSocket,
        local: SocketAddr,
        keyring: Keyring,
        protection: Protection,
        mismatches: broadcast::Sender<SocketAddr>,
    ) -> Self {
        Self {
            socket,
            local,
            keyring,
            protection,
            mismatches,
            buffer: Vec::new(),
            datagrams: Datagrams::default(),
            hinted: None,
        }
    }

    /// Sends without blocking, or drops the message.
    pub(crate) fn send(&mut self, message: &Message, to: SocketAddr) {
        match self.try_send(message, to) {
            Ok(()) => self.datagrams.sent += 1,
            Err(error) => {
                count(&mut self.datagrams.unsent, || tracing::warn!(%to, %error, "cannot send a datagram"));
            }
        }
    }

    fn try_send(&mut self, message: &Message, to: SocketAddr) -> io::Result<()> {
        // Even a member on loopback can learn of other addresses, from its peers and from DNS.
        self.protection.check(to).map_err(io::Error::other)?;

        let datagram = self.keyring.seal(message, &mut self.buffer)?;
        self.socket.try_send_to(datagram, platform::destination(self.local, to))?;
        Ok(())
    }

    pub(crate) fn receive(&mut self) -> Received {
        // One byte more, to recognise datagrams that are too long.
        let mut datagram = [0; DATAGRAM_BYTES_MAX + 1];
        let (length, from) = match self.socket.try_recv_from(&mut datagram) {
            Ok(received) => received,
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Received::Empty,
            // Some systems report here that an earlier datagram was sent to a closed port.
            Err(_) => return Received::Nothing,
        };

        match self.keyring.open(&datagram[..length]) {
            Ok(message) => {
                self.datagrams.received += 1;
                Received::Message(message)
            }
            Err(reason) => {
                self.on_dropped(from, reason);
                Received::Nothing
            }
        }
    }

    fn on_dropped(&mut self, from: SocketAddr, reason: DropReason) {
        let counter = match reason {
            DropReason::Length => &mut self.datagrams.wrong_length,
            DropReason::Version => &mut self.datagrams.wrong_version,
            DropReason::Tag => &mut self.datagrams.wrong_tag,
            DropReason::NoKey | DropReason::Key => &mut self.datagrams.not_decrypted,
            DropReason::Plaintext => &mut self.datagrams.not_encrypted,
            DropReason::Message => &mut self.datagrams.not_decoded,
            DropReason::OtherSecret => &mut self.datagrams.other_secret,
        };
        count(counter, || tracing::warn!(%from, "ignored a datagram: {reason}"));

        match reason {
            DropReason::Tag | DropReason::NoKey | DropReason::Key | DropReason::Plaintext => self.hint(from),
            DropReason::OtherSecret => {}
            DropReason::Length | DropReason::Version | DropReason::Message => return,
        }
        // During a rotation, the peer may accept this member's datagrams, and so never send a hint.
        let _ = self.mismatches.send(from); // fails if no join is waiting
    }

    /// Notifies a process that its secret or key is wrong. Rate-limited, so that a flood is not reflected.
    fn hint(&mut self, to: SocketAddr) {
        if self.hinted.is_none_or(|last| last.elapsed() >= HINT_EVERY) {
            self.hinted = Some(Instant::now());
            let _ = self.socket.try_send_to(OTHER_SECRET, to); // the next datagram gets another one
        }
    }

    /// Sends the message to all addresses of a host that was looked up.
    pub(crate) fn send_found(&mut self, found: Lookup) {
        match found.addresses {
            Ok(addresses) => {
                for to in addresses {
                    self.send(&found.message, to);
                }
            }
            Err(error) => {
                let host = found.host;
                count(
                    &mut self.datagrams.unknown_host,
                    || tracing::warn!(host, %error, "cannot find a host"),
                );
            }
        }
    }
}

/// Logs only the first error of each kind, so that the log cannot be flooded.
fn count(counter: &mut u64, log: impl FnOnce()) {
    *counter += 1;
    if *counter == 1 {
        log();
    }
}

/// The result of a DNS lookup, and the message that waits for it.
pub(crate) struct Lookup {
    host: String,
    message: Message,
    addresses: io::Result<Vec<SocketAddr>>,
}

impl Lookup {
    /// How many addresses of one host are used.
    const ADDRESSES_MAX: usize = 32;

    pub(crate) async fn begin(host: String, message: Message) -> Self {
        let addresses =
            look_up(&host).await.map(|found| found.into_iter().take(Self::ADDRESSES_MAX).collect());
        Self { host, message, addresses }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use quorate_gossip::{
        Message,
        message::{Body, Incarnation, Status, Update},
    };
    use quorate_machine::NodeId;
    use tokio::{net::UdpSocket, sync::broadcast};

    use super::{Keyring, Protection, Transport};
    use crate::Config;

    #[tokio::test]
    async fn a_member_on_loopback_sends_nothing_unprotected_to_a_peer_beyond_it() {
        let sender = Update {
            node: NodeId(1),
            version: Incarnation { number: 1, life: 1 },
            status: Status::Up,
            by: NodeId(1),
            keys: 0,
            address: "127.0.0.1:9301".into(),
        };
        let message = Message { sender, sum: 0, body: Body::Ping(1), updates: Vec::new() };
        let plaintext = Config::new(1, "127.0.0.1:0", "a long random text");
        let short = Config::new(1, "127.0.0.1:0", "short").encrypt([1; 32]);

        for (config, cause) in [(plaintext, "must be encrypted"), (short, "at least 16 bytes")] {
            let socket = UdpSocket::bind(&config.listen).await.unwrap();
            socket.writable().await.unwrap();
            let local = socket.local_addr().unwrap();
            let mismatches = broadcast::Sender::new(1);
            let mut transport =
                Transport::new(socket, local, Keyring::new(&config), Protection::new(&config), mismatches);

            // This is no loopback address, but a datagram to it would only reach the socket above.
            let beyond = SocketAddr::from((Ipv4Addr::UNSPECIFIED, local.port()));
            let error = transport.try_send(&message, beyond).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");

            transport.send(&message, beyond);
            transport.send(&message, local);
            assert_eq!(transport.datagrams.unsent, 1);
            assert_eq!(transport.datagrams.sent, 1);
        }
    }
}
