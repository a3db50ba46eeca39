//! The isolation levels that the solver checks.

use core::fmt;

/// An isolation level for which checking a history of registers is NP-complete: Biswas and Enea, *On the
/// Complexity of Checking Transactional Consistency*, OOPSLA 2019, §2.
///
/// As for a [`Level`](super::Level), there must be a total commit order that extends the session order and
/// puts writers before their readers. Each transaction reads its own writes and a *snapshot*, which is the
/// result of a prefix of the commit order. The snapshot must include the transactions that it reads from, and
/// the earlier ones of its session. The levels differ in what else it must include.
///
/// All levels use sessions. The strong ones also use real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Isolation {
    /// Nothing else. Updates may be lost.
    Prefix,
    /// Every earlier commit that writes a key which this transaction also writes.
    SnapshotIsolation,
    /// Like `SnapshotIsolation`, and every transaction that had ended before this one was invoked.
    StrongSnapshotIsolation,
    /// Every earlier commit.
    Serializable,
    /// Like `Serializable`. In addition, a transaction that ends before another is invoked also commits
    /// before it.
    StrictSerializable,
}

impl Isolation {
    /// All levels. Each comes after the weaker ones.
    pub const ALL: [Self; 5] = [
        Self::Prefix,
        Self::SnapshotIsolation,
        Self::StrongSnapshotIsolation,
        Self::Serializable,
        Self::StrictSerializable,
    ];

    /// Whether every history that satisfies this level also satisfies the other.
    pub const fn implies(self, other: Self) -> bool {
        match (self, other) {
            (Self::StrictSerializable, _) | (_, Self::Prefix) => true,
            (Self::Serializable, Self::StrongSnapshotIsolation) => false,
            // Otherwise the variants are declared in the order of their strength.
            (one, other) => one as u8 >= other as u8,
        }
    }

    /// The usual name, such as `snapshot-isolation`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Prefix => "prefix",
            Self::SnapshotIsolation => "snapshot-isolation",
            Self::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Self::Serializable => "serializable",
            Self::StrictSerializable => "strict-serializable",
        }
    }

    /// Whether the level uses real time.
    pub const fn is_real_time(self) -> bool {
        matches!(self, Self::StrongSnapshotIsolation | Self::StrictSerializable)
    }

    /// Whether a transaction may read at an earlier moment than its commit.
    pub(super) const fn has_snapshots(self) -> bool {
        !matches!(self, Self::Serializable | Self::StrictSerializable)
    }

    /// Whether two writers of one key exclude each other: the later one starts after the earlier one has
    /// committed.
    pub(super) const fn is_exclusive(self) -> bool {
        matches!(self, Self::SnapshotIsolation | Self::StrongSnapshotIsolation)
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
