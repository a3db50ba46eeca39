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
use crate::{id::CallId, request::BYTES_MAX, settings::NODES_MAX};

#[derive(Clone)]
pub(super) struct Peers {
    own: NodeId,
    pub(super) is_stopping: bool,
    /// Such a node reports itself as stopping, so that it leads nothing.
    pub(super) has_slow_disk: bool,
    /// The latest heartbeat of each responsive node, and when it arrived.
    heard: BTreeMap<NodeId, (Time, Heartbeat)>,
    /// The next batch for each node, and its size.
    unsent: BTreeMap<NodeId, (Vec<Item>, usize)>,
}

impl Peers {
    pub(super) const fn new(own: NodeId) -> Self {
        Self {
            own,
            is_stopping: false,
            has_slow_disk: false,
            heard: BTreeMap::new(),
            unsent: BTreeMap::new(),
        }
    }

    pub(super) fn health(&self) -> Health {
        let linked = self.links().flat_map(|(node, heartbeat)| heartbeat.links.iter().copied().chain([node]));
        let stopping = self.links().flat_map(|(_, heartbeat)| heartbeat.stopping.iter().copied());
        Health {
            reachable: linked.chain([self.own]).collect(),
            stopping: stopping.chain((self.is_stopping || self.has_slow_disk).then_some(self.own)).collect(),
        }
    }

    /// The nodes to which messages travel in both directions.
    fn links(&self) -> impl Iterator<Item = (NodeId, &Heartbeat)> {
        let heard = self.heard.iter().map(|(node, (_, heartbeat))| (*node, heartbeat));
        heard.filter(|(_, heartbeat)| heartbeat.hears.contains(&self.own))
    }

    pub(super) fn oldest_calls(&self) -> impl Iterator<Item = CallId> {
        self.heard.values().filter_map(|(_, heartbeat)| heartbeat.oldest)
    }

    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    pub(super) fn hear(&mut self, now: Time, from: NodeId, heartbeat: Heartbeat) {
        if self.heard.len() < 2 * NODES_MAX || self.heard.contains_key(&from) {
            self.heard.insert(from, (now, heartbeat));
        }
    }

    pub(super) fn forget_silent(&mut self, now: Time, timeout: Duration) {
        self.heard.retain(|_, (at, _)| now.since(*at) < timeout);
    }

    /// Sends heartbeats, also to nodes that send theirs but are not `known`: this node's table may be
    /// outdated.
    pub(super) fn beat(&self, known: &BTreeSet<NodeId>, oldest: Option<CallId>, out: &mut OutboxOf<Node>) {
        let (hears, links) =
            (self.heard.keys().copied().collect(), self.links().map(|(node, _)| node).collect());
        // Only a node's report about itself is relayed, so that it ends when that node restarts.
        let stopping = self.links().filter(|(node, it)| it.stopping.contains(node)).map(|(node, _)| node);
        let stopping = stopping.chain((self.is_stopping || self.has_slow_disk).then_some(self.own)).collect();
        let heartbeat = Heartbeat { hears, links, oldest, stopping };
        for to in known.union(&heartbeat.hears).filter(|to| **to != self.own) {
            out.send(*to, Message(Body::Heartbeat(heartbeat.clone())));
        }
    }

    pub(super) fn send(&mut self, to: NodeId, item: Item, out: &mut OutboxOf<Node>) {
        let (items, bytes) = self.unsent.entry(to).or_default();
        *bytes += item.bytes_bound();
        items.push(item);
        if *bytes >= BYTES_MAX {
            self.flush(out);
        }
    }

    pub(super) fn flush(&mut self, out: &mut OutboxOf<Node>) {
        // An old log may name an earlier replica on this node.
        for (to, (items, _)) in mem::take(&mut self.unsent).into_iter().filter(|(to, _)| *to != self.own) {
            out.send(self.next_hop(to), Message(Body::Items { from: self.own, to, items }));
        }
    }

    fn next_hop(&self, to: NodeId) -> NodeId {
        if self.heard.get(&to).is_some_and(|(_, heartbeat)| heartbeat.hears.contains(&self.own)) {
            return to;
        }
        self.links().find(|(_, heartbeat)| heartbeat.links.contains(&to)).map_or(to, |(node, _)| node)
    }
}
