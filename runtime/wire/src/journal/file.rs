//! The header at the start of a journal file.

use super::JournalError;
use crate::{
    checksum::Checksum,
    header::{Fields, Sealed},
};

/// The version that this crate writes, and the only one that it reads.
pub const VERSION: u8 = 1;

/// The size of the file's header, in bytes.
pub const HEADER_BYTES: usize = 28;

const MAGIC: [u8; 7] = *b"QUORJNL";

/// The highest first sequence number. It leaves enough numbers that counting never overflows.
const FIRST_MAX: u64 = 1 << 63;

/// The header of a journal (write-ahead log) file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    salt: u64,
    first: u64,
}

impl Header {
    /// Creates a header for a file whose first frame has the sequence number `first`. That is clamped to the
    /// range from 1 to 2⁶³, because 0 means "none" in the field for the highest synced frame.
    ///
    /// Use a new random `salt` for every file, from a source that clients cannot guess. The salt is part of
    /// every checksum. So neither frames of an older file in the same disk blocks nor frames inside a body
    /// are mistaken for frames of this file.
    pub fn new(salt: u64, first: u64) -> Self {
        Self { salt, first: first.clamp(1, FIRST_MAX) }
    }

    /// The salt, which is part of every checksum in the file.
    pub const fn salt(&self) -> u64 {
        self.salt
    }

    /// The sequence number of the first frame.
    pub const fn first(&self) -> u64 {
        self.first
    }

    /// The first bytes of the file. Sync them before anything refers to the file.
    pub fn encode(&self) -> [u8; HEADER_BYTES] {
        Fields::new()
            .put(&MAGIC)
            .put(&[VERSION])
            .put(&self.salt.to_le_bytes())
            .put(&self.first.to_le_bytes())
            .seal(Checksum::PLAIN)
    }

    /// Reads the header of a file. `None` if the file holds only an incomplete header or only zeros, after a
    /// crash before the header was synced.
    ///
    /// # Errors
    /// [`JournalError::NotAJournal`], [`JournalError::Version`] or [`JournalError::BadHeader`].
    pub fn decode(file: &[u8]) -> Result<Option<Self>, JournalError> {
        if is_unused(file) {
            return Ok(None);
        }
        let Some(mut sealed) = Sealed::front::<HEADER_BYTES>(file) else {
            return Err(JournalError::NotAJournal);
        };
        let stored_checksum = sealed.found;
        let is_intact = stored_checksum == sealed.sum(Checksum::PLAIN);
        let (Some(magic), Some(version), Some(salt), Some(first)) =
            (sealed.take(), sealed.u8(), sealed.u64(), sealed.u64())
        else {
            return Err(JournalError::BadHeader);
        };

        // A wrong checksum means corruption only if the file is a journal. Its magic may have been zeroed,
        // but any other magic belongs to another program.
        let may_be_journal = magic == MAGIC || magic == [0; MAGIC.len()];
        if !is_intact && may_be_journal {
            return Err(JournalError::BadHeader);
        }
        if magic != MAGIC {
            return Err(JournalError::NotAJournal);
        }
        if version != VERSION {
            return Err(JournalError::Version { found: version, known: VERSION });
        }
        if first == 0 || first > FIRST_MAX {
            return Err(JournalError::BadHeader);
        }
        Ok(Some(Self { salt, first }))
    }

    /// The checksum for everything after the header.
    pub(super) fn checksum(&self) -> Checksum {
        Checksum::salted(self.salt)
    }
}

/// Whether the file holds only zeros or the start of a header. A short file that starts differently belongs
/// to another program, and must not be mistaken for an empty journal.
fn is_unused(file: &[u8]) -> bool {
    let is_partial_header =
        file.len() < HEADER_BYTES && file.iter().zip(&MAGIC).all(|(found, magic)| found == magic);
    is_partial_header || file.iter().all(|&byte| byte == 0)
}
