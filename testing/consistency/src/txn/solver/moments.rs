//! The nodes of the solver's graph, which are the moments at which transactions take effect.
//!
//! At a level with snapshots, each transaction has two moments: it reads at its start, and writes at its
//! commit. At the other levels, it does both at a single moment, which counts as its start and as its commit.

use crate::index::index_type;

index_type! {
    /// The index of a transaction among those that committed. A `TxnId` counts the others too.
    pub(super) struct TxnIndex;
}

index_type! {
    /// The start or the commit of a transaction.
    pub(super) struct MomentId;
}

/// Converts between transactions and their moments.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moments {
    /// Whether the start and the commit of a transaction are different moments.
    pub(super) is_split: bool,
    pub(super) txn_count: usize,
}

impl Moments {
    pub(super) const fn count(self) -> usize {
        if self.is_split { self.txn_count * 2 } else { self.txn_count }
    }

    pub(super) const fn start(self, txn: TxnIndex) -> MomentId {
        MomentId(if self.is_split { txn.0 * 2 } else { txn.0 })
    }

    pub(super) const fn commit(self, txn: TxnIndex) -> MomentId {
        MomentId(if self.is_split { txn.0 * 2 + 1 } else { txn.0 })
    }

    pub(super) const fn txn(self, moment: MomentId) -> TxnIndex {
        TxnIndex(if self.is_split { moment.0 / 2 } else { moment.0 })
    }

    pub(super) const fn is_start(self, moment: MomentId) -> bool {
        !self.is_split || moment.0.is_multiple_of(2)
    }

    pub(super) const fn is_commit(self, moment: MomentId) -> bool {
        !self.is_split || moment.0 % 2 == 1
    }
}
