//! Where a key belongs. The ring has the members that gossip reports, and a φ detector watches each of them.
//!
//! Gossip takes several seconds to declare a node dead, because the keys then move. φ suspects it after about
//! one second, which only makes requests skip it.

use std::{collections::BTreeMap, time::Duration};

use quorate_hashring::NodeMap;
use quorate_machine::{NodeId, Time};
use quorate_phi_detector::{Detector, Threshold};

const REPLICATION_FACTOR: usize = 3;
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug)]
pub(crate) struct Peers {
    /// The peers and this node.
    ring: NodeMap<NodeId>,
    detectors: BTreeMap<NodeId, Detector>,
}

impl Peers {
    pub(super) fn new(own: NodeId) -> Self {
        Self { ring: NodeMap::from_iter([(own.to_string(), own)]), detectors: BTreeMap::new() }
    }

    pub(super) fn add(&mut self, now: Time, peer: NodeId) {
        if self.ring.insert(peer.to_string(), peer).is_err() {
            return; // it is in the ring already
        }

        let detector = Detector::for_interval(HEARTBEAT_INTERVAL, now).expect("a valid interval");
        self.detectors.insert(peer, detector);
    }

    pub(super) fn remove(&mut self, peer: NodeId) {
        if self.detectors.remove(&peer).is_some() {
            self.ring.remove(&peer.to_string());
        }
    }

    pub(super) fn on_heartbeat(&mut self, now: Time, peer: NodeId) {
        if let Some(detector) = self.detectors.get_mut(&peer) {
            detector.heartbeat(now);
        }
    }

    pub(super) fn contains(&self, peer: NodeId) -> bool {
        self.detectors.contains_key(&peer)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> {
        self.detectors.keys().copied()
    }

    /// The nodes on which a key belongs: the first three after it on the ring.
    pub(crate) fn owners(&self, key: &str) -> Vec<NodeId> {
        self.ring.preference_list(key).copied().take(REPLICATION_FACTOR).collect()
    }

    /// The nodes that a request uses. The next node on the ring stands in for a suspected owner (a sloppy quorum).
    pub(crate) fn replicas(&self, now: Time, key: &str) -> Vec<NodeId> {
        let nodes = self.ring.preference_list(key).copied();
        nodes.filter(|node| !self.is_suspected(now, *node)).take(REPLICATION_FACTOR).collect()
    }

    fn is_suspected(&self, now: Time, node: NodeId) -> bool {
        let Some(detector) = self.detectors.get(&node) else { return false };
        !detector.is_available(now, &Threshold::default())
    }
}
