//! The voters of an epoch, each with the one write-ahead log (WAL) that counts for it.

use alloc::vec::Vec;
use core::{fmt, ops::Deref};

use quorate_machine::NodeId;
use quorate_quorum::{QuorumError, Voters};

use crate::shared::identity::{Peer, WalId};

/// The [`Voters`] of an epoch, to which this dereferences, and the write-ahead log (WAL) of each. A node with another
/// WAL is no voter.
///
/// If you store it in your own tables, keep its encoding, or else its [`peers`](Self::peers).
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Members {
    voters: Voters,
    /// By slot.
    wals: Vec<WalId>,
}

impl Members {
    /// A majority of these nodes with these WALs, given in any order.
    ///
    /// # Errors
    /// Those of [`Voters::majority`].
    pub fn new(peers: impl IntoIterator<Item = Peer>) -> Result<Self, QuorumError> {
        let mut peers: Vec<Peer> = peers.into_iter().collect();
        peers.sort_unstable();
        let voters = Voters::majority(peers.iter().map(|peer| peer.node))?;
        Ok(Self { voters, wals: peers.iter().map(|peer| peer.wal).collect() })
    }

    /// Voters whose WALs all have the id zero, such as those that a release before 0.2 has stored.
    pub fn without_wal_ids(voters: Voters) -> Self {
        Self::with(voters, |_| WalId::ZERO)
    }

    /// Joint voters must have only the id zero, because no encoding has more.
    pub(crate) fn with(voters: Voters, wal_of: impl Fn(NodeId) -> WalId) -> Self {
        Self { wals: voters.ids().iter().map(|node| wal_of(*node)).collect(), voters }
    }

    /// The voters without their WALs.
    pub const fn voters(&self) -> &Voters {
        &self.voters
    }

    /// The WAL of `node`, if that is a voter.
    #[inline]
    pub fn wal(&self, node: NodeId) -> Option<WalId> {
        self.peers().find(|peer| peer.node == node).map(|peer| peer.wal)
    }

    /// The voters with their WALs, sorted by id.
    #[inline]
    pub fn peers(&self) -> impl Iterator<Item = Peer> {
        self.voters.ids().iter().zip(&self.wals).map(|(&node, &wal)| Peer { node, wal })
    }

    /// The slot of a voter, if it has the WAL that is named here.
    #[inline]
    pub(crate) fn slot_of_peer(&self, peer: Peer) -> Option<usize> {
        let slot = self.voters.slot_of(peer.node)?;
        if self.wals.get(slot) == Some(&peer.wal) { Some(slot) } else { None }
    }

    pub(crate) fn has_wal_ids(&self) -> bool {
        self.wals.iter().any(|wal| *wal != WalId::ZERO)
    }
}

impl Deref for Members {
    type Target = Voters;

    #[inline]
    fn deref(&self) -> &Voters {
        &self.voters
    }
}

impl fmt::Debug for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.has_wal_ids() {
            return self.voters.fmt(f);
        }
        f.debug_map().entries(self.peers().map(|peer| (peer.node, peer.wal))).finish()
    }
}
