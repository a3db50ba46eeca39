//! The ids that callers give to sagas, and the outcomes that are remembered under them.

use alloc::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::executor::{Entry, Failure, Outcome};

/// Roughly what the maps and vectors need for a remembered saga, and for each of its results.
const SAGA_OVERHEAD_BYTES: usize = 300;
const RESULT_OVERHEAD_BYTES: usize = 100;

/// A saga with an id that has ended, as its [record](super::Record::Remembered) has it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Remembered {
    /// The id that its caller has given it.
    pub id: Arc<str>,
    /// Its number.
    pub number: u64,
    /// A hash of its plan's name and its input.
    pub start_digest: u64,
    /// When it has ended, in nanoseconds since the Unix epoch.
    pub ended_at: u64,
    /// How it has ended.
    pub outcome: Outcome,
}

impl Remembered {
    /// An estimate of its memory, which also exceeds its encoded size.
    pub(super) fn bytes(&self) -> usize {
        let entry = |entry: &Entry| RESULT_OVERHEAD_BYTES + entry.step.len() + entry.result.len();
        let outcome = match &self.outcome {
            Ok(results) => results.plan.len() + results.entries.iter().map(entry).sum::<usize>(),
            Err(Failure::Step { step, reason, .. }) => step.len() + reason.len(),
            Err(Failure::Cancelled | Failure::Unrecorded) => 0,
        };
        SAGA_OVERHEAD_BYTES + self.id.len() + outcome
    }
}

/// Each id belongs to one saga, which is open or remembered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ids {
    /// The numbers of the open sagas.
    open: BTreeMap<Arc<str>, u64>,
    ended: BTreeMap<Arc<str>, Arc<Remembered>>,
    /// The values of `ended`, oldest first.
    order: VecDeque<Arc<Remembered>>,
    /// The sum of their [`Remembered::bytes`].
    bytes: usize,
}

impl Ids {
    /// The number of the open or remembered saga with this id.
    pub(super) fn number_of(&self, id: &str) -> Option<u64> {
        self.open(id).or_else(|| Some(self.ended(id)?.number))
    }

    /// The number of the open saga with this id.
    pub(super) fn open(&self, id: &str) -> Option<u64> {
        self.open.get(id).copied()
    }

    pub(super) fn ended(&self, id: &str) -> Option<&Remembered> {
        self.ended.get(id).map(Arc::as_ref)
    }

    /// Oldest first.
    pub(super) const fn remembered(&self) -> &VecDeque<Arc<Remembered>> {
        &self.order
    }

    pub(super) const fn remembered_bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn begin(&mut self, id: Arc<str>, number: u64) {
        self.open.insert(id, number);
    }

    pub(super) fn remember(&mut self, saga: Arc<Remembered>) {
        self.open.remove(&saga.id);
        self.bytes += saga.bytes();
        self.order.push_back(Arc::clone(&saga));
        self.ended.insert(Arc::clone(&saga.id), saga);
    }

    pub(super) fn forget_oldest(&mut self) -> Option<Arc<Remembered>> {
        let oldest = self.order.pop_front()?;
        self.ended.remove(&oldest.id);
        self.bytes -= oldest.bytes();
        Some(oldest)
    }
}
