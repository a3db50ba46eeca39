//! Mass failure. If most members have crashed, so have most of those that a node picks at random for gossip
//! and indirect probes. The survivors would not share their suspicions, and each would conclude from the
//! missing nacks that it is slow itself.
//!
//! So a node whose probes keep failing also turns to the members that it has last received from. A nack then
//! shows that the problem is not local.
//!
//! Probes also keep failing if links are broken, but then the suspects refute. In that case a node must not
//! hurry, and must send its updates more often, because few of the copies find a path to the other side.

use alloc::vec::Vec;

use quorate_machine::{NodeId, Rng};

use super::Table;

/// How many of the latest senders are remembered.
const SENDERS_MAX: usize = 3;
/// From this score on, most members seem to be unreachable.
const SCORE_THRESHOLD: u32 = 2;
const SCORE_MAX: u32 = 6;
/// For how many probes a refutation counts as recent.
const REFUTATION_PROBES: u32 = 8;

/// The evidence that most members are unreachable, and which ones are not.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Outage {
    /// It rises with each failed probe, and falls with each successful one.
    score: u32,
    /// The number of probes until the latest refutation is no longer recent.
    refutation_ttl: u32,
    /// The most recent first.
    senders: Vec<NodeId>,
}

impl Outage {
    pub(super) const fn is_widespread(&self) -> bool {
        self.score >= SCORE_THRESHOLD
    }

    pub(super) const fn has_recent_refutation(&self) -> bool {
        self.refutation_ttl > 0
    }

    /// A suspect has turned out to be alive, so the failed probes are no evidence of crashes.
    pub(super) const fn note_refutation(&mut self) {
        self.score = 0;
        self.refutation_ttl = REFUTATION_PROBES;
    }

    pub(super) fn note_probe(&mut self, is_acked: bool) {
        self.refutation_ttl = self.refutation_ttl.saturating_sub(1);
        self.score = if is_acked { self.score.saturating_sub(1) } else { SCORE_MAX.min(self.score + 1) };
    }

    pub(super) fn note_sender(&mut self, id: NodeId) {
        self.senders.retain(|sender| *sender != id);
        self.senders.insert(0, id);
        self.senders.truncate(SENDERS_MAX);
    }

    /// Up to `count` live members other than `except`, for gossip or indirect probes. At least one is random,
    /// so that the survivors find each other.
    pub(super) fn pick_peers(
        &self,
        table: &Table,
        rng: &mut Rng,
        count: usize,
        except: Option<NodeId>,
    ) -> Vec<NodeId> {
        if !self.is_widespread() {
            return table.sample(rng, count, except);
        }

        let is_usable = |id: &NodeId| Some(*id) != except && table.is_live(*id);
        let senders = self.senders.iter().copied().filter(is_usable);
        let mut peers: Vec<NodeId> = senders.take(count.saturating_sub(1)).collect();
        for id in table.sample(rng, count - peers.len(), except) {
            if !peers.contains(&id) {
                peers.push(id);
            }
        }
        peers
    }
}
