//! The consistency models for transactions, and the partial order of their strength.

use core::fmt;

/// A consistency model for transactions.
///
/// As in Elle, and unlike [`Level`](super::Level), a model includes sessions or real time only if its name
/// says so. `StrongSession…` models respect the order within each process, and the other strong and strict
/// ones respect real time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Model {
    /// Adya's PL-1.
    ReadUncommitted,
    /// Adya's PL-2.
    ReadCommitted,
    /// Adya's PL-CS: no lost updates.
    CursorStability,
    /// Cerone, Bernardi and Gotsman, CONCUR 2015.
    ReadAtomic,
    /// Cerone, Bernardi and Gotsman, CONCUR 2015.
    Causal,
    /// Adya's PL-2+: all reads of a transaction are consistent with each other.
    ConsistentView,
    /// Sovran et al., SOSP 2011.
    ParallelSnapshotIsolation,
    /// Burckhardt et al., ECOOP 2015.
    Prefix,
    /// Adya's PL-SI, without the order of starts in real time.
    SnapshotIsolation,
    /// Adya's PL-2.99.
    RepeatableRead,
    /// Adya's PL-3.
    Serializable,
    /// Read uncommitted that respects session order.
    StrongSessionReadUncommitted,
    /// Read committed that respects session order.
    StrongSessionReadCommitted,
    /// Consistent view that respects session order.
    StrongSessionConsistentView,
    /// Snapshot isolation that respects session order (Daudjee and Salem, VLDB 2006).
    StrongSessionSnapshotIsolation,
    /// Serializability that respects session order (Daudjee and Salem, ICDE 2004).
    StrongSessionSerializable,
    /// Read uncommitted that respects real time.
    StrongReadUncommitted,
    /// Read committed that respects real time.
    StrongReadCommitted,
    /// Consistent view that respects real time.
    StrongConsistentView,
    /// Snapshot isolation that respects real time.
    StrongSnapshotIsolation,
    /// Serializability that respects real time (Papadimitriou, JACM 1979).
    StrictSerializable,
}

/// Each model with its name and the models that it directly implies, in the order of the variants. An implied
/// model always has an earlier row.
const TABLE: [(Model, &str, &[Model]); 21] = {
    use Model as M;
    [
        (M::ReadUncommitted, "read-uncommitted", &[]),
        (M::ReadCommitted, "read-committed", &[M::ReadUncommitted]),
        (M::CursorStability, "cursor-stability", &[M::ReadCommitted]),
        (M::ReadAtomic, "read-atomic", &[M::ReadCommitted]),
        (M::Causal, "causal", &[M::ReadAtomic]),
        (M::ConsistentView, "consistent-view", &[M::CursorStability]),
        (M::ParallelSnapshotIsolation, "parallel-snapshot-isolation", &[M::Causal, M::ConsistentView]),
        (M::Prefix, "prefix", &[M::Causal]),
        (M::SnapshotIsolation, "snapshot-isolation", &[M::ParallelSnapshotIsolation, M::Prefix]),
        (M::RepeatableRead, "repeatable-read", &[M::CursorStability]),
        (M::Serializable, "serializable", &[M::SnapshotIsolation, M::RepeatableRead]),
        (M::StrongSessionReadUncommitted, "strong-session-read-uncommitted", &[M::ReadUncommitted]),
        (
            M::StrongSessionReadCommitted,
            "strong-session-read-committed",
            &[M::ReadCommitted, M::StrongSessionReadUncommitted],
        ),
        (
            M::StrongSessionConsistentView,
            "strong-session-consistent-view",
            &[M::ConsistentView, M::StrongSessionReadCommitted],
        ),
        (
            M::StrongSessionSnapshotIsolation,
            "strong-session-snapshot-isolation",
            &[M::SnapshotIsolation, M::StrongSessionConsistentView],
        ),
        (
            M::StrongSessionSerializable,
            "strong-session-serializable",
            &[M::Serializable, M::StrongSessionSnapshotIsolation],
        ),
        (M::StrongReadUncommitted, "strong-read-uncommitted", &[M::StrongSessionReadUncommitted]),
        (
            M::StrongReadCommitted,
            "strong-read-committed",
            &[M::StrongSessionReadCommitted, M::StrongReadUncommitted],
        ),
        (
            M::StrongConsistentView,
            "strong-consistent-view",
            &[M::StrongSessionConsistentView, M::StrongReadCommitted],
        ),
        (
            M::StrongSnapshotIsolation,
            "strong-snapshot-isolation",
            &[M::StrongSessionSnapshotIsolation, M::StrongConsistentView],
        ),
        (
            M::StrictSerializable,
            "strict-serializable",
            &[M::StrongSessionSerializable, M::StrongSnapshotIsolation],
        ),
    ]
};

/// For each model, itself and all weaker ones. This is the transitive closure of `TABLE`.
const WEAKER: [Models; TABLE.len()] = {
    let mut weaker = [Models::NONE; TABLE.len()];
    let mut row = 0;
    while row < TABLE.len() {
        let (model, _, implied) = TABLE[row];
        let mut set = Models::NONE.with(model);
        let mut column = 0;
        while column < implied.len() {
            set = set.union(weaker[implied[column] as usize]);
            column += 1;
        }
        weaker[row] = set;
        row += 1;
    }
    weaker
};

impl Model {
    /// All models. Each comes after the weaker ones.
    pub fn all() -> impl Iterator<Item = Self> {
        TABLE.iter().map(|(model, ..)| *model)
    }

    /// The usual name, such as `snapshot-isolation`.
    pub const fn name(self) -> &'static str {
        let (_, name, _) = TABLE[self as usize];
        name
    }

    /// The model with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|model| model.name() == name)
    }

    /// Whether this model allows only histories that the other one allows, too.
    pub const fn implies(self, other: Self) -> bool {
        WEAKER[self as usize].has(other)
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A set of models.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Models(u32);

impl Models {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// Adds a model.
    #[must_use]
    pub const fn with(self, model: Model) -> Self {
        Self(self.0 | 1 << model as u32)
    }

    /// The union of both sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Whether the set contains this model.
    pub const fn has(self, model: Model) -> bool {
        self.0 >> model as u32 & 1 == 1
    }

    /// Whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The models, the weaker ones first.
    pub fn iter(self) -> impl Iterator<Item = Model> {
        Model::all().filter(move |model| self.has(*model))
    }

    /// These models and all stronger ones. If a model is violated, so are these.
    #[must_use]
    pub fn and_stronger(self) -> Self {
        Model::all().filter(|model| self.iter().any(|weaker| model.implies(weaker))).collect()
    }

    /// The models that are not stronger than another one in the set.
    #[must_use]
    pub fn weakest(self) -> Self {
        let is_weakest = |model: &Model| !self.iter().any(|other| other != *model && model.implies(other));
        self.iter().filter(is_weakest).collect()
    }

    /// The models that are not weaker than another one in the set.
    #[must_use]
    pub fn strongest(self) -> Self {
        let is_strongest = |model: &Model| !self.iter().any(|other| other != *model && other.implies(*model));
        self.iter().filter(is_strongest).collect()
    }
}

impl FromIterator<Model> for Models {
    fn from_iter<I: IntoIterator<Item = Model>>(models: I) -> Self {
        models.into_iter().fold(Self::NONE, Self::with)
    }
}
