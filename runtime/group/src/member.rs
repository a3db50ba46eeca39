use std::{
    collections::hash_map::RandomState,
    hash::{BuildHasher, Hasher},
    net::SocketAddr,
    time::Duration,
};

use bytes::Bytes;
use quorate_gossip::{Command, Gossip, Refusal};
use quorate_machine::{Durable, Time};
use tokio::{
    sync::{broadcast, mpsc, oneshot, watch},
    time::timeout,
};

use crate::{
    Config, Datagrams, Error, Event, View, address,
    datagram::{Key, MESSAGE_BYTES_MAX},
    event_loop::{Ask, EventLoop},
    platform,
    post::Post,
};

/// How many events may wait for the program.
const EVENTS_MAX: usize = 16_384;
/// How many commands may wait for the member.
const ASKS_MAX: usize = 64;
/// How many responses of other groups may wait for a join. If it misses one, it only waits longer.
const STRANGERS_MAX: usize = 64;

/// This process as a member of a group. Cheap to clone; all clones are the same member.
///
/// It runs as a task of the tokio runtime that has started it, until it [leaves](Self::leave) or all clones are dropped. The others
/// notice the latter only after a while, as if the process had crashed.
#[derive(Clone, Debug)]
pub struct Member {
    asks: mpsc::Sender<Ask>,
    view: watch::Receiver<View>,
    address: SocketAddr,
    strangers: broadcast::Sender<SocketAddr>,
}

impl Member {
    /// Starts a member that knows nobody yet, and returns it with the events about others.
    ///
    /// Read the events, or drop their receiver. If 16,384 of them are unread, the member stops listening until some are read, and the
    /// others take it for dead.
    ///
    /// # Errors
    /// If it cannot listen, or if the configuration is not valid.
    pub async fn start(config: Config) -> Result<(Self, mpsc::Receiver<Event>), Error> {
        let Config { listen, secret, accepted, mut gossip } = config;
        if secret.is_empty() || accepted.iter().any(String::is_empty) {
            return Err(Error::NoSecret);
        }
        if gossip.message_bytes_max > MESSAGE_BYTES_MAX {
            return Err(Error::Datagram { bytes: gossip.message_bytes_max, max: MESSAGE_BYTES_MAX });
        }
        address::require(&listen)?;
        let failed = |source| Error::Listen { address: listen.clone(), source };
        let socket = platform::bind(&listen).await.map_err(failed)?;
        let local = socket.local_addr().map_err(failed)?;
        let address = match std::str::from_utf8(&gossip.address) {
            Ok("") => local,
            address => address::find(address.unwrap_or_default(), local).await?,
        };
        if address.ip().is_unspecified() || address.port() == 0 {
            return Err(Error::Unspecified { address: address.to_string() });
        }
        gossip.address = address.to_string().into();
        // Until the runtime has seen that the socket is writable, it would refuse to send.
        socket.writable().await.map_err(failed)?;

        // Random at every start, because the machine tells a restarted member from its predecessor by it.
        let seed = RandomState::new().build_hasher().finish();
        let gossip = Gossip::recover(gossip, (), seed, Time::ZERO)?;
        let (asks_in, asks) = mpsc::channel(ASKS_MAX);
        let (events, events_out) = mpsc::channel(EVENTS_MAX);
        let first = View { group: gossip.summary(), datagrams: Datagrams::default() };
        let (view, view_out) = watch::channel(first);
        let strangers = broadcast::Sender::new(STRANGERS_MAX);
        let accepted = accepted.iter().map(|secret| Key::new(secret)).collect();
        let post = Post::new(socket, local, Key::new(&secret), accepted, strangers.clone());
        tokio::spawn(EventLoop::new(gossip, post, asks, events, view).run());
        Ok((Self { asks: asks_in, view: view_out, address, strangers }, events_out))
    }

    /// Where others reach this member.
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Meets the members at these addresses, each a host and a port. One that is up is enough, since it knows the others. Returns at once;
    /// [`Event::Up`] tells who is there.
    ///
    /// The member keeps the addresses, and tries them until one answers and whenever everybody seems gone. It looks up names anew each time,
    /// and tries all addresses that a name has.
    ///
    /// # Errors
    /// If something is not an address, or if there are more than 32.
    pub async fn join<A: AsRef<str>>(&self, addresses: impl IntoIterator<Item = A>) -> Result<(), Error> {
        let mut list = Vec::new();
        for address in addresses {
            address::require(address.as_ref())?;
            list.push(Bytes::copy_from_slice(address.as_ref().as_bytes()));
        }
        self.ask(Command::Join(list)).await
    }

