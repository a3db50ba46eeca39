//! Decides whether a node may start with other members than its disk has recorded.
//!
//! The nodes restart one by one, so several lists are in use at a time, and no message says which one its sender has. A
//! removed node is stopped. Three rules then keep a read at `Majority` from missing a write at that level:
//!
//! | rule | without it |
//! |---|---|
//! | A start adds or removes one member. | Node 1 of three adds 4 and 5, and writes to them. Nodes 2 and 3 read. |
//! | A member is added only after the previous one has vouched, which shows that all members list that one. | Node 1 does the same in two starts, while nodes 2 and 3 keep their list. |
//! | Until this node vouches again, it removes less than a majority, apart from members that have responded. | Nodes 1 and 2 have a write. Node 3 removes one, and then the other. |

use alloc::vec::Vec;

use quorate_machine::{NodeId, OutboxOf};

use super::{config::Config, image::Image, record::Record, recover::RecoverError, state::Store};

/// Which further membership changes are safe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Margin {
    /// The member that was added last, until this node knows that it vouches. After a start with an empty disk, it is
    /// this node itself.
    pub(crate) joining: Option<NodeId>,
    /// How many more members can be removed, such that each majority since this node last vouched keeps one.
    pub(crate) removals: usize,
}

impl Margin {
    /// The margin of a node that has not vouched with this disk.
    pub(crate) const fn of_empty_disk(id: NodeId) -> Self {
        Self { joining: Some(id), removals: 0 }
    }

    /// The margin of a node that vouches with this many members. While one joins, others may still write without it.
    /// A single node is part of each majority until two members have joined.
    pub(crate) fn of_vouching(members: usize, joining: Option<NodeId>) -> Self {
        let established = members - usize::from(joining.is_some());
        Self { joining, removals: (established / 2).max(1) }
    }

    /// The node's peers change from `old` to `new`.
    pub(crate) fn on_change(&mut self, old: &[NodeId], new: &[NodeId]) {
        let removed = without(old, new);
        self.removals = self.removals.saturating_sub(removed.len());

        if self.joining.is_some_and(|id| removed.contains(&id)) {
            self.joining = None;
        }
        if let Some(added) = without(new, old).pop() {
            self.joining = Some(added);
        }
    }

    pub(crate) const fn record(self) -> Record {
        Record::Margin { joining: self.joining, removals: self.removals }
    }
}

fn without(ids: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    ids.iter().copied().filter(|id| !others.contains(id)).collect()
}

/// Checks the configured members against the recorded ones. An empty disk has none to compare with.
pub(crate) fn check_change(config: &Config, image: &Image) -> Result<(), RecoverError> {
    if image.origin.is_none() {
        return Ok(());
    }

    let mut recorded = image.others.clone();
    recorded.push(config.id);
    recorded.sort_unstable();

    let added = without(&config.members, &recorded);
    let removed = without(&recorded, &config.members);
    if added.len() + removed.len() > 1 {
        return Err(RecoverError::SeveralChanges { recorded, added, removed });
    }

    if let Some(&added) = added.first()
        && let Some(joining) = image.margin.joining
    {
        return Err(RecoverError::StillJoining { recorded, joining, added });
    }

    if let Some(&removed) = removed.first() {
        let may_have_last_replica = image.margin.removals == 0 && image.missing.contains(&removed);
        if may_have_last_replica && !config.lost.contains(&removed) {
            return Err(RecoverError::LastReplica { recorded, removed });
        }
    }
    Ok(())
}

impl Store {
    /// Whether the last membership change is complete, so that this node accepts any next one.
    pub(crate) fn is_settled(&self) -> bool {
        self.vouches() && self.disk.margin.joining.is_none()
    }

    /// Records that the joining member vouches, once this node includes such a response of it.
    pub(crate) fn finish_joining(&mut self, out: &mut OutboxOf<Self>) {
        let Some(joining) = self.disk.margin.joining else { return };
        let has_joined = self.peers.iter().any(|peer| peer.id == joining && peer.answered > 0);
        let is_recorded =
            self.unsynced.iter().any(|unsynced| matches!(unsynced.record, Record::Margin { .. }));

        if has_joined && self.vouches() && !is_recorded {
            let margin = Margin::of_vouching(self.config.members.len(), None);
            self.issue(margin.record(), out);
        }
    }
}
