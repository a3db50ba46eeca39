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
    datagram::{DATAGRAM_BYTES_MAX, DropReason, Key, OTHER_SECRET},
    platform,
    view::Datagrams,
};

/// The minimum time between two wrong-secret hints.
const HINT_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Transport {
    pub(crate) socket: UdpSocket,
    local: SocketAddr,
    key: Key,
    /// Further keys, for receiving only.
    accepted: Vec<Key>,
    /// Reports each address that has sent a wrong-secret hint.
    hint_senders: broadcast::Sender<SocketAddr>,
    datagram: Vec<u8>,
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
        key: Key,
        accepted: Vec<Key>,
        hint_senders: broadcast::Sender<SocketAddr>,
    ) -> Self {
        Self {
            socket,
            local,
            key,
            accepted,
            hint_senders,
            datagram: Vec::new(),
            datagrams: Datagrams::default(),
            hinted: None,
        }
    }

    /// Sends without blocking, or drops the message.
    pub(crate) fn send(&mut self, message: &Message, to: SocketAddr) {
        let is_sealed = self.key.seal(message, &mut self.datagram);
        debug_assert!(is_sealed, "gossip limits the size of messages");
        match self.socket.try_send_to(&self.datagram, platform::destination(self.local, to)) {
            Ok(_) => self.datagrams.sent += 1,
            Err(error) => {
                count(&mut self.datagrams.unsent, || tracing::warn!(%to, %error, "cannot send a datagram"));
            }
        }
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
        match self.open(&datagram[..length]) {
            Ok(message) => {
                self.datagrams.received += 1;
                Received::Message(message)
            }
            Err(reason) => {
                let counter = match reason {
                    DropReason::Length => &mut self.datagrams.wrong_length,
                    DropReason::Version => &mut self.datagrams.wrong_version,
                    DropReason::Tag => &mut self.datagrams.wrong_tag,
                    DropReason::Message => &mut self.datagrams.not_decoded,
                    DropReason::OtherSecret => &mut self.datagrams.other_secret,
                };
                count(counter, || tracing::warn!(%from, "ignored a datagram: {reason}"));
                if reason == DropReason::Tag {
                    self.hint(from);
                } else if reason == DropReason::OtherSecret {
                    let _ = self.hint_senders.send(from); // fails if no join is waiting
                }
                Received::Nothing
            }
        }
    }

    fn open(&self, datagram: &[u8]) -> Result<Message, DropReason> {
        let mut results = [&self.key].into_iter().chain(&self.accepted).map(|key| key.open(datagram));
        results.find(|result| !matches!(result, Err(DropReason::Tag))).unwrap_or(Err(DropReason::Tag))
    }

    /// Notifies a process that its secret is wrong. Rate-limited, so that a flood is not reflected.
    fn hint(&mut self, to: SocketAddr) {
        if self.hinted.is_none_or(|last| last.elapsed() >= HINT_EVERY) {
            self.hinted = Some(Instant::now());
            let _ = self.socket.try_send_to(OTHER_SECRET, to); // the next datagram gets another one
        }
    }

    /// Sends the message to all addresses of a host that was looked up.
    pub(crate) fn send_found(&mut self, found: Lookup) {
        match found.addresses {
            Ok(addresses) => addresses.into_iter().for_each(|to| self.send(&found.message, to)),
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
