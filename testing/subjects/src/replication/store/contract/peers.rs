//! What a node certainly knows about its peers, from the messages that it has received.
//!
//! These are lower bounds. The node may know more, for example from a message that has waited for other writes.

use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_replication::{Dot, store::Message};

use super::replica::{Replica, Writes};
use crate::replication::scripted::{IS_NEW_DISK, KIND_SHIFT, PROBE};

/// The knowledge of one process.
#[derive(Debug, Default)]
pub(super) struct Peers {
    /// For the round of each probe, the step in which it was first sent.
    probes: BTreeMap<u64, u64>,
    peers: BTreeMap<NodeId, Peer>,
}

#[derive(Debug, Default)]
struct Peer {
    /// The writes that count as stored on it.
    acknowledged: Writes,
    /// The writes that it has, as far as they count for reads. `None` if that is uncertain.
    readable: Option<Writes>,
    /// The step that has sent the latest probe for which it has vouched, or 0.
    probed_in: u64,
    /// The round of the latest probe that an earlier disk of it may have responded to.
    discarded: u64,
}

const fn is_probe(round: u64) -> bool {
    round >> KIND_SHIFT == PROBE >> KIND_SHIFT
}

impl Peers {
    pub(super) fn on_send(&mut self, step: u64, message: &Message) {
        let Message::Ask { round, .. } = message else { return };
        if is_probe(*round) {
            self.probes.entry(round & !IS_NEW_DISK).or_insert(step);
        }
    }

    /// Call it when older messages may have been completed, whose states then replace the latest ones.
    pub(super) fn forget_readable(&mut self) {
        for peer in self.peers.values_mut() {
            peer.readable = None;
        }
    }

    /// The peer's disk may be new, so only later probes count.
    fn discard_responses(&mut self, from: NodeId) {
        let peer = self.peers.entry(from).or_default();
        peer.probed_in = 0;
        peer.discarded = self.probes.last_key_value().map_or(0, |(round, _)| *round);
    }

    /// The number of peers that have acknowledged this write.
    pub(super) fn count_storing(&self, dot: Dot) -> usize {
        self.peers.values().filter(|peer| peer.acknowledged.contains(dot)).count()
    }

    /// The number of peers that have responded to a probe from after this step, and that have these writes.
    pub(super) fn count_responding(&self, step: u64, dots: &[Dot]) -> usize {
        let responding = self.peers.values().filter(|peer| peer.probed_in > step);
        let states = responding.filter_map(|peer| peer.readable.as_ref());
        states.filter(|writes| dots.iter().all(|dot| writes.contains(*dot))).count()
    }
}

impl Replica {
    pub(super) fn on_message(&mut self, from: NodeId, message: &Message) {
        if matches!(message, Message::Ask { round, .. } | Message::Answer { round, .. } if round & IS_NEW_DISK != 0)
        {
            self.peers.discard_responses(from);
        }

        let writes = match message {
            // It may have been sent again, with the clock of an earlier state or of another node.
            Message::Answer { round, .. } if !is_probe(*round) => {
                let peer = self.peers.peers.entry(from).or_default();
                peer.acknowledged = Writes::default();
                peer.readable = None;
                return;
            }
            Message::Tell(changes) | Message::Answer { changes, .. } => Writes::of(&changes.seen),
            Message::Have { seen } | Message::Ask { seen, .. } => Writes::of(seen),
        };

        // Otherwise the message may wait for this node's disk before it counts for reads.
        let state = self.state();
        let counts_now = self.unsynced.is_empty() && state.vouches && state.writes.includes(&writes);

        let peer = self.peers.peers.entry(from).or_default();
        peer.readable = if counts_now { Some(writes.clone()) } else { None };
        peer.acknowledged = writes;

        let Message::Answer { round, vouches: true, .. } = message else { return };
        let Some(sent_in) = self.peers.probes.get(round) else { return };
        if counts_now && *round > peer.discarded {
            peer.probed_in = peer.probed_in.max(*sent_in);
        }
    }
}
