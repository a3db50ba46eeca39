use alloc::vec::Vec;

use thiserror::Error;

use super::log_id::LogId;

/// A log position: the index of an entry, from 1, and the epoch of the leader that wrote it. The default is
/// the position before the first entry.
///
/// Two replicas of one log that contain the same position are equal up to it. Of several, the one with the
/// greatest last position is the most up to date.
#[doc(alias = "position")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Place {
    /// The epoch, from 1.
    pub epoch: u64,
    /// The index, from 1.
    pub index: u64,
}

/// The identity and the epoch history of a log: which epoch wrote which entries. Persist it with the log. Or
/// persist its [`log`](Self::log) and the epoch of each entry, and rebuild it with [`append`](Self::append) after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Epochs {
    log: LogId,
    /// The last entry of each epoch.
    ends: Vec<Place>,
}

impl Epochs {
    /// A log without entries. Pass the stored id if the disk has entries, and otherwise a [new one](LogId::new).
    pub const fn new(log: LogId) -> Self {
        Self { log, ends: Vec::new() }
    }

    /// The log's id. An empty follower replaces its own with the leader's when it gets its first entries.
    pub const fn log(&self) -> LogId {
        self.log
    }

    /// The id of the log that the entries belong to. `None` if there are none, so that any log continues this one.
    pub(super) const fn log_of_entries(&self) -> Option<LogId> {
        if self.ends.is_empty() { None } else { Some(self.log) }
    }

    #[cfg(feature = "serde")]
    pub(super) fn ends(&self) -> &[Place] {
        &self.ends
    }

    /// The last entry.
    pub fn last(&self) -> Place {
        self.ends.last().copied().unwrap_or_default()
    }

    /// Adds `entries` entries of `epoch`. An epoch below that of the last entry is treated as that epoch.
    pub fn append(&mut self, epoch: u64, entries: u64) {
        if entries == 0 {
            return;
        }

        let last = self.last();
        let new = Place { epoch: epoch.max(last.epoch), index: last.index.saturating_add(entries) };
        if new.epoch == last.epoch {
            self.ends.pop();
        }
        self.ends.push(new);
    }

    /// The epoch that wrote this entry. `None` if there is none.
    pub(super) fn at(&self, index: u64) -> Option<u64> {
        if index == 0 {
            return None;
        }
        let nth = self.ends.partition_point(|end| end.index < index);
        self.ends.get(nth).map(|end| end.epoch)
    }

    /// The last entry that was written in this epoch or before it.
    pub(super) fn end_of(&self, epoch: u64) -> Place {
        let after = self.ends.partition_point(|end| end.epoch <= epoch);
        self.ends[..after].last().copied().unwrap_or_default()
    }

    /// Removes all entries after this index.
    pub(super) fn cut(&mut self, after: u64) {
        let last_epoch = self.at(after);
        self.ends.retain(|end| end.index < after);
        if let Some(epoch) = last_epoch {
            self.ends.push(Place { epoch, index: after });
        }
    }
}

/// A newer leader has been appointed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("epoch {old} is over: there is a leader of epoch {new}")]
pub struct Fenced {
    /// The stale epoch.
    pub old: u64,
    /// The newest epoch known.
    pub new: u64,
}
