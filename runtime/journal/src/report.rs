use std::{io, time::Duration};

use crate::WriteError;

/// A notification from a journal, for wake-ups, logs and metrics. The callback runs on any of the journal's
/// threads, and blocks it. If it panics there, the journal fails, as after a failed write.
#[derive(Debug)]
#[non_exhaustive]
pub enum Report<'a> {
    /// [`Journal::progress`](crate::Journal::progress) may return something new.
    Progress,
    /// Records were appended to the file.
    Written {
        /// How many.
        records: u64,
        /// Their length in the file.
        bytes: u64,
    },
    /// The file was synced.
    Synced {
        /// How long that took.
        took: Duration,
    },
    /// A checkpoint is being written, and records go to a new file.
    CheckpointBegun {
        /// The number of the checkpoint.
        generation: u64,
        /// The length of the journal that it replaces.
        journal_bytes: u64,
    },
    /// A checkpoint was written, and older files were deleted.
    CheckpointDone {
        /// The number of the checkpoint.
        generation: u64,
        /// Its length.
        bytes: u64,
    },
    /// A write failed, and the journal has stopped.
    Failed(&'a WriteError),
    /// After a failed write, the unsynced tail could not be truncated. The next start verifies and rewrites
    /// it.
    NotCut(&'a io::Error),
}

/// Receives the reports.
pub(crate) type Observe = dyn Fn(Report<'_>) + Send + Sync;
