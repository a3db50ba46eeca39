//! Checks session guarantees when each response says which versions it covers. Each guarantee then says that
//! a read must cover certain writes, so no search is needed.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use thiserror::Error;

use super::guarantees::{Guarantee, Guarantees};
use crate::index::{Idx as _, IndexVec, index_type, indexes};

/// An operation of a session, in a store whose responses report the versions that they cover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionOp<K, V> {
    /// The session.
    pub session: u64,
    /// The key. If responses report versions of the whole store, use the same key for all operations. The
    /// guarantees then apply across keys.
    pub key: K,
    /// The operation.
    pub action: SessionAction<V>,
}

/// A write or a read, with its versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionAction<V> {
    /// The write installed this version.
    Wrote(V),
    /// The read's response covers these versions: it contains them, or later ones that replaced them.
    Saw(Vec<V>),
}

/// Why operations do not form a history of sessions. Operations are given by their indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum VersionError {
    /// Two writes of a key install the same version.
    #[error("operations {first} and {second} install the same version of the same key")]
    InstalledTwice {
        /// The first write.
        first: usize,
        /// The second write.
        second: usize,
    },
    /// A read covers a version that no write of its key installs.
    #[error("operation {read} covers a version that no write installs")]
    NeverInstalled {
        /// The read.
        read: usize,
    },
    /// There are more than 2³² − 1 operations.
    #[error("there are too many operations")]
    TooLong,
}

/// A read that violates a guarantee. Operations are given by their indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{}: {read} does not cover {write}, although {because} requires it", .guarantee.name())]
pub struct SessionViolation {
    /// The guarantee.
    pub guarantee: Guarantee,
    /// The read.
    pub read: usize,
    /// The write that the read should cover.
    pub write: usize,
    /// The operation that requires this. For read your writes, it is the missing write itself. For monotonic
    /// reads, it is the earlier read. For monotonic writes, it is a later write of the same session, which
    /// the read covers. For writes follow reads, it is a write that the read covers, and whose session had
    /// read the missing one before.
    pub because: usize,
}

/// A history of sessions with versions.
#[derive(Clone, Debug)]
pub struct VersionedHistory {
    programs: IndexVec<ProgramId, Program>,
    /// For each read, the writes of the versions that it covers. This is empty for a write.
    covered_writes: IndexVec<OpIndex, Vec<OpIndex>>,
    /// This is `None` for a read.
    write_contexts: IndexVec<OpIndex, Option<WriteContext>>,
}

index_type! {
    /// The index of an operation in the caller's list.
    struct OpIndex;
}

index_type! {
    /// A [`Program`].
    struct ProgramId;
}

/// The operations of one session on one key, in their order.
#[derive(Clone, Debug, Default)]
struct Program {
    ops: Vec<OpIndex>,
    writes: Vec<OpIndex>,
    /// The writes that its reads cover, in the order in which it first saw them.
    observed: Vec<OpIndex>,
    observed_set: BTreeSet<OpIndex>,
}

/// What came before a write in its program.
#[derive(Clone, Copy, Debug)]
struct WriteContext {
    program: ProgramId,
    /// The length of [`Program::writes`] at that time.
    write_count: usize,
    /// The length of [`Program::observed`] at that time.
    observed_count: usize,
}

/// A write that a read should cover, and the operation that requires it.
struct MissingWrite {
    write: OpIndex,
    because: OpIndex,
}

impl VersionedHistory {
    /// Creates a history. The operations of each session must be in order.
    ///
    /// # Errors
    /// If versions are not unique, or if no write installs a version that was read.
    pub fn new<K: Ord, V: Ord>(ops: &[SessionOp<K, V>]) -> Result<Self, VersionError> {
        if u32::try_from(ops.len()).is_err() {
            return Err(VersionError::TooLong);
        }

        let mut write_of_version: BTreeMap<(&K, &V), OpIndex> = BTreeMap::new();
        for (index, op) in indexes(ops.len()).zip(ops) {
            if let SessionAction::Wrote(version) = &op.action
                && let Some(first) = write_of_version.insert((&op.key, version), index)
            {
                return Err(VersionError::InstalledTwice { first: first.index(), second: index.index() });
            }
        }

        let mut history = Self {
            programs: IndexVec::new(),
            covered_writes: IndexVec::filled(Vec::new(), ops.len()),
            write_contexts: IndexVec::filled(None, ops.len()),
        };
        let mut program_ids: BTreeMap<(u64, &K), ProgramId> = BTreeMap::new();
        for (index, op) in indexes(ops.len()).zip(ops) {
            let program = *program_ids
                .entry((op.session, &op.key))
                .or_insert_with(|| history.programs.push(Program::default()));
            match &op.action {
                SessionAction::Wrote(_) => history.add_write(index, program),
                SessionAction::Saw(versions) => {
                    let writes =
                        versions.iter().map(|version| write_of_version.get(&(&op.key, version)).copied());
                    let Some(writes) = writes.collect() else {
                        return Err(VersionError::NeverInstalled { read: index.index() });
                    };
                    history.add_read(index, program, writes);
                }
            }
        }
        Ok(history)
    }

