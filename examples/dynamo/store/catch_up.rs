//! A new process fetches its keys from each peer, one at a time, before it serves its clients.
//!
//! Repair would bring those keys too, but no node can tell when it has. A response to a client shows that the copies
//! of the previous process are restored, so the next node may be restarted.

use quorate_machine::{NodeId, OutboxOf};

use super::{
    super::message::{Message, Values},
    Store,
};

/// The progress with one peer.
#[derive(Clone, Debug)]
pub(super) struct Fetch {
    /// Each key has a new random id, so that a late or duplicated response fits none.
    request: u64,
    /// The latest key that has arrived.
    after: Option<String>,
}

impl Store {
    pub(super) fn fetch(&mut self, peer: NodeId, after: Option<String>, out: &mut OutboxOf<Self>) {
        let request = self.rng.draw();
        self.fetches.insert(peer, Fetch { request, after: after.clone() });
        out.send(peer, Message::Fetch { request, after });
    }

    pub(super) fn retry_fetches(&self, out: &mut OutboxOf<Self>) {
        for (peer, Fetch { request, after }) in self.fetches.clone() {
            out.send(peer, Message::Fetch { request, after });
        }
    }

    pub(super) fn on_fetch(&self, from: NodeId, request: u64, after: Option<&str>, out: &mut OutboxOf<Self>) {
        // The ring would not give it any key yet.
        if !self.peers.contains(from) {
            return;
        }

        // Until a key has reached its owners, any node may have had its other copy.
        let is_needed = |key: &&String| {
            let owners = self.peers.owners(key);
            owners.contains(&from) || !self.replica.is_repaired(key, &owners)
        };
        let response = match self.replica.keys_after(after).find(is_needed) {
            Some(key) => Message::Fetched { request, key: key.clone(), values: self.replica.get(key) },
            None => Message::FetchedAll { request, peers: self.peers.ids().collect() },
        };
        out.send(from, response);
    }

    pub(super) fn on_fetched(
        &mut self,
        from: NodeId,
        request: u64,
        key: String,
        values: &Values,
        out: &mut OutboxOf<Self>,
    ) {
        if self.awaits(from, request) {
            self.replica.merge(&key, values);
            self.fetch(from, Some(key), out);
        }
    }

    /// If gossip has yet to report one of the sender's peers, the fetch stays open, and is retried.
    pub(super) fn on_fetched_all(&mut self, from: NodeId, request: u64, peers: &[NodeId]) {
        let knows_all = peers.iter().all(|peer| *peer == self.id || self.peers.contains(*peer));
        if knows_all && self.awaits(from, request) {
            self.end_fetch(from);
        }
    }

    /// The peer has sent all its keys, or is gone. A node without peers has not found its cluster yet.
    pub(super) fn end_fetch(&mut self, peer: NodeId) {
        self.fetches.remove(&peer);
        if self.fetches.is_empty() && self.peers.ids().next().is_some() {
            self.has_caught_up = true;
        }
    }

    fn awaits(&self, peer: NodeId, request: u64) -> bool {
        self.fetches.get(&peer).is_some_and(|fetch| fetch.request == request)
    }
}
