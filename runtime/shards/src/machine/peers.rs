//! What all groups of a node share: failure detection by heartbeats, and the batching of messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    time::Duration,
};

use quorate_machine::{NodeId, OutboxOf, Time};

use super::{
    Message, Node,
    message::{Body, Heartbeat, Item},
    view::Health,
};
use crate::{Settings, id::CallId, request::BYTES_MAX, settings::NODES_MAX};

/// For how many election timeouts after its restart a node leads only groups that no other node can lead.
const PROBATION_TIMEOUTS: u32 = 3;
/// For how many election timeouts an incomplete message counts as contact: a group's `outcome_timeout`.
const PARTIAL_TIMEOUTS: u32 = 3;

#[derive(Clone)]
pub(super) struct Peers {
    own: NodeId,
    pub(super) is_stopping: bool,
    /// A node with a slow disk reports itself as stopping, so that it leads nothing.
    pub(super) has_slow_disk: bool,
    /// The responsive nodes.
    received: BTreeMap<NodeId, Received>,
    /// How often each known node has started, according to its heartbeats.
    starts: BTreeMap<NodeId, u64>,
    /// The nodes that have restarted recently, and when.
    restarted: BTreeMap<NodeId, Time>,
    unsent: BTreeMap<NodeId, Batch>,
}

/// A node's latest heartbeat.
#[derive(Clone)]
struct Received {
    at: Time,
    /// `at`, or when the bytes of a large message have stood in for a later heartbeat.
    contact_at: Time,
    heartbeat: Heartbeat,
}

/// The next message to a node.
#[derive(Clone, Default)]
struct Batch {
    items: Vec<Item>,
    bytes: usize,
}

impl Peers {
    pub(super) const fn new(own: NodeId) -> Self {
        Self {
            own,
            is_stopping: false,
            has_slow_disk: false,
            received: BTreeMap::new(),
            starts: BTreeMap::new(),
            restarted: BTreeMap::new(),
            unsent: BTreeMap::new(),
        }
    }

    pub(super) fn health(&self, congested: BTreeSet<NodeId>) -> Health {
        let mut reachable = BTreeSet::from([self.own]);
        let mut stopping = BTreeSet::new();
        for (node, heartbeat) in self.links() {
            reachable.insert(node);
            reachable.extend(&heartbeat.links);
            stopping.extend(&heartbeat.stopping);
        }
        if self.avoids_leading() {
            stopping.insert(self.own);
        }

        Health { reachable, stopping, restarted: self.restarted.keys().copied().collect(), congested }
    }

    const fn avoids_leading(&self) -> bool {
        self.is_stopping || self.has_slow_disk
    }

    /// The nodes to which messages travel in both directions, with their latest heartbeats.
    fn links(&self) -> impl Iterator<Item = (NodeId, &Heartbeat)> {
        let received = self.received.iter().map(|(node, received)| (*node, &received.heartbeat));
        received.filter(|(_, heartbeat)| heartbeat.hears.contains(&self.own))
    }

    pub(super) fn oldest_calls(&self) -> impl Iterator<Item = CallId> {
        self.received.values().filter_map(|received| received.heartbeat.oldest)
    }

    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    pub(super) fn on_heartbeat(&mut self, now: Time, from: NodeId, heartbeat: Heartbeat) {
        if self.received.len() >= 2 * NODES_MAX && !self.received.contains_key(&from) {
            return;
        }

        // A heartbeat has no start number until the start is on disk, so its absence also shows a restart.
        let start = heartbeat.oldest.map(|call| call.start);
        if self.starts.get(&from).is_some_and(|known| start.is_none_or(|start| start > *known)) {
            self.note_restart(now, from);
        }
        if let Some(start) = start.max(self.starts.get(&from).copied()) {
            self.starts.insert(from, start);
        }
        self.received.insert(from, Received { at: now, contact_at: now, heartbeat });
    }

    /// Heartbeats wait behind a large message, so its bytes stand in for them, for a limited time. Returns
    /// whether they do now, which is at most once per heartbeat.
    pub(super) fn on_partial_message(&mut self, now: Time, from: NodeId, settings: &Settings) -> bool {
        let Some(received) = self.received.get_mut(&from) else { return false };
        let is_plausible = now.since(received.at) < settings.election_timeout * PARTIAL_TIMEOUTS;
        let is_due = now.since(received.contact_at) >= settings.heartbeat;
        if !is_plausible || !is_due {
            return false;
        }

        received.contact_at = now;
        true
    }

    /// A node in a crash loop may never be unresponsive for long, but it loses all its leaderships at each
    /// restart.
    pub(super) fn note_restart(&mut self, now: Time, node: NodeId) {
        self.restarted.insert(node, now);
    }

    pub(super) fn expire(&mut self, now: Time, election_timeout: Duration) {
        self.received.retain(|_, received| now.since(received.contact_at) < election_timeout);
        self.restarted.retain(|_, at| now.since(*at) < election_timeout * PROBATION_TIMEOUTS);
    }

    /// Sends heartbeats, also to nodes that send theirs but are not `known`: this node's table may be
    /// outdated.
    pub(super) fn send_heartbeats(
        &mut self,
        known: &BTreeSet<NodeId>,
        oldest: Option<CallId>,
        out: &mut OutboxOf<Node>,
    ) {
        self.starts.retain(|node, _| known.contains(node));
        let hears = self.received.keys().copied().collect();
        let links = self.links().map(|(node, _)| node).collect();

        // Only a node's report about itself is relayed, so that it ends when that node restarts.
        let mut stopping = BTreeSet::new();
        for (node, heartbeat) in self.links() {
            if heartbeat.stopping.contains(&node) {
                stopping.insert(node);
            }
        }
        if self.avoids_leading() {
            stopping.insert(self.own);
        }

        let heartbeat = Heartbeat { hears, links, oldest, stopping };
        for &to in known.union(&heartbeat.hears) {
            if to != self.own {
                out.send(to, Message(Body::Heartbeat(heartbeat.clone())));
            }
        }
    }

    pub(super) fn send(&mut self, to: NodeId, item: Item, out: &mut OutboxOf<Node>) {
        let Batch { items, bytes } = self.unsent.entry(to).or_default();
        *bytes += item.bytes_bound();
        items.push(item);
        if *bytes >= BYTES_MAX {
            self.flush(out);
        }
    }

    pub(super) fn flush(&mut self, out: &mut OutboxOf<Node>) {
        for (to, Batch { items, .. }) in mem::take(&mut self.unsent) {
            // An old log may name an earlier replica on this node. Messages to it are dropped.
            if to == self.own {
                continue;
            }
            out.send(self.next_hop(to), Message(Body::Items { from: self.own, to, items }));
        }
    }

    /// The destination itself, or a relay if the direct link is broken.
    fn next_hop(&self, to: NodeId) -> NodeId {
        if self.received.get(&to).is_some_and(|received| received.heartbeat.hears.contains(&self.own)) {
            return to;
        }
        self.links().find(|(_, heartbeat)| heartbeat.links.contains(&to)).map_or(to, |(node, _)| node)
    }
}
