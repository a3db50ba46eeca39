//! Numbers the moves of a plan: from 0, change by change.

use alloc::vec::Vec;

use super::{Change, Plan, Region};

/// The numbers of each change's moves. They follow from the changes, so they are not serialized.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MoveNumbers {
    /// For each change, the number of moves in the changes before it.
    firsts: Vec<u32>,
    count: u32,
}

impl MoveNumbers {
    /// `None` if there are more than [`Plan::MOVES_MAX`] moves.
    pub(super) fn of<R: Region>(changes: &[Change<R>]) -> Option<Self> {
        let mut firsts = Vec::with_capacity(changes.len());
        let mut count = 0_u32;
        for change in changes {
            firsts.push(count);
            let moves = u32::try_from(change.moves().count()).ok()?;
            count = count.checked_add(moves)?;
        }

        (count <= Plan::<R>::MOVES_MAX).then_some(Self { firsts, count })
    }

    /// The number of moves in all changes.
    pub(super) const fn count(&self) -> u32 {
        self.count
    }

    /// The number at which the moves of a change begin; `None` if there is no such change.
    pub(super) fn first_of(&self, change: usize) -> Option<usize> {
        self.firsts.get(change).map(|&first| first as usize)
    }
}
