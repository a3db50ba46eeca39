use alloc::vec::Vec;

use thiserror::Error;

/// A log position: the index of an entry, from 1, and the epoch of the leader that wrote it. The default is
/// the position before the first entry.
///
/// Two logs that contain the same position are equal up to it. Of several replicas, the one with the greatest
/// last position is the most up to date.
#[doc(alias("LogId", "position"))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Place {
    /// The epoch, from 1.
    pub epoch: u64,
    /// The index, from 1.
    pub index: u64,
}

/// The epoch history of a log: which epoch wrote which entries. Persist it with the log, or persist the epoch
/// of each entry and rebuild it with [`append`](Self::append) after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Epochs {
    /// The last entry of each epoch.
    ends: Vec<Place>,
}

impl Epochs {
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

/// Rejects a history that [`Epochs::append`] cannot build.
#[cfg(feature = "serde")]
impl<'de> serde::Deserialize<'de> for Epochs {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(serde::Deserialize)]
        #[serde(rename = "Epochs")]
        struct Unchecked {
            ends: Vec<Place>,
        }

        let Unchecked { ends } = Unchecked::deserialize(deserializer)?;
        let mut epochs = Self::default();
        for end in &ends {
            // An index stays at its maximum, so an epoch that ends there may seem to have no entry.
            let entries = end.index.saturating_sub(epochs.last().index).max(1);
            epochs.append(end.epoch, entries);
        }

        if epochs.ends != ends {
            return Err(serde::de::Error::custom(
                "the epochs and indices of a log must ascend, the indices from 1",
            ));
        }
        Ok(epochs)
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
