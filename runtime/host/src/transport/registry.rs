//! The peers whose connections are accepted, and what this node knows of its connections to them.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    net::IpAddr,
    sync::{Mutex, MutexGuard, PoisonError},
};

use quorate_machine::NodeId;
use tokio::sync::watch;

use super::handshake::{Introduction, Refusal};

/// The peers whose connections are accepted, each with its newest ones. The event loop changes them while
/// connections are accepted.
#[derive(Debug, Default)]
pub(crate) struct PeerRegistry(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    allowed: BTreeMap<NodeId, PeerConnection>,
    /// Peers that the application has removed. Others may not know that yet.
    denied: BTreeSet<NodeId>,
}

/// The newest incarnation and connection of one data directory. A new connection ends the one before it.
#[derive(Debug, Default)]
struct Latest {
    incarnation: u64,
    source: Option<IpAddr>,
    /// The number of the connection. It has a receiver while the connection is open.
    connection: watch::Sender<u64>,
}

#[derive(Debug)]
struct PeerConnection {
    /// By the directory that the introduction names. So a second process with the peer's id neither displaces the member,
    /// nor keeps it out.
    latest: BTreeMap<Option<[u8; 8]>, Latest>,
    /// Whether the peer runs a version that is not supported.
    is_unsupported: bool,
    /// Whether this node is connected to the peer.
    is_connected: bool,
    /// Changes when the peer's system no longer answers.
    unresponsive: watch::Sender<()>,
    /// Changes when the peer connects.
    accepted: watch::Sender<()>,
}

impl PeerRegistry {
    /// Accepts connections of this peer from now on.
    pub(crate) fn allow(&self, peer: NodeId) {
        let mut registry = self.lock();
        registry.denied.remove(&peer);
        registry.allow(peer);
    }

    /// Accepts connections of a peer that another one knows, unless the application has removed it.
    pub(crate) fn introduce(&self, peer: NodeId) {
        let mut registry = self.lock();
        if !registry.denied.contains(&peer) {
            registry.allow(peer);
        }
    }

    /// Rejects this peer from now on. Its connection closes, because the sender that it watches is dropped.
    pub(crate) fn deny(&self, peer: NodeId) {
        let mut registry = self.lock();
        registry.denied.insert(peer);
        registry.allowed.remove(&peer);
    }

    /// Rejects the peers for which `stays` is false, until they are allowed or introduced again.
    pub(crate) fn retain(&self, stays: impl Fn(NodeId) -> bool) {
        self.lock().allowed.retain(|peer, _| stays(*peer));
    }

    pub(crate) fn includes(&self, peer: NodeId) -> bool {
        self.lock().allowed.contains_key(&peer)
    }

    /// Registers a new connection from a peer, and closes the previous one of its directory. The caller must close the new
    /// connection when the returned receiver sees a change.
    pub(crate) fn register(
        &self,
        introduction: &Introduction,
        source: Option<IpAddr>,
    ) -> Result<watch::Receiver<u64>, Refusal> {
        let mut registry = self.lock();
        let state = registry.allowed.get_mut(&introduction.from()).ok_or(Refusal::Stranger)?;
        state.latest.retain(|_, latest| !latest.connection.is_closed());
        let latest = state.latest.entry(introduction.directory()).or_default();
        if introduction.incarnation() < latest.incarnation {
            return Err(Refusal::OldIncarnation);
        }

        // If the peer has restarted or moved without closing its connection, the outgoing one is dead too.
        let has_changed = introduction.incarnation() > latest.incarnation || source != latest.source;
        if has_changed && !latest.connection.is_closed() {
            state.unresponsive.send_replace(());
        }

        latest.incarnation = introduction.incarnation();
        latest.source = source;
        state.accepted.send_replace(());
        latest.connection.send_modify(|number| *number = number.wrapping_add(1));
        Ok(latest.connection.subscribe())
    }

    /// Records whether the peer runs a version that is not supported.
    pub(crate) fn set_unsupported(&self, peer: NodeId, is_unsupported: bool) {
        if let Some(state) = self.lock().allowed.get_mut(&peer) {
            state.is_unsupported = is_unsupported;
        }
    }

    pub(crate) fn is_unsupported(&self, peer: NodeId) -> bool {
        self.lock().allowed.get(&peer).is_some_and(|state| state.is_unsupported)
    }

    /// Resets the peer's incarnation, because the newest connection came from a node with the same id in
    /// another cluster. That node's higher incarnation would cause the real peer to be rejected.
    pub(crate) fn forget_incarnation(&self, peer: NodeId) {
        if let Some(state) = self.lock().allowed.get_mut(&peer) {
            state.latest.entry(None).or_default().incarnation = 0;
        }
    }