    /// The same, but waits until a member answers, at most for this time. Returns how many others are known to be up by then. More may follow in a
    /// moment, and so may [`Event::Replaced`], if another member has this id.
    ///
    /// A response from a group with another secret ends the wait only if all addresses are IP addresses, and each has responded so.
    ///
    /// # Errors
    /// [`Error::NobodyAnswered`], [`Error::OtherSecret`] or [`Error::IdInUse`], besides those of [`join`](Self::join).
    pub async fn join_within<A: AsRef<str>>(
        &self,
        patience: Duration,
        addresses: impl IntoIterator<Item = A>,
    ) -> Result<usize, Error> {
        let addresses: Vec<String> =
            addresses.into_iter().map(|address| address.as_ref().to_owned()).collect();
        let (mut view, strangers) = (self.watch(), self.strangers.subscribe());
        let hints = view.borrow().datagrams.other_secret;
        self.join(&addresses).await?;
        let is_over = |view: &View| view.group.live > 0 || !view.group.is_member;
        let wait = async {
            tokio::select! {
                has_ended = async { view.wait_for(is_over).await.is_err() } => has_ended.then_some(Error::IdInUse),
                () = self.all_are_strangers(&addresses, strangers) => Some(Error::OtherSecret),
            }
        };
        let error = timeout(patience, wait).await.ok().flatten();
        let View { group, datagrams } = *view.borrow();
        if group.live > 0 {
            Ok(group.live)
        } else if !group.is_member {
            Err(Error::IdInUse)
        } else if let Some(error) = error {
            Err(error)
        } else if datagrams.other_secret > hints {
            Err(Error::OtherSecret)
        } else {
            Err(Error::NobodyAnswered)
        }
    }

    /// Returns once each address has reported another secret. A host name never has, because it can stand for further addresses.
    async fn all_are_strangers(&self, addresses: &[String], mut strangers: broadcast::Receiver<SocketAddr>) {
        let parsed = addresses.iter().map(|address| address.parse().ok().map(address::canonical));
        let mut open: Vec<_> =
            parsed.filter(|address| *address != Some(address::canonical(self.address))).collect();
        loop {
            // The channel stays open as long as `self`, so an error only says that responses were missed.
            let Ok(stranger) = strangers.recv().await else { continue };
            open.retain(|address| *address != Some(address::canonical(stranger)));
            if open.is_empty() {
                return;
            }
        }
    }

    /// Publishes a value under a key of this member. All members get it, also those that join later.
    ///
    /// # Errors
    /// If it does not fit into a datagram, or if this member publishes too much.
    pub async fn set(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<(), Error> {
        self.ask(Command::Set { key: key.into(), value: Some(value.into()) }).await
    }

    /// Takes back what this member has published under a key.
    ///
    /// # Errors
    /// If this member has left, or was replaced.
    pub async fn unset(&self, key: impl Into<Bytes>) -> Result<(), Error> {
        self.ask(Command::Set { key: key.into(), value: None }).await
    }

    /// Tells every member that is up, each once. Returns when all of them have heard it. A member that has just joined does not know all
    /// others for a moment, and reaches only those that it knows.
    ///
    /// # Errors
    /// If the message does not fit into a datagram, or if too many are on their way.
    pub async fn tell(&self, message: impl Into<Bytes>) -> Result<(), Error> {
        self.ask(Command::Tell(message.into())).await
    }

    /// Says goodbye. Returns when others have heard it, so that the process may end, or after one `probe_every` in any case.
    ///
    /// # Errors
    /// If this member has left before.
    pub async fn leave(&self) -> Result<(), Error> {
        self.ask(Command::Leave).await
    }

    /// The state of the group as this member knows it, and counts of datagrams, as they change.
    pub fn watch(&self) -> watch::Receiver<View> {
        self.view.clone()
    }

    async fn ask(&self, command: Command) -> Result<(), Error> {
        let (outcome, told) = oneshot::channel();
        self.asks.send(Ask { command, outcome }).await.map_err(|_| Refusal::Gone)?;
        Ok(told.await.unwrap_or(Err(Refusal::Gone))?)
    }
}
