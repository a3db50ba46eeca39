//! Splits and merges ranges, and assigns values to them.

use core::fmt::Debug;

use super::{Entry, RangeEpoch, RangeId, RangeMap};

/// The range cannot be split at this key; nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the range cannot be split: {reason}")]
pub struct SplitError<K: Debug> {
    /// The rejected key.
    pub at: K,
    /// The reason.
    pub reason: SplitReason,
}

/// Why a range cannot be split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SplitReason {
    /// The range does not exist, or no longer exists.
    #[error("there is no range {id}")]
    Unknown {
        /// The id.
        id: RangeId,
    },
    /// The range has changed since the caller read it.
    #[error("the range is at epoch {current}")]
    StaleEpoch {
        /// The current epoch.
        current: RangeEpoch,
    },
    /// The range already begins at this key.
    #[error("the range already begins at that key")]
    AtBoundary,
    /// The key is outside of the range.
    #[error("the key is not in the range")]
    Outside,
    /// The counter of ids or versions is exhausted.
    #[error("the ids or epochs are used up")]
    Exhausted,
}

/// The ranges cannot be merged; nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MergeError {
    /// The range does not exist, or no longer exists.
    #[error("there is no range {id}")]
    Unknown {
        /// The id.
        id: RangeId,
    },
    /// A range has changed since the caller read it.
    #[error("the range {id} is at epoch {current}")]
    StaleEpoch {
        /// The id of that range.
        id: RangeId,
        /// Its current epoch.
        current: RangeEpoch,
    },
    /// The second range does not begin where the first one ends.
    #[error("the second range does not begin where the first ends")]
    NotAdjacent,
    /// The ranges have different values. Assign one of them first.
    #[error("the ranges have different values")]
    DifferentOwners,
    /// The counter of versions is exhausted.
    #[error("the epochs are used up")]
    Exhausted,
}

/// The value cannot be assigned; nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the range cannot be assigned: {reason}")]
pub struct ReassignError<V: Debug> {
    /// The rejected value.
    pub value: V,
    /// The reason.
    pub reason: ReassignReason,
}

/// Why a value cannot be assigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReassignReason {
    /// The range does not exist, or no longer exists.
    #[error("there is no range {id}")]
    Unknown {
        /// The id.
        id: RangeId,
    },
    /// The range has changed since the caller read it.
    #[error("the range is at epoch {current}")]
    StaleEpoch {
        /// The current epoch.
        current: RangeEpoch,
    },
    /// The counter of assignments is exhausted.
    #[error("the epochs are used up")]
    Exhausted,
}

impl<K: Ord + Clone + Debug, V: Clone + PartialEq + Debug> RangeMap<K, V> {
    /// Splits a range in two. The left part keeps the id; the right part begins at `at` and gets a new id.
    /// Both get the next version.
    ///
    /// # Errors
    ///
    /// Returns the key; nothing has changed. See [`SplitReason`].
    pub fn split(
        &mut self,
        id: RangeId,
        at: K,
        seen: RangeEpoch,
    ) -> Result<(RangeId, RangeId), SplitError<K>> {
        let (epoch, next) = match self.check_split(id, &at, seen) {
            Ok(checked) => checked,
            Err(reason) => return Err(SplitError { at, reason }),
        };
        let Some(left) = self.entry_mut(id) else {
            return Err(SplitError { at, reason: SplitReason::Unknown { id } });
        };
        left.epoch = epoch;
        let value = left.value.clone();

        let right = self.next;
        self.next = next;
        self.starts.insert(right, Some(at.clone()));
        self.rest.insert(at, Entry { id: right, epoch, value });
        Ok((id, right))
    }

    /// Merges two adjacent ranges. The result has the id of the first, and a higher version than both.
    ///
    /// # Errors
    ///
    /// See [`MergeError`]; nothing has changed.
    pub fn merge(
        &mut self,
        (left, left_seen): (RangeId, RangeEpoch),
        (right, right_seen): (RangeId, RangeEpoch),
    ) -> Result<RangeEpoch, MergeError> {
        let first = self.get(left).ok_or(MergeError::Unknown { id: left })?;
        let second = self.get(right).ok_or(MergeError::Unknown { id: right })?;
        for (range, seen) in [(first, left_seen), (second, right_seen)] {
            if range.epoch != seen {
                return Err(MergeError::StaleEpoch { id: range.id, current: range.epoch });
            }
        }

        if first.end != second.start {
            return Err(MergeError::NotAdjacent);
        }
        let border = second.start.cloned().ok_or(MergeError::NotAdjacent)?;
        if first.value != second.value {
            return Err(MergeError::DifferentOwners);
        }

        let version = first.epoch.version.max(second.epoch.version).checked_add(1);
        let version = version.ok_or(MergeError::Exhausted)?;
        let epoch = RangeEpoch { version, conf: first.epoch.conf.max(second.epoch.conf) };

        self.rest.remove(&border);
        self.starts.remove(&right);
        if let Some(entry) = self.entry_mut(left) {
            entry.epoch = epoch;
        }
        Ok(epoch)
    }

    /// Assigns a value to a range. Returns the new epoch and the old value.
    ///
    /// # Errors
    ///
    /// Returns the value; nothing has changed. See [`ReassignReason`].
    pub fn assign(
        &mut self,
        id: RangeId,
        value: V,
        seen: RangeEpoch,
    ) -> Result<(RangeEpoch, V), ReassignError<V>> {
        let Some(entry) = self.entry_mut(id) else {
            return Err(ReassignError { value, reason: ReassignReason::Unknown { id } });
        };
        if entry.epoch != seen {
            return Err(ReassignError { value, reason: ReassignReason::StaleEpoch { current: entry.epoch } });
        }
        let Some(conf) = entry.epoch.conf.checked_add(1) else {
            return Err(ReassignError { value, reason: ReassignReason::Exhausted });
        };

        entry.epoch.conf = conf;
        let old = core::mem::replace(&mut entry.value, value);
        Ok((entry.epoch, old))
    }

    /// Returns the epoch of both parts, and the next unused id after the split.
    fn check_split(
        &self,
        id: RangeId,
        at: &K,
        seen: RangeEpoch,
    ) -> Result<(RangeEpoch, RangeId), SplitReason> {
        let range = self.get(id).ok_or(SplitReason::Unknown { id })?;
        if range.epoch != seen {
            return Err(SplitReason::StaleEpoch { current: range.epoch });
        }
        if range.start == Some(at) {
            return Err(SplitReason::AtBoundary);
        }
        if range.start.is_some_and(|start| at < start) || range.end.is_some_and(|end| at >= end) {
            return Err(SplitReason::Outside);
        }

        let version = range.epoch.version.checked_add(1).ok_or(SplitReason::Exhausted)?;
        let next = self.next.0.checked_add(1).ok_or(SplitReason::Exhausted)?;
        Ok((RangeEpoch { version, conf: range.epoch.conf }, RangeId(next)))
    }

    fn entry_mut(&mut self, id: RangeId) -> Option<&mut Entry<V>> {
        match self.starts.get(&id)? {
            None => Some(&mut self.first),
            Some(start) => self.rest.get_mut(start),
        }
    }
}
