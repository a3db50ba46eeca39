//! The exact shares of a ring.

use alloc::{vec, vec::Vec};

use super::Ring;
use crate::{
    hash::KeyHash,
    nodes::NodeIx,
    place::{Place as _, PlaceExt as _},
};

/// The hashes between two tokens, which all belong to one node. For the other replicas, pass [`RingArc::to`]
/// to [`PlaceExt::preferences_of`]: all hashes of an arc have the same preferences.
///
/// [`PlaceExt::preferences_of`]: crate::PlaceExt::preferences_of
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RingArc {
    /// The preceding token. It is outside of the arc, unless it equals [`RingArc::to`]: then the arc is the
    /// whole ring.
    pub after: u64,
    /// The token at the end of the arc, which belongs to it. If it is below [`RingArc::after`], the arc wraps
    /// around through 0.
    pub to: u64,
    /// The node that owns the hashes.
    pub owner: NodeIx,
}

impl RingArc {
    /// The number of hashes, at most 2⁶⁴.
    pub const fn len(&self) -> u128 {
        if self.after == self.to {
            return 1 << 64;
        }
        self.to.wrapping_sub(self.after) as u128
    }

    /// Always `false`.
    pub const fn is_empty(&self) -> bool {
        false
    }

    /// Whether the arc contains a hash.
    pub const fn contains(&self, hash: KeyHash) -> bool {
        let from_start = hash.get().wrapping_sub(self.after);
        self.after == self.to || (0 < from_start && from_start <= self.to.wrapping_sub(self.after))
    }
}

impl Ring {
    /// The arcs of the ring in order. The first one ends at the first token. Together they contain each hash
    /// once. If several nodes share a token, only the first by name has an arc.
    pub fn arcs(&self) -> impl Iterator<Item = RingArc> {
        let last = self.tokens.iter().last().map(|(token, _)| token);
        let mut before = None;
        self.tokens.iter().filter_map(move |(to, owner)| {
            let after = before.replace(to);
            if after == Some(to) {
                return None;
            }
            Some(RingArc { after: after.or(last)?, to, owner })
        })
    }

    /// For each [`NodeIx`], the number of hashes that have the node among their first `copies` preferences.
    /// Exact: for one replica the sum is 2⁶⁴. Takes one walk per token.
    pub fn shares(&self, copies: usize) -> Vec<u128> {
        let mut shares = vec![0; self.nodes().span()];
        for arc in self.arcs() {
            for node in self.preferences_of(KeyHash::new(arc.to)).take(copies) {
                if let Some(share) = shares.get_mut(node.index()) {
                    *share += arc.len();
                }
            }
        }
        shares
    }
}
