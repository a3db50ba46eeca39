//! Errors of a single frame, and of a whole file.

/// Why there is no valid frame at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault {
    /// The file ends before this frame.
    Missing,
    /// The file ends inside this frame (it is truncated).
    Cut,
    /// All bytes of the frame's header are zero: the space was never written, or the data never reached the
    /// disk.
    Blank,
    /// The header's checksum is wrong.
    Header,
    /// The body's checksum is wrong.
    Body,
    /// A valid frame of this file, but not the next one: it was written to the wrong place, or an earlier one
    /// is missing.
    Sequence {
        /// The frame's sequence number.
        found: u64,
    },
}

/// Why a journal cannot be opened. The file is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JournalError {
    /// The file starts with something else: it belongs to another program. Do not write to it.
    #[error("the file is not a journal")]
    NotAJournal,
    /// A later version of this crate wrote the file.
    #[error("the journal has version {found}, but only versions up to {known} are supported")]
    Version {
        /// The file's version.
        found: u8,
        /// The highest version that this crate supports.
        known: u8,
    },
    /// The file's header is corrupt, or missing although the file was in use. Without its salt no frame can
    /// be verified. If you know the salt, [`Salvage`](super::Salvage) can still read the frames.
    #[error("the journal's header is corrupt")]
    BadHeader,
    /// A frame that had been synced is corrupt or missing. The scan has returned all frames before it;
    /// [`Scan::salvage`](super::Scan::salvage) reads those after it.
    #[error(
        "the journal is corrupt at byte {offset}: frame {sequence} is bad ({fault:?}) and frames up to {synced} had been synced"
    )]
    Corrupt {
        /// The offset of the bad frame, in bytes from the start of the file.
        offset: u64,
        /// The sequence number of the frame that belongs there.
        sequence: u64,
        /// The highest sequence number known to be synced; at least `sequence`.
        synced: u64,
        /// What is wrong with the frame.
        fault: Fault,
        /// The offset of the later frame that proves that the bad one had been synced; `None` if the caller's
        /// `synced_floor` proves it.
        witness: Option<u64>,
    },
}
