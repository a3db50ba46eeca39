//! The id of a broadcast, together with a range of positions on the hash ring.

use quorate_machine::NodeId;

/// Identifies a broadcast, and the range of members to which the receiver must deliver it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct BroadcastId {
    /// The node that started the broadcast.
    pub origin: NodeId,
    /// The origin's process id.
    pub life: u32,
    /// The sequence number of the broadcast in that process.
    pub number: u64,
    /// The first position of the range, on the ring of hashed ids.
    pub first: u64,
    /// The last position of the range, inclusive.
    pub last: u64,
}

impl BroadcastId {
    /// Whether the range is one position, and so has at most one member.
    pub(super) const fn is_single(&self) -> bool {
        self.first == self.last
    }

    pub(super) const fn covers(&self, other: &Self) -> bool {
        self.first <= other.first && other.last <= self.last
    }

    pub(super) fn contains(&self, position: u64) -> bool {
        (self.first..=self.last).contains(&position)
    }

    pub(super) fn overlaps_any(&self, others: &[Self]) -> bool {
        others.iter().any(|other| self.first <= other.last && other.first <= self.last)
    }

    /// The same broadcast for one position.
    pub(super) const fn only(self, at: u64) -> Self {
        Self { first: at, last: at, ..self }
    }

    /// The same broadcast for another range; `None` if that is empty.
    fn part(self, first: u64, last: u64) -> Option<Self> {
        (first <= last).then_some(Self { first, last, ..self })
    }

    pub(super) fn halves(self) -> impl Iterator<Item = Self> {
        let middle = self.first + (self.last - self.first) / 2;
        let upper = middle.checked_add(1).and_then(|begin| self.part(begin, self.last));
        [self.part(self.first, middle), upper].into_iter().flatten()
    }

    /// Splits the range so that position `at` is a range of its own.
    pub(super) fn cut_out(self, at: u64) -> impl Iterator<Item = Self> {
        let lower = at.checked_sub(1).and_then(|end| self.part(self.first, end.min(self.last)));
        let alone = self.contains(at).then_some(self.only(at));
        let upper = at.checked_add(1).and_then(|begin| self.part(begin.max(self.first), self.last));
        [lower, alone, upper].into_iter().flatten()
    }
}
