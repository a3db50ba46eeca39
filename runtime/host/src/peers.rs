//! The other nodes: the host sends messages to them, and accepts their connections. The application may
//! change them at any time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_machine::NodeId;
use tokio::task::{AbortHandle, JoinSet};

use crate::{
    Address,
    transport::{Connector, Members, SendQueue},
};

/// The peers of a running host.
pub(crate) struct Peers {
    connector: Connector,
    known: BTreeMap<NodeId, Peer>,
    /// The members whose address the application does not know. Other members may report it.
    expected: BTreeSet<NodeId>,
    /// The outgoing connections. They end when this is dropped.
    connections: JoinSet<()>,
}

struct Peer {
    /// Where it may be, in the order in which they are tried.
    addresses: Vec<Address>,
    /// Whether only other peers know it yet, and not the application.
    is_introduced: bool,
    queue: Arc<SendQueue>,
    /// Whether messages were added in this turn.
    touched: bool,
    connection: AbortHandle,
}

/// A change of the peers that the application asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// With all its known addresses.
    Connect(NodeId, Vec<Address>),
    Disconnect(NodeId),
    KeepOnly(BTreeSet<NodeId>),
}

impl Peers {
    pub(crate) fn new(connector: Connector) -> Self {
        Self { connector, known: BTreeMap::new(), expected: BTreeSet::new(), connections: JoinSet::new() }
    }

    /// Must be called within a tokio runtime.
    pub(crate) fn apply(&mut self, change: Change) {
        match change {
            Change::Connect(peer, addresses) if addresses.is_empty() => self.expect(peer),
            Change::Connect(peer, addresses) => {
                self.connector.gate.allowlist.allow(peer);
                self.expected.remove(&peer);
                self.connect(peer, addresses, false);
            }
            Change::Disconnect(peer) => self.disconnect(peer),
            Change::KeepOnly(members) => {
                // A node that catches up applies old lists. The leader it learns from may be in none of them
                // yet, and only known by others.
                let is_gone = |peer: &NodeId, known: &Peer| !known.is_introduced && !members.contains(peer);
                let gone = self.known.iter().filter(|(peer, known)| is_gone(peer, known));
                for peer in gone.map(|(peer, _)| *peer).collect::<Vec<_>>() {
                    self.disconnect(peer);
                }
            }
        }

        self.advertise_members();
        while self.connections.try_join_next().is_some() {}
    }

    /// The queue of messages to a peer, which will be sent by [`flush`](Self::flush).
    pub(crate) fn queue(&mut self, peer: NodeId) -> Option<&SendQueue> {
        let peer = self.known.get_mut(&peer)?;
        peer.touched = true;
        Some(&peer.queue)
    }

    /// Wakes the connections that have new messages.
    pub(crate) fn flush(&mut self) {
        for peer in self.known.values_mut().filter(|peer| peer.touched) {
            peer.touched = false;
            peer.queue.flush();
        }
    }

    /// Also connects to the members that the application's peers know, for as long as they do.
    pub(crate) fn follow_advertisements(&mut self) {
        let changes = self.connector.facts.directory.as_ref().and_then(|directory| directory.take_changes());
        let Some(advertised) = changes else { return };
        let is_peer = |peer: &NodeId| self.known.get(peer).is_some_and(|known| !known.is_introduced);
        let members: Members = advertised
            .into_iter()
            .filter(|(peer, _)| is_peer(peer))
            .flat_map(|(_, members)| members)
            .collect();

        self.known.retain(|peer, known| !known.is_introduced || members.contains_key(peer));
        for (peer, address) in members {
            let is_expected = self.expected.contains(&peer);
            let is_known = self.known.get(&peer).is_some_and(|known| !known.is_introduced) && !is_expected;
            if !is_known && self.connector.gate.allowlist.includes(peer) {
                self.connect(peer, vec![address], !is_expected);
            }
        }

        let Self { known, expected, .. } = self;
        self.connector.gate.allowlist.retain(|peer| known.contains_key(&peer) || expected.contains(&peer));
        self.advertise_members();
    }

    /// Advertises the application's members to the peers.
    fn advertise_members(&self) {
        let Some(directory) = &self.connector.facts.directory else { return };
        let own = self.known.iter().filter(|(_, known)| !known.is_introduced);
        // The last address is the one that the members have agreed on.
        let own = own.filter_map(|(peer, known)| Some((*peer, known.addresses.last()?.clone())));
        directory.set_own(own.collect());
    }

    /// Accepts a member whose address the application does not know. An address that other members have
    /// reported stays valid after they are gone.
    fn expect(&mut self, peer: NodeId) {
        if peer == self.connector.gate.identity.node {
            return;
        }
        self.connector.gate.allowlist.allow(peer);
        let is_new = |known: &mut Peer| core::mem::take(&mut known.is_introduced);
        if self.known.get_mut(&peer).is_none_or(is_new) {
            self.expected.insert(peer);
        }
    }

    fn disconnect(&mut self, peer: NodeId) {
        self.connector.gate.allowlist.deny(peer);
        self.expected.remove(&peer);
        self.known.remove(&peer);
    }

    fn connect(&mut self, peer: NodeId, addresses: Vec<Address>, is_introduced: bool) {
        if peer == self.connector.gate.identity.node {
            self.connector.gate.allowlist.set_connected(peer, true);
            return;
        }
        if let Some(known) = self.known.get_mut(&peer).filter(|known| known.addresses == addresses) {
            known.is_introduced = is_introduced;
            return;
        }
        let limits = &self.connector.limits;
        let queue = Arc::new(SendQueue::new(limits.peer_queue_messages_max, limits.peer_queue_bytes_max));
        let connection = self.connections.spawn(self.connector.connect(peer, &addresses, Arc::clone(&queue)));
        self.known.insert(peer, Peer { addresses, is_introduced, queue, touched: false, connection });
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.connection.abort();
    }
}
