//! Sends and receives messages over the socket, and looks up hosts that are known by name.
//!
//! Members tell each other IP addresses, never names. A name is looked up only for addresses that the program itself joins, anew each time, because the
//! host may have moved.

use std::{
    io::{self, ErrorKind},
    net::SocketAddr,
    time::{Duration, Instant},
};

use quorate_gossip::Message;
use tokio::{
    net::{UdpSocket, lookup_host},
    sync::broadcast,
};

use crate::{
    datagram::{DATAGRAM_BYTES_MAX, Flaw, Key, OTHER_SECRET},
    platform,
    view::Datagrams,
};

/// The shortest pause between two hints to processes with another secret.
const HINT_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Post {
    pub(crate) socket: UdpSocket,
    local: SocketAddr,
    key: Key,
    /// Further keys, for receiving only.
    accepted: Vec<Key>,
    /// Reports each address that says it has another secret.
    strangers: broadcast::Sender<SocketAddr>,
    datagram: Vec<u8>,
    pub(crate) datagrams: Datagrams,
    /// When a process with another secret was told so.
    hinted: Option<Instant>,
}

/// What [`Post::receive`] has found.
pub(crate) enum Received {
    Message(Message),
    /// A datagram without a message for this member, or an error.
    Nothing,
    /// No datagram waits.
    Empty,
}

impl Post {
    pub(crate) fn new(
        socket: UdpSocket,
        local: SocketAddr,
        key: Key,
        accepted: Vec<Key>,
        strangers: broadcast::Sender<SocketAddr>,
    ) -> Self {
        Self {
            socket,
            local,
            key,
            accepted,
            strangers,
            datagram: Vec::new(),
            datagrams: Datagrams::default(),
            hinted: None,
        }
    }

    /// Sends at once or not at all.
    pub(crate) fn send(&mut self, message: &Message, to: SocketAddr) {
        let is_sealed = self.key.seal(message, &mut self.datagram);
        debug_assert!(is_sealed, "the machine keeps messages small");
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
            // Some systems report here that an earlier datagram has found nobody.
            Err(_) => return Received::Nothing,
        };
        match self.open(&datagram[..length]) {
            Ok(message) => {
                self.datagrams.received += 1;
                Received::Message(message)
            }
            Err(flaw) => {
                let counter = match flaw {
                    Flaw::Length => &mut self.datagrams.wrong_length,
                    Flaw::Version => &mut self.datagrams.wrong_version,
                    Flaw::Tag => &mut self.datagrams.wrong_tag,
                    Flaw::Message => &mut self.datagrams.not_decoded,
                    Flaw::OtherSecret => &mut self.datagrams.other_secret,
                };
                count(counter, || tracing::warn!(%from, "ignored a datagram: {flaw}"));
                if flaw == Flaw::Tag {
                    self.hint(from);
                } else if flaw == Flaw::OtherSecret {
                    let _ = self.strangers.send(from); // fails if no join is waiting
                }
                Received::Nothing
            }
        }
    }

    fn open(&self, datagram: &[u8]) -> Result<Message, Flaw> {
        let mut results = [&self.key].into_iter().chain(&self.accepted).map(|key| key.open(datagram));
        results.find(|result| !matches!(result, Err(Flaw::Tag))).unwrap_or(Err(Flaw::Tag))
    }

    /// Tells a process that its secret is another one, but not in answer to every datagram of a flood.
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

/// Logs only the first of each kind, so that nobody can fill the log.
fn count(counter: &mut u64, log: impl FnOnce()) {
    *counter += 1;
    if *counter == 1 {
        log();
    }
}

/// The answer for a host's name, and the message that waits for it.
pub(crate) struct Lookup {
    host: String,
    message: Message,
    addresses: io::Result<Vec<SocketAddr>>,
}

impl Lookup {
    /// How many addresses of one host are used.
    const ADDRESSES_MAX: usize = 32;

    pub(crate) async fn begin(host: String, message: Message) -> Self {
        let addresses = lookup_host(&host).await.map(|found| found.take(Self::ADDRESSES_MAX).collect());
        Self { host, message, addresses }
    }
}
