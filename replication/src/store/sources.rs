//! Chooses the peers from which a gap is requested.
//!
//! All peers report the same gap, and each one that is asked sends a copy. A second copy of a few writes is
//! cheap, and hides a slow or lossy peer. A long gap, as after a partition, is worth the risk of waiting for one.

use quorate_machine::Time;

use super::{
    gaps::GapRequests,
    interval::Interval,
    state::{Peer, Store},
};

/// From how many peers a gap is requested concurrently, apart from those that are overdue.
const SOURCES_MAX: usize = 2;
/// A gap of more writes has only one source, if that is reliable.
const SHORT_GAP_MAX: u64 = 2;

const fn is_long(gap: Interval) -> bool {
    gap.last - gap.after > SHORT_GAP_MAX
}

impl Peer {
    fn requests_for(&self, gap: Interval) -> &GapRequests {
        if gap.origin.node == self.id { &self.own_gaps } else { &self.relayed_gaps }
    }
}

impl Store {
    /// Whether to request a gap from this peer, or to leave it to others.
    pub(crate) fn is_source(&self, now: Time, slot: usize, gap: Interval) -> bool {
        // Of three nodes, two must serve without delay whatever the third one does.
        if self.peers.len() <= SOURCES_MAX {
            return true;
        }
        if self.peers[slot].requests_for(gap).open_for(gap).is_some() {
            return true;
        }

        let mut sources = 0;
        for (other, peer) in self.peers.iter().enumerate().filter(|(other, _)| *other != slot) {
            let requests = peer.requests_for(gap);
            let requested = requests.open_for(gap);
            if requested.is_some() && !requests.is_overdue(now) {
                sources += 1;
            }

            // Authors take precedence, which spreads the gaps over all links.
            let has_long_gap =
                requested.is_some_and(is_long) || (is_long(gap) && self.author_offers(other, gap));
            if has_long_gap && requests.is_reliable(now) {
                return false;
            }
        }
        sources < SOURCES_MAX
    }

    /// Whether this peer is the author of a gap's writes, and can be asked for them.
    fn author_offers(&self, slot: usize, gap: Interval) -> bool {
        let peer = &self.peers[slot];
        let is_sender = self.download.as_ref().is_some_and(|download| download.slot == slot);
        if peer.id != gap.origin.node || is_sender {
            return false;
        }
        peer.state_to_repair().is_some_and(|state| state.get(gap.origin) > gap.after)
    }
}
