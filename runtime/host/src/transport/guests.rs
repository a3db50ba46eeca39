//! The peers whose connections are accepted, and what this node knows of its connections to them.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    sync::{Mutex, MutexGuard, PoisonError},
};

use quorate_machine::NodeId;
use tokio::sync::watch;

use super::handshake::{Introduction, Refusal};

/// The peers whose connections are accepted, each with its newest one. The event loop changes them while
/// connections are accepted.
#[derive(Debug, Default)]
pub(crate) struct Guests(Mutex<List>);

#[derive(Debug, Default)]
struct List {
    invited: BTreeMap<NodeId, Newest>,
    /// Peers that the application has removed. Others may not know that yet.
    expelled: BTreeSet<NodeId>,
}

/// The newest incarnation and connection of a peer. A new connection ends the one before it.
#[derive(Debug)]
struct Newest {
    incarnation: u64,
    /// The number of the connection.
    connection: watch::Sender<u64>,
    /// Whether this node is connected to the peer.
    is_reached: bool,
    /// Changes when the peer's system no longer answers.
    silence: watch::Sender<()>,
}

impl Guests {
    /// Accepts connections of this peer from now on.
    pub(crate) fn invite(&self, peer: NodeId) {
        let mut guests = self.lock();
        guests.expelled.remove(&peer);
        guests.invite(peer);
    }

    /// Accepts connections of a peer that another one knows, unless the application has removed it.
    pub(crate) fn introduce(&self, peer: NodeId) {
        let mut guests = self.lock();
        if !guests.expelled.contains(&peer) {
            guests.invite(peer);
        }
    }

    /// Rejects this peer from now on. Its connection closes, because the sender that it watches is dropped.
    pub(crate) fn expel(&self, peer: NodeId) {
        let mut guests = self.lock();
        guests.expelled.insert(peer);
        guests.invited.remove(&peer);
    }

    /// Rejects all others, until they are invited or introduced again.
    pub(crate) fn retain(&self, stays: impl Fn(NodeId) -> bool) {
        self.lock().invited.retain(|peer, _| stays(*peer));
    }

    pub(crate) fn includes(&self, peer: NodeId) -> bool {
        self.lock().invited.contains_key(&peer)
    }

    /// Ends the peer's connection before this one. The returned value changes when this one has to end, too.
    pub(crate) fn enter(&self, introduction: &Introduction) -> Result<watch::Receiver<u64>, Refusal> {
        let mut guests = self.lock();
        let newest = guests.invited.get_mut(&introduction.from()).ok_or(Refusal::Stranger)?;
        if introduction.incarnation() < newest.incarnation {
            return Err(Refusal::OldIncarnation);
        }
        newest.incarnation = introduction.incarnation();
        newest.connection.send_modify(|number| *number = number.wrapping_add(1));
        Ok(newest.connection.subscribe())
    }

    /// The newest connection is not from this peer, but from a node with the same id in another cluster. Its
    /// incarnation must not keep the peer out.
    pub(crate) fn forget_incarnation(&self, peer: NodeId) {
        if let Some(newest) = self.lock().invited.get_mut(&peer) {
            newest.incarnation = 0;
        }
    }

    /// This node is connected to the peer from now on, or no longer.
    pub(crate) fn reach(&self, peer: NodeId, is_reached: bool) {
        if let Some(newest) = self.lock().invited.get_mut(&peer) {
            newest.is_reached = is_reached;
        }
    }

    /// The peers that this node is not connected to.
    pub(crate) fn unreached(&self) -> Vec<NodeId> {
        let guests = self.lock();
        guests.invited.iter().filter(|(_, newest)| !newest.is_reached).map(|(peer, _)| *peer).collect()
    }

    /// The peer's system no longer answers on the connection from it.
    pub(crate) fn miss(&self, peer: NodeId) {
        if let Some(newest) = self.lock().invited.get(&peer) {
            newest.silence.send_replace(());
        }
    }

    /// Waits until the peer's system no longer answers.
    pub(crate) async fn missed(&self, peer: NodeId) {
        let silence = self.lock().invited.get(&peer).map(|newest| newest.silence.subscribe());
        let Some(mut silence) = silence else { return pending().await };
        if silence.changed().await.is_err() {
            // The peer was removed, so `Peers` ends this connection.
            pending::<()>().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, List> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl List {
    fn invite(&mut self, peer: NodeId) {
        let new = || Newest {
            incarnation: 0,
            connection: watch::channel(0).0,
            is_reached: false,
            silence: watch::channel(()).0,
        };
        self.invited.entry(peer).or_insert_with(new);
    }
}

#[cfg(test)]
mod tests {
    use std::{future::ready, pin::pin};

    use super::{Guests, NodeId};

    #[tokio::test]
    async fn a_peer_whose_system_is_silent_is_missed_once() {
        let (guests, peer) = (Guests::default(), NodeId(2));
        guests.invite(peer);
        guests.miss(peer);
        let mut missed = pin!(guests.missed(peer));
        tokio::select! {
            biased;
            () = &mut missed => panic!("that was before this connection"),
            () = ready(()) => {}
        }
        guests.miss(peer);
        missed.await;
    }

    #[test]
    fn what_the_application_has_removed_returns_only_if_it_is_invited() {
        let (guests, peer) = (Guests::default(), NodeId(2));
        guests.introduce(peer);
        assert!(guests.includes(peer));
        guests.expel(peer);
        guests.introduce(peer);
        assert!(!guests.includes(peer));
        guests.invite(peer);
        assert!(guests.includes(peer));
    }
}