    /// Records whether this node has an outgoing connection to the peer.
    pub(crate) fn set_connected(&self, peer: NodeId, is_connected: bool) {
        if let Some(state) = self.lock().allowed.get_mut(&peer) {
            state.is_connected = is_connected;
        }
    }

    /// Whether this node has an outgoing connection to the peer.
    pub(crate) fn is_connected(&self, peer: NodeId) -> bool {
        self.lock().allowed.get(&peer).is_some_and(|state| state.is_connected)
    }

    /// The peers that this node is not connected to.
    pub(crate) fn disconnected(&self) -> Vec<NodeId> {
        let registry = self.lock();
        registry.allowed.iter().filter(|(_, state)| !state.is_connected).map(|(peer, _)| *peer).collect()
    }

    pub(crate) fn has_peers(&self) -> bool {
        !self.lock().allowed.is_empty()
    }

    /// Whether the peer has an open connection to this node.
    pub(crate) fn has_incoming(&self, peer: NodeId) -> bool {
        self.lock().allowed.get(&peer).is_some_and(PeerConnection::has_incoming)
    }

    /// The peers that this node is connected to, but that have no connection to it.
    pub(crate) fn one_way(&self) -> Vec<NodeId> {
        let registry = self.lock();
        let peers = registry.allowed.iter().filter(|(_, state)| state.is_connected && !state.has_incoming());
        peers.map(|(peer, _)| *peer).collect()
    }

    /// Reports that the peer's operating system no longer responds on the incoming connection.
    pub(crate) fn report_unresponsive(&self, peer: NodeId) {
        if let Some(state) = self.lock().allowed.get(&peer) {
            state.unresponsive.send_replace(());
        }
    }

    /// Waits until the peer's system no longer answers.
    pub(crate) async fn until_unresponsive(&self, peer: NodeId) {
        self.until_signal(peer, |state| &state.unresponsive).await;
    }

    /// Waits until the next connection from the peer is accepted.
    pub(crate) async fn until_accepted(&self, peer: NodeId) {
        self.until_signal(peer, |state| &state.accepted).await;
    }

    async fn until_signal(&self, peer: NodeId, signal: fn(&PeerConnection) -> &watch::Sender<()>) {
        let signal = self.lock().allowed.get(&peer).map(|state| signal(state).subscribe());
        let Some(mut signal) = signal else { return pending().await };
        if signal.changed().await.is_err() {
            // The peer was removed, so `Peers` ends this connection.
            pending::<()>().await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PeerConnection {
    fn has_incoming(&self) -> bool {
        self.latest.values().any(|latest| !latest.connection.is_closed())
    }
}

impl Entries {
    fn allow(&mut self, peer: NodeId) {
        let new = || PeerConnection {
            latest: BTreeMap::new(),
            is_unsupported: false,
            is_connected: false,
            unresponsive: watch::Sender::new(()),
            accepted: watch::Sender::new(()),
        };
        self.allowed.entry(peer).or_insert_with(new);
    }
}

#[cfg(test)]
mod tests {
    use std::{future::ready, pin::pin};

    use super::{Introduction, NodeId, PeerRegistry};
    use crate::Identity;

    #[tokio::test]
    async fn a_peer_whose_system_is_unresponsive_is_reported_once() {
        let registry = PeerRegistry::default();
        let peer = NodeId(2);
        registry.allow(peer);
        registry.report_unresponsive(peer);
        let mut until_unresponsive = pin!(registry.until_unresponsive(peer));
        tokio::select! {
            biased;
            () = &mut until_unresponsive => panic!("that was before this connection"),
            () = ready(()) => {}
        }
        registry.report_unresponsive(peer);
        until_unresponsive.await;
    }

    #[test]
    fn an_earlier_incarnation_is_rejected_only_while_a_later_one_is_connected() {
        let registry = PeerRegistry::default();
        let identity = Identity { cluster: "test".into(), node: NodeId(2) };
        let register = |incarnation| {
            registry.register(&Introduction::new(&identity, None, incarnation, NodeId(1)), None)
        };
        registry.allow(identity.node);

        let later = register(3).unwrap();
        assert!(register(2).is_err());
        drop(later);
        register(2).unwrap();
    }

    #[test]
    fn a_removed_peer_is_accepted_again_only_if_it_is_allowed() {
        let registry = PeerRegistry::default();
        let peer = NodeId(2);
        registry.introduce(peer);
        assert!(registry.includes(peer));
        registry.deny(peer);
        registry.introduce(peer);
        assert!(!registry.includes(peer));
        registry.allow(peer);
        assert!(registry.includes(peer));
    }
}
