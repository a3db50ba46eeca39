//! The options of the search, and the reductions that prune it.

/// An optimization that prunes the search. All are on by default. They never change a verdict, so turn them
/// off only for measurements and tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reduction {
    /// An operation that is read-only in every state is linearized as soon as it is legal. This is sound,
    /// because it can be moved there in any linearization.
    ReadsAtOnce,
    /// A pending operation that would not change the current state is not tried. This is sound, because it
    /// can be omitted.
    IdlePending,
    /// Of several equal pending operations, only the earliest is tried. This is sound, because they can be
    /// exchanged, and the earliest may be wherever a later one may.
    EqualPending,
    /// A configuration is skipped if an earlier one differs only in having linearized fewer pending
    /// operations. This is sound, because any continuation from here also works from there.
    Domination,
    /// Among pending operations whose effects [no operation on their key can
    /// distinguish](crate::Spec::unseen), only the earliest is tried, and never right after another of them.
    /// If they can be omitted, none is tried. This is sound, because they are interchangeable, and whatever
    /// can follow two of them can follow the first alone.
    UnseenPending,
    /// A configuration is skipped if a later operation could not [return its result](crate::Spec::may_show),
    /// given that everything before it only adds to the state. This is sound, because nothing can make that
    /// operation legal. If this ends the search before the violation is located, a second search finds the
    /// first return that cannot be linearized.
    LookAhead,
}

impl Reduction {
    /// All reductions.
    pub const ALL: [Self; 6] = [
        Self::ReadsAtOnce,
        Self::IdlePending,
        Self::EqualPending,
        Self::Domination,
        Self::UnseenPending,
        Self::LookAhead,
    ];
}

/// A set of [reductions](Reduction).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Reductions(u8);

impl Reductions {
    /// All reductions.
    pub const ALL: Self = Self(0b11_1111);
    /// No reductions.
    pub const NONE: Self = Self(0);

    /// Adds a reduction.
    #[must_use]
    pub const fn with(self, reduction: Reduction) -> Self {
        Self(self.0 | 1 << reduction as u8)
    }

    /// Removes a reduction.
    #[must_use]
    pub const fn without(self, reduction: Reduction) -> Self {
        Self(self.0 & !(1 << reduction as u8))
    }

    /// Whether the set contains this reduction.
    pub const fn has(self, reduction: Reduction) -> bool {
        self.0 >> reduction as u8 & 1 == 1
    }
}

/// Options for a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// The reductions to use.
    pub reductions: Reductions,
    /// Whether to use the specification's [shortcuts](crate::Spec::decide).
    pub shortcuts: bool,
    /// Whether the memo (the cache of visited configurations) compares complete configurations instead of
    /// 128-bit hashes (SipHash-1-3). With hashes, a search that caches m configurations reports a false
    /// violation with a probability of about m² / 2¹²⁹, which is below 10⁻²⁰ for m = 10⁹.
    pub exact: bool,
    /// How many configurations the memo of one key may hold. Beyond that, the verdict is unknown. Each takes
    /// 29 to 57 bytes, and 16 to 32 more with pending operations (if at most 64 operations are open at once).
    /// So with the default, a key takes 240 to 750 MB at most. Exact mode also stores the states.
    pub memo_entries_max: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { reductions: Reductions::ALL, shortcuts: true, exact: false, memo_entries_max: 1 << 23 }
    }
}
