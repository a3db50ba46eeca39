//! The logs that leaders have proposed. Each leader extends a log that it has adopted, so together they form
//! a tree with one branch per ballot. A log is a path in that tree, and its last id stands for all of it,
//! compacted or not.

use std::collections::BTreeMap;

use litemap::LiteMap;
use quorate_machine::NodeId;
use quorate_paxos::{
    log::{Entries, Index, LogId},
    synod::Ballot,
};
use quorate_quorum::Voters;

pub(super) struct History {
    initial: Voters,
    pub(super) branches: BTreeMap<Ballot, Branch>,
    /// The longest log that a leader has committed.
    pub(super) chosen: LogId,
    /// The membership changes in that log.
    pub(super) epochs: BTreeMap<Index, Voters>,
}

/// What the leader of one ballot has proposed, and the votes for it.
#[derive(Default)]
pub(super) struct Branch {
    pub(super) epoch: Index,
    /// The log that it has adopted in phase 1.
    pub(super) found: LogId,
    /// That log with the leader's own entries.
    pub(super) log: LogId,
    /// The voters that its last own entry sets, if that is a membership change.
    pub(super) change: Option<Voters>,
    pub(super) committed: LogId,
    /// The acknowledgements that have reached the leader.
    pub(super) votes: LiteMap<NodeId, Index>,
}

impl History {
    pub(super) fn new(initial: Voters) -> Self {
        Self { initial, branches: BTreeMap::new(), chosen: LogId::ZERO, epochs: BTreeMap::new() }
    }

    /// The prefix of `log` up to `index`. `None` if it is shorter, or no leader has proposed it.
    pub(super) fn prefix(&self, mut log: LogId, index: Index) -> Option<LogId> {
        while index > Index::ZERO && index <= log.index {
            let branch = self.branches.get(&log.ballot).filter(|branch| log.index <= branch.log.index)?;
            if branch.found.index < index {
                return Some(LogId { ballot: log.ballot, index });
            }
            log = branch.found;
        }
        (index == Index::ZERO).then_some(LogId::ZERO)
    }

    pub(super) fn extends(&self, log: LogId, prefix: LogId) -> bool {
        self.prefix(log, prefix.index) == Some(prefix)
    }

    pub(super) fn is_chosen(&self, log: LogId) -> bool {
        self.extends(self.chosen, log)
    }

    /// Whether another entry is chosen in the place of one of this log's.
    pub(super) fn is_superseded(&self, log: LogId) -> bool {
        !self.is_chosen(log) && !self.extends(log, self.chosen)
    }

    /// The voters that the last entry of `log` sets, if it is a membership change.
    pub(super) fn change(&self, log: LogId) -> Option<&Voters> {
        self.branches.get(&log.ballot).filter(|branch| branch.log == log)?.change.as_ref()
    }

    /// The epoch that follows the chosen entry at `index`.
    pub(super) fn epoch_after(&self, index: Index) -> Index {
        self.epochs.range(..=index).next_back().map_or(Index::ZERO, |(since, _)| *since)
    }

    pub(super) fn voters(&self, epoch: Index) -> &Voters {
        self.epochs.get(&epoch).unwrap_or(&self.initial)
    }
}

/// The ids of the entries from index `first` on.
pub(super) fn ids(first: Index, entries: &Entries) -> impl Iterator<Item = LogId> {
    (0..).zip(entries.iter()).map(move |(nth, entry)| LogId { ballot: entry.ballot, index: first.plus(nth) })
}
