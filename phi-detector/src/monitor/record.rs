use thiserror::Error;

/// Records for the write-ahead log (WAL).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record {
    /// A generation of this node begins.
    Born {
        /// Greater than all previous generations.
        generation: u64,
    },
}

/// The persistent state, rebuilt from the records. It does not include the list of watched peers, which the
/// caller submits again after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Image {
    pub(super) generation: u64,
}

impl Image {
    /// The latest generation of the node; 0 if it has never run.
    pub const fn generation(&self) -> u64 {
        self.generation
    }

    pub(super) const fn absorb(&mut self, record: Record) -> Result<(), RecordError> {
        let Record::Born { generation } = record;
        if generation == 0 || generation < self.generation {
            return Err(RecordError::Younger { generation, before: self.generation });
        }
        self.generation = generation;
        Ok(())
    }
}

/// A record cannot follow the previous ones, so the log is corrupt.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The generation is 0, or below the previous one.
    #[error("generation {generation} follows generation {before}")]
    Younger {
        /// The generation in the record.
        generation: u64,
        /// The previous generation.
        before: u64,
    },
}
