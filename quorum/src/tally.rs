use quorate_machine::NodeId;

use crate::{Voters, slots::Slots};

/// The state of an election. Once it is won or lost, no further vote changes it.
#[doc(alias = "VoteResult")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Outcome {
    /// A quorum has granted its votes.
    Won,
    /// So many voters have rejected the candidate that no quorum is possible any more.
    Lost,
    /// The outcome depends on the missing votes.
    Pending,
}

/// Counts the votes of one election as they arrive. Takes two words and allocates nothing.
///
/// Use one tally with the same [`Voters`] throughout, because it identifies them by their slots. If the
/// voters change, start a new one.
///
/// ```
/// use quorate_machine::NodeId;
/// use quorate_quorum::{Outcome, Tally, Voters};
///
/// let voters = Voters::majority([1, 2, 3].map(NodeId))?;
/// let mut tally = Tally::default();
/// assert!(tally.record(&voters, NodeId(1), true));
/// assert!(!tally.record(&voters, NodeId(1), false)); // the first vote stands
/// assert!(!tally.record(&voters, NodeId(9), true)); // not a voter
/// assert_eq!(tally.outcome(&voters), Outcome::Pending);
///
/// assert!(tally.record(&voters, NodeId(3), true));
/// assert_eq!(tally.outcome(&voters), Outcome::Won);
/// # Ok::<(), quorate_quorum::QuorumError>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Tally {
    granted: Slots,
    refused: Slots,
}

impl Tally {
    /// Records a vote. Returns whether it counts: only the first vote of a voter does.
    pub fn record(&mut self, voters: &Voters, node: NodeId, granted: bool) -> bool {
        let Some(slot) = voters.slot_of(node) else { return false };
        self.record_slot(slot, granted)
    }

    /// The state of the election.
    pub fn outcome(&self, voters: &Voters) -> Outcome {
        if voters.is_quorum(self.granted) {
            return Outcome::Won;
        }
        if voters.is_quorum(!self.refused) {
            return Outcome::Pending;
        }
        Outcome::Lost
    }

    /// The number of votes granted.
    pub const fn granted(&self) -> usize {
        self.granted.len()
    }

    pub(crate) fn record_slot(&mut self, slot: usize, granted: bool) -> bool {
        if (self.granted | self.refused).contains(slot) {
            return false;
        }
        let side = if granted { &mut self.granted } else { &mut self.refused };
        side.insert(slot)
    }
}
