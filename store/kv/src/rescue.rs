//! Disaster recovery: dumps one node's data after a majority of its cluster is lost permanently.

use std::path::{Path, PathBuf};

use bytes::Bytes;
pub use quorate_journal::DroppedTail;
use quorate_journal::{FolderError, OpenError, ReadOnlyFolder};
use quorate_raft::{Image, LogId, RaftNode};
use quorate_replica::{Broken, replay, write_state};
use quorate_wire::Postcard;
use thiserror::Error;

use crate::{
    Store,
    dump::{DumpError, Summary, output, write_parts},
};

/// The chunk size of a dump, in bytes.
const PART_BYTES_MAX: usize = 1 << 20;

/// What was recovered from a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rescued {
    /// The keys in the dump.
    pub summary: Summary,
    /// The term of the last entry in the node's log.
    ///
    /// Of two nodes with the same term, the one with more [`entries`](Self::entries) has the whole log of the
    /// other. If the terms differ, the higher one is the better guess, but the other node can have
    /// acknowledged writes that it lacks (figure 8 of the Raft paper). Keep the dumps of both.
    pub term: u64,
    /// The index of the last entry in the node's log.
    pub entries: u64,
    /// A torn, corrupt or missing end of the write-ahead log (WAL), which the dump does not include.
    pub dropped_tail: Option<DroppedTail>,
}

/// An error from a rescue. The data directory is unchanged.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RescueError {
    /// The data directory cannot be used, for example because its node is running.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The directory is empty, or does not exist.
    #[error("this is not the data directory of a node")]
    NoNode,
    /// A restore into the directory has not finished, so it may lack the data.
    #[error("this data directory holds an incomplete restore")]
    RestoreInterrupted,
    /// The log cannot be read.
    #[error(transparent)]
    Open(#[from] OpenError<quorate_raft::RecoverError>),
    /// The log cannot be applied.
    #[error(transparent)]
    Broken(#[from] Broken),
    /// The dump cannot be written.
    #[error(transparent)]
    Dump(#[from] DumpError),
    /// The file for the dump is in the data directory, or is another name for one of its files.
    #[error("{} belongs to the data directory, which a rescue must not change", path.display())]
    OutputInData {
        /// The file for the dump.
        path: PathBuf,
    },
}

/// Dumps the store of a stopped node from its data directory, including its whole log. The dump can lack
/// acknowledged writes that only other nodes had, and can include writes whose outcome was unknown.
///
/// A torn or corrupt tail of the WAL is left out, and logged as a warning.
///
/// The directory is opened read-only, so its disk may be full or read-only. `file` must be outside of it.
///
/// # Errors
/// [`RescueError`]. Corruption before the tail of the WAL is an error that names the file and the byte.
pub fn rescue(data: &Path, file: &Path) -> Result<Rescued, RescueError> {
    if quorate_journal::restore::is_interrupted(data) {
        return Err(RescueError::RestoreInterrupted);
    }

    let folder = ReadOnlyFolder::open(data)?.ok_or(RescueError::NoNode)?;
    let unreadable = |source| FolderError::Unwritable { path: data.to_owned(), source };
    if output::would_change(file, data).map_err(unreadable)? {
        return Err(RescueError::OutputInData { path: file.to_owned() });
    }

    let (image, dropped_tail) = folder.read_image::<RaftNode, Postcard>()?;
    drop(folder); // a pipe may block for a long time
    if let Some(dropped) = &dropped_tail {
        tracing::warn!("{dropped}");
    }

    let summary = write_parts(file, &replay_to_snapshot(&image)?)?;
    let LogId { term, index } = last_log_id(&image);
    Ok(Rescued { summary, term: term.0, entries: index.0, dropped_tail })
}

/// The store after all of a node's log, as a snapshot.
fn replay_to_snapshot(image: &Image) -> Result<Vec<Bytes>, Broken> {
    let mut store = Store::new();
    replay(&mut store, image)?;
    write_state(&mut store, PART_BYTES_MAX).map_err(Broken::State)
}

/// The last entry of a node's log.
fn last_log_id(image: &Image) -> LogId {
    let term = image.entries.back().map_or(image.base.term, |entry| entry.term);
    LogId { term, index: image.last() }
}
