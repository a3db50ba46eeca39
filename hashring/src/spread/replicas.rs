//! The replicas of a key.

use smallvec::SmallVec;

use crate::nodes::NodeIx;

pub(super) type Places = SmallVec<Option<NodeIx>, 8>;

/// The nodes of the replicas, and the number of replicas that could not be placed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replicas {
    places: Places,
    shortfall: u16,
}

impl Replicas {
    pub(super) fn new(places: Places, wanted: u16) -> Self {
        let held = places.iter().flatten().count();
        let missing = usize::from(wanted).saturating_sub(held);
        Self { places, shortfall: u16::try_from(missing).unwrap_or(u16::MAX) }
    }

    /// The nodes, the most preferred first.
    pub fn nodes(&self) -> impl DoubleEndedIterator<Item = NodeIx> {
        self.places.iter().copied().flatten()
    }

    /// The node at each position: see [`Rule::positional`](crate::Rule::positional). Without that option no
    /// position is empty.
    pub fn places(&self) -> &[Option<NodeIx>] {
        &self.places
    }

    /// The number of replicas that could not be placed because the rule allows too few nodes.
    pub const fn shortfall(&self) -> u16 {
        self.shortfall
    }
}
