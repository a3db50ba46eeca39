//! The encoding of [`Epochs`], which extends that of the releases without log ids.
//!
//! It is the list of the last entries of the epochs. The log's id precedes them as a position at index 0, where no
//! epoch ends. A list without that position belongs to [`LogId::LEGACY`].

use alloc::vec::Vec;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{Epochs, LogId, Place};

impl LogId {
    /// The position that stands for this id, unless it is the legacy one.
    pub(super) fn to_place(self) -> Option<Place> {
        if self == Self::LEGACY { None } else { Some(Place { epoch: self.0, index: 0 }) }
    }

    /// The id that a position stands for, if any.
    pub(super) const fn from_place(place: Place) -> Option<Self> {
        if place.index == 0 && place.epoch != 0 { Some(Self(place.epoch)) } else { None }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Epochs")]
struct Stored {
    ends: Vec<Place>,
}

impl Serialize for Epochs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut ends = Vec::from_iter(self.log().to_place());
        ends.extend(self.ends());
        Stored { ends }.serialize(serializer)
    }
}

/// Rejects a history that [`Epochs::append`] cannot build.
impl<'de> Deserialize<'de> for Epochs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Stored { mut ends } = Stored::deserialize(deserializer)?;
        let log = ends.first().copied().and_then(LogId::from_place);
        if log.is_some() {
            ends.remove(0);
        }

        let mut epochs = Self::new(log.unwrap_or(LogId::LEGACY));
        for end in &ends {
            // An index stays at its maximum, so an epoch that ends there may seem to have no entry.
            let entries = end.index.saturating_sub(epochs.last().index).max(1);
            epochs.append(end.epoch, entries);
        }

        if epochs.ends() != ends {
            return Err(D::Error::custom("the epochs and indices of a log must ascend, the indices from 1"));
        }
        Ok(epochs)
    }
}
