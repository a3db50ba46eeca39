//! The four session guarantees, and sets of them.

/// A session guarantee (Terry, Demers, Petersen, Spreitzer, Theimer and Welch, *Session Guarantees for Weakly
/// Consistent Replicated Data*, PDIS 1994, §3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Guarantee {
    /// A read sees the earlier writes of its session.
    ReadYourWrites,
    /// A read sees everything that earlier reads of its session saw.
    MonotonicReads,
    /// A session that sees a write also sees the earlier writes of the same writer, in their order.
    MonotonicWrites,
    /// A session that sees a write also sees the writes that its writer had read before, in their order.
    WritesFollowReads,
}

impl Guarantee {
    /// All guarantees.
    pub const ALL: [Self; 4] =
        [Self::ReadYourWrites, Self::MonotonicReads, Self::MonotonicWrites, Self::WritesFollowReads];

    /// The name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "read your writes",
            Self::MonotonicReads => "monotonic reads",
            Self::MonotonicWrites => "monotonic writes",
            Self::WritesFollowReads => "writes follow reads",
        }
    }
}

/// A set of [session guarantees](Guarantee).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Guarantees(u8);

impl Guarantees {
    /// All guarantees.
    pub const ALL: Self = Self(0b1111);
    /// No guarantees.
    pub const NONE: Self = Self(0);

    /// Adds a guarantee.
    #[must_use]
    pub const fn with(self, guarantee: Guarantee) -> Self {
        Self(self.0 | 1 << guarantee as u8)
    }

    /// Removes a guarantee.
    #[must_use]
    pub const fn without(self, guarantee: Guarantee) -> Self {
        Self(self.0 & !(1 << guarantee as u8))
    }

    /// Whether the set contains this guarantee.
    pub const fn has(self, guarantee: Guarantee) -> bool {
        self.0 >> guarantee as u8 & 1 == 1
    }

    /// The guarantees in the set.
    pub fn iter(self) -> impl Iterator<Item = Guarantee> {
        Guarantee::ALL.into_iter().filter(move |guarantee| self.has(*guarantee))
    }

    /// All sets of guarantees, the smaller ones first.
    pub fn choices() -> impl Iterator<Item = Self> {
        let sets_of_size = |size| (0..=Self::ALL.0).filter(move |bits| bits.count_ones() == size).map(Self);
        (0..=Self::ALL.0.count_ones()).flat_map(sets_of_size)
    }
}
