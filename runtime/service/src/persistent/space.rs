//! Free space on the file system of the data directory. Whatever a node stores for followers and backups must
//! leave enough for the WAL.

use std::path::PathBuf;

use super::spool::SEGMENT_BYTES;

#[derive(Clone, Debug)]
pub(crate) struct Space {
    /// The owner of the directory, for the log.
    pub(super) node: u64,
    pub(super) directory: PathBuf,
    /// How many bytes the WAL may need. If they were used up, one follower that lags could fill the disk of
    /// one leader after the other.
    pub(super) reserve: u64,
}

impl Space {
    pub(crate) fn of(config: &crate::Config) -> Self {
        Self {
            node: config.id,
            directory: config.data.clone(),
            reserve: config.replica.raft.log_bytes_max as u64,
        }
    }

    /// A stream with a backlog ends if less is free.
    pub(super) const fn needed_for_stream(&self) -> u64 {
        self.reserve.saturating_add(SEGMENT_BYTES)
    }

    /// The free bytes; [`u64::MAX`] if the file system reports no size.
    pub(super) fn available(&self) -> u64 {
        match fs4::statvfs(&self.directory) {
            Ok(disk) if disk.total_space() > 0 => disk.available_space(),
            _ => u64::MAX,
        }
    }
}
