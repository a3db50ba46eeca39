use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{operation::Operation, query::Query};

/// An optimistic transaction: operations and queries that are executed atomically if the watched keys have
/// not changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Transaction {
    /// The watched keys, with the versions that they must still have. Otherwise nothing is done.
    pub unchanged: Vec<(Bytes, Version)>,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The store's [last batch](crate::Store::batch) when the first missing key was watched. Nothing is done if a missing
    /// key [has appeared](crate::Store::has_appeared) since. A log entry has it after the other fields.
    #[serde(skip)]
    pub missing_since: Option<u64>,
}

/// A step of a [`Transaction`].
///
/// The order of the variants is the format of the log, so new ones must come last. The same is true of
/// [`Query`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Step {
    /// Changes the store.
    Write(Operation),
    /// A read that sees the writes of earlier steps. TTLs are relative to the log's time.
    Read(Query),
}

/// The version of a key, from [`Store::version`](crate::Store::version). As long as it stays the same, the
/// key has not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Version {
    pub(crate) exists: bool,
    pub(crate) batch: u64,
}

impl Transaction {
    /// An upper bound of the encoded size, in bytes.
    pub fn bytes_bound(&self) -> usize {
        const LENGTHS_BYTES: usize = 10;
        const BATCH_BYTES: usize = 10;

        let fixed = if self.missing_since.is_some() { LENGTHS_BYTES + BATCH_BYTES } else { LENGTHS_BYTES };
        let unchanged: usize = self.unchanged.iter().map(|(key, _)| Version::bytes_bound(key)).sum();
        fixed + unchanged + self.steps.iter().map(Step::bytes_bound).sum::<usize>()
    }
}

impl Version {
    /// An upper bound of the encoded size together with its key, in bytes.
    pub(crate) const fn bytes_bound(key: &Bytes) -> usize {
        const LENGTH_AND_VERSION_BYTES: usize = 16;
        key.len() + LENGTH_AND_VERSION_BYTES
    }
}

impl Step {
    fn bytes_bound(&self) -> usize {
        const KIND_BYTES: usize = 1;
        KIND_BYTES
            + match self {
                Self::Write(operation) => operation.bytes_bound(),
                Self::Read(query) => query.bytes_bound(),
            }
    }
}
