//! Checks that all processes read the same values after the last write.

use alloc::{collections::BTreeMap, vec::Vec};

use thiserror::Error;

use crate::{
    history::{History, OpId, Outcome},
    spec::{Access, RegisterRet},
};

/// Two processes whose last reads of a key returned different values, although all writes had finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("{one} and {other} see different values after the last write")]
pub struct Divergence {
    /// The last read of one process.
    pub one: OpId,
    /// The last read of another.
    pub other: OpId,
}

/// How many keys the check covered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Convergence {
    /// Keys that at least two processes read after the last write, with equal values at the end.
    pub agreed: usize,
    /// Keys without such reads. The check says nothing about them.
    pub unread: usize,
    /// Keys with a write whose outcome is unknown, so there is no last write.
    pub unsettled: usize,
}

/// What the check needs to know about one key.
struct KeySummary<'a, V> {
    /// When the last write returned, or `None` if some write never did.
    quiescent_since: Option<usize>,
    /// The last read of each process.
    last_reads: BTreeMap<u64, Read<'a, V>>,
}

struct Read<'a, V> {
    id: OpId,
    invoked: usize,
    value: &'a V,
}

/// Checks eventual convergence, as far as a finite history can show it (Vogels, *Eventually Consistent*, CACM
/// 2009). After the last write to a key has returned, the last reads of all processes must agree. Only reads
/// that were invoked after that return count. Values need not be unique.
///
/// A [`Divergence`] is not a proof: the history may have ended before the replicas had time to converge.
///
/// # Errors
/// Returns two reads that disagree.
#[doc(alias = "eventual consistency")]
pub fn check_convergence<K: Ord, V: Eq>(
    history: &History<Access<K, V>, RegisterRet<V>>,
) -> Result<Convergence, Divergence> {
    let mut keys: BTreeMap<&K, KeySummary<'_, V>> = BTreeMap::new();
    for (id, operation) in (0..).map(OpId).zip(history.operations()) {
        let (Access::Read(key) | Access::Write(key, _)) = &operation.op;
        let summary = keys
            .entry(key)
            .or_insert_with(|| KeySummary { quiescent_since: Some(0), last_reads: BTreeMap::new() });
        match (&operation.op, &operation.outcome) {
            (Access::Write(..), Outcome::Returned(_) | Outcome::Unknown) => {
                summary.quiescent_since = match (summary.quiescent_since, operation.returned()) {
                    (Some(since), Some(returned)) => Some(since.max(returned)),
                    (None, _) | (_, None) => None,
                };
            }
            (Access::Read(_), Outcome::Returned(RegisterRet::Value(value))) => {
                summary.last_reads.insert(operation.process, Read { id, invoked: operation.called(), value });
            }
            (Access::Write(..), Outcome::Failed) | (Access::Read(_), _) => {}
        }
    }

    let mut convergence = Convergence::default();
    for summary in keys.into_values() {
        let Some(quiescent_since) = summary.quiescent_since else {
            convergence.unsettled += 1;
            continue;
        };

        let reads: Vec<_> =
            summary.last_reads.into_values().filter(|read| read.invoked >= quiescent_since).collect();
        if reads.len() < 2 {
            convergence.unread += 1;
        } else if let Some(other) = reads[1..].iter().find(|read| read.value != reads[0].value) {
            return Err(Divergence { one: reads[0].id, other: other.id });
        } else {
            convergence.agreed += 1;
        }
    }
    Ok(convergence)
}