    fn add_write(&mut self, write: OpIndex, id: ProgramId) {
        let program = &mut self.programs[id];
        let context = WriteContext {
            program: id,
            write_count: program.writes.len(),
            observed_count: program.observed.len(),
        };
        self.write_contexts[write] = Some(context);
        program.writes.push(write);
        program.ops.push(write);
    }

    fn add_read(&mut self, read: OpIndex, id: ProgramId, covered_writes: Vec<OpIndex>) {
        let program = &mut self.programs[id];
        for write in &covered_writes {
            if program.observed_set.insert(*write) {
                program.observed.push(*write);
            }
        }
        program.ops.push(read);
        self.covered_writes[read] = covered_writes;
    }

    /// Checks these guarantees exactly. The time for a read is proportional to the versions that it and the
    /// previous read cover. For each session whose writes it covers, it takes at most the same time again.
    ///
    /// # Errors
    /// Returns the first missing write for each read and each guarantee that it violates.
    pub fn check(&self, guarantees: Guarantees) -> Result<(), Vec<SessionViolation>> {
        let mut violations = Vec::new();
        let mut last_covered_by = IndexVec::filled(None, self.covered_writes.len());
        for program in self.programs.iter() {
            let mut own_write_count = 0;
            let mut previous_read = None;
            for &op in &program.ops {
                if self.write_contexts[op].is_some() {
                    own_write_count += 1;
                    continue;
                }

                for write in &self.covered_writes[op] {
                    last_covered_by[*write] = Some(op);
                }
                let first_uncovered = |writes: &[OpIndex]| {
                    writes.iter().copied().find(|write| last_covered_by[*write] != Some(op))
                };

                for guarantee in guarantees.iter() {
                    let missing = match guarantee {
                        Guarantee::ReadYourWrites => first_uncovered(&program.writes[..own_write_count])
                            .map(|write| MissingWrite { write, because: write }),
                        Guarantee::MonotonicReads => previous_read.and_then(|because| {
                            Some(MissingWrite {
                                write: first_uncovered(&self.covered_writes[because])?,
                                because,
                            })
                        }),
                        Guarantee::MonotonicWrites | Guarantee::WritesFollowReads => {
                            self.missing_dependency(guarantee, op, first_uncovered)
                        }
                    };
                    if let Some(MissingWrite { write, because }) = missing {
                        violations.push(SessionViolation {
                            guarantee,
                            read: op.index(),
                            write: write.index(),
                            because: because.index(),
                        });
                    }
                }
                previous_read = Some(op);
            }
        }

        violations.sort_unstable_by_key(|violation| (violation.read, violation.guarantee));
        if violations.is_empty() { Ok(()) } else { Err(violations) }
    }

    /// Finds a write that a read must cover because it covers another one. Of each session, the latest
    /// covered write requires everything that the earlier ones do.
    fn missing_dependency(
        &self,
        guarantee: Guarantee,
        read: OpIndex,
        first_uncovered: impl Fn(&[OpIndex]) -> Option<OpIndex>,
    ) -> Option<MissingWrite> {
        let mut latest_covered: BTreeMap<ProgramId, OpIndex> = BTreeMap::new();
        for &write in &self.covered_writes[read] {
            let Some(context) = self.write_contexts[write] else { continue };
            let latest = latest_covered.entry(context.program).or_insert(write);
            *latest = write.max(*latest);
        }

        latest_covered.into_values().find_map(|because| {
            let context = self.write_contexts[because]?;
            let program = &self.programs[context.program];
            let dependencies = if guarantee == Guarantee::MonotonicWrites {
                &program.writes[..context.write_count]
            } else {
                &program.observed[..context.observed_count]
            };
            Some(MissingWrite { write: first_uncovered(dependencies)?, because })
        })
    }
}
