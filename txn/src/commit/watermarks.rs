//! Tracks which transactions of a coordinator each participant must still remember. `docs/design/two-phase-commit.md`
//! has a worked example.

use alloc::collections::BTreeSet;

use quorate_machine::NodeId;

/// The participants that must not forget a transaction yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Needed {
    /// With cooperative termination, a participant that has forgotten a transaction reports it as aborted. So
    /// none may forget a commit before all have acknowledged it.
    ByAll,
    /// Without it, a participant may forget a transaction as soon as the coordinator needs no reply from it.
    By(NodeId),
}

/// The numbers of the open transactions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Watermarks(BTreeSet<(Needed, u64)>);

impl Watermarks {
    pub(super) fn hold(&mut self, number: u64, nodes: impl Iterator<Item = NodeId>, is_cooperative: bool) {
        if is_cooperative {
            self.0.insert((Needed::ByAll, number));
        } else {
            self.0.extend(nodes.map(|node| (Needed::By(node), number)));
        }
    }

    pub(super) fn release(&mut self, number: u64, needed: Needed) {
        self.0.remove(&(needed, number));
    }

    /// The oldest transaction that `node` must remember.
    pub(super) fn oldest(&self, node: NodeId) -> Option<u64> {
        let first = |needed| self.0.range((needed, 0)..=(needed, u64::MAX)).next().map(|(_, number)| *number);
        first(Needed::ByAll).into_iter().chain(first(Needed::By(node))).min()
    }
}
