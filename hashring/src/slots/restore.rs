//! Restores and checks a slot table.

use alloc::vec::Vec;

use super::{Epoch, Slots, assign::AssignError};
use crate::nodes::{NodeIx, Nodes};

/// The stored parts do not form a slot table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidSlots {
    #[error("epoch {epoch} is the last one")]
    Epoch { epoch: Epoch },
    #[error("the runs cover {slots} of {count} slots")]
    Slots { slots: u64, count: u32 },
    #[error("the run that begins with slot {slot} is empty, or equals the next one")]
    Run { slot: u32 },
    #[error(transparent)]
    Replicas(AssignError),
    #[error("slot {slot} is assigned, but there are no nodes")]
    NoNodes { slot: u32 },
    #[error("slot {slot} cannot be pinned, or is out of order")]
    Pin { slot: u32 },
}

impl Slots {
    /// Restores a table from its parts.
    pub(crate) fn restored(
        mut self,
        epoch: Epoch,
        nodes: Nodes,
        runs: &[(u32, Vec<NodeIx>)],
        pinned: Vec<u32>,
    ) -> Result<Self, InvalidSlots> {
        const EPOCH_MAX: u64 = 1 << 63;

        let count = self.count();
        if epoch.get() > EPOCH_MAX {
            return Err(InvalidSlots::Epoch { epoch });
        }
        let slots = runs.iter().map(|&(length, _)| u64::from(length)).sum();
        if slots != u64::from(count) {
            return Err(InvalidSlots::Slots { slots, count });
        }

        self.epoch = epoch;
        self.nodes = nodes;

        let mut slot = 0;
        let mut before = None;
        for (length, replicas) in runs {
            if *length == 0 || before == Some(replicas) {
                return Err(InvalidSlots::Run { slot });
            }
            self.check_restored(slot, replicas)?;

            let end = slot.saturating_add(*length);
            for slot in slot..end {
                self.write(slot, replicas.iter().copied());
            }
            slot = end;
            before = Some(replicas);
        }

        for slot in pinned {
            let is_next = self.pinned.last().is_none_or(|&last| last < slot);
            if !is_next || self.replicas(slot).is_empty() {
                return Err(InvalidSlots::Pin { slot });
            }
            self.pinned.insert(slot);
        }
        Ok(self)
    }

    fn check_restored(&self, slot: u32, replicas: &[NodeIx]) -> Result<(), InvalidSlots> {
        if self.nodes.is_empty() {
            return if replicas.is_empty() { Ok(()) } else { Err(InvalidSlots::NoNodes { slot }) };
        }
        self.check_replicas(replicas).map_err(|reason| InvalidSlots::Replicas(AssignError { slot, reason }))
    }
}
