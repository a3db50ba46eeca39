//! The logs that leaders have proposed. Each leader extends a log that it has adopted, so together they form
//! a tree with one branch per ballot. A log is a path in that tree, and its last id stands for all of it,
//! compacted or not.
//!
//! An *epoch* is a stretch of the log with the same voters. It is identified by the index of the membership
//! change that begins it, and the first epoch by `Index::ZERO`.

use std::collections::BTreeMap;

use litemap::LiteMap;
use quorate_machine::NodeId;
use quorate_paxos::{
    log::{Entries, Index, LogId, Members},
    synod::Ballot,
};

pub(super) struct History {
    /// The voters of the first epoch.
    pub(super) initial: Members,
    pub(super) branches: BTreeMap<Ballot, Branch>,
    /// The longest log that a leader has committed.
    pub(super) chosen: LogId,
    /// The voters of each later epoch, according to the membership changes in the chosen log.
    pub(super) epochs: BTreeMap<Index, Members>,
}

/// What the leader of one ballot has proposed, and the votes for it.
#[derive(Default)]
pub(super) struct Branch {
    /// The epoch in which the leader was elected.
    pub(super) epoch: Index,
    /// The log that the leader has adopted in phase 1. The branch forks from the tree at its end.
    pub(super) adopted: LogId,
    /// The adopted log, followed by the leader's own entries.
    pub(super) log: LogId,
    /// The voters that the leader's last own entry sets, if that is a membership change.
    pub(super) change: Option<Members>,
    /// The prefix of `log` that this leader has committed.
    pub(super) committed: LogId,
    /// The index that each node has acknowledged, as far as the leader has received that.
    pub(super) votes: LiteMap<NodeId, Index>,
}

impl History {
    pub(super) fn new(initial: Members) -> Self {
        Self { initial, branches: BTreeMap::new(), chosen: LogId::ZERO, epochs: BTreeMap::new() }
    }

    /// The prefix of `log` up to `index`. `None` if it is shorter, or no leader has proposed it.
    pub(super) fn prefix(&self, mut log: LogId, index: Index) -> Option<LogId> {
        // Walk towards the root, until a branch has `index` among its leader's own entries.
        while index > Index::ZERO && index <= log.index {
            let branch = self.branches.get(&log.ballot)?;
            let was_proposed = log.index <= branch.log.index;
            if !was_proposed {
                return None;
            }
            if branch.adopted.index < index {
                return Some(LogId { ballot: log.ballot, index });
            }
            log = branch.adopted;
        }
        (index == Index::ZERO).then_some(LogId::ZERO)
    }

    pub(super) fn extends(&self, log: LogId, prefix: LogId) -> bool {
        self.prefix(log, prefix.index) == Some(prefix)
    }

    pub(super) fn is_chosen(&self, log: LogId) -> bool {
        self.extends(self.chosen, log)
    }

    /// Whether this log conflicts with the chosen log: neither is a prefix of the other.
    pub(super) fn is_superseded(&self, log: LogId) -> bool {
        !self.is_chosen(log) && !self.extends(log, self.chosen)
    }

    /// The voters that the last entry of `log` sets, if it is a membership change.
    pub(super) fn change(&self, log: LogId) -> Option<&Members> {
        let branch = self.branches.get(&log.ballot)?;
        // A leader proposes nothing after a membership change, so only the end of a branch can be one.
        if branch.log == log { branch.change.as_ref() } else { None }
    }

    /// The epoch that follows the chosen entry at `index`.
    pub(super) fn epoch_after(&self, index: Index) -> Index {
        self.epochs.range(..=index).next_back().map_or(Index::ZERO, |(since, _)| *since)
    }

    pub(super) fn voters(&self, epoch: Index) -> &Members {
        self.epochs.get(&epoch).unwrap_or(&self.initial)
    }
}

/// The ids of these entries, of which the first has the index `first`.
pub(super) fn ids(first: Index, entries: &Entries) -> impl Iterator<Item = LogId> {
    (0..).zip(entries.iter()).map(move |(nth, entry)| LogId { ballot: entry.ballot, index: first.plus(nth) })
}
