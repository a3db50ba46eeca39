//! Reserves disk space, so that a node whose disk is full of its own files can still read, delete and
//! restart.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_machine::Time;
use tokio::sync::oneshot::{self, error::TryRecvError};

use crate::{
    NodeConfig,
    core::{Core, FreeSpace},
    platform,
};

/// The shortest pause between two measurements.
const MEASURE_EVERY: Duration = Duration::from_millis(20);
/// How long a measured capacity is trusted if it seems to have shrunk. While the system deletes a file, its
/// space is neither in the directory nor free.
const CAPACITY_VALID_FOR: Duration = Duration::from_secs(5);

/// How many times the store can be on the disk. The maximum is reached when a node was far behind and gets a
/// snapshot from the leader: the store is in the latest checkpoint, twice in the journal since then (as the
/// old log and as the new snapshot), and twice in the next checkpoint, which also has the old snapshot.
const STORE_COPIES_MAX: u64 = 5;

/// The disk with a node's data directory.
#[derive(Debug)]
pub(crate) struct Disk {
    directory: PathBuf,
    /// The maximum disk space of the log, regardless of the size of the store.
    log_bytes_max: u64,
    /// The length of a short file of the journal, which is written again when the node starts.
    file_bytes: u64,
    /// When the latest measurement began.
    measured_at: Option<Time>,
    /// The measurement in progress.
    measuring: Option<oneshot::Receiver<io::Result<Space>>>,
    /// The time of a measurement, and the used plus the free bytes that it found.
    capacity: Option<(Time, u64)>,
    /// Which writes the space allows.
    allowed: FreeSpace,
}

/// What is on the disk, in bytes.
#[derive(Clone, Copy, Debug)]
struct Space {
    free: u64,
    /// The size of the data directory.
    used: u64,
}

impl Disk {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        let file_bytes = config.host.checkpoint_bytes_min;
        // The log is in the latest checkpoint, in the next one, and twice in the journal between them.
        let log_bytes_max =
            (config.core.raft.log_bytes_max as u64).saturating_mul(2).saturating_add(file_bytes);
        Self {
            directory: config.data.clone(),
            log_bytes_max,
            file_bytes,
            measured_at: None,
            measuring: None,
            capacity: None,
            allowed: FreeSpace::Enough,
        }
    }

    /// Makes the core reject writes that grow the store while it is as large as the disk allows, or too
    /// little is free for the next checkpoint. Call it in each turn.
    pub(crate) fn watch(&mut self, now: Time, core: &mut Core) {
        // If the system reports no size, the node stops when the disk is full.
        let Some(space) = self.measure(now) else { return };
        let is_first = self.capacity.is_none();
        let capacity = self.capacity(now, space);

        if is_first && capacity < self.log_bytes_max {
            let needed = self.log_bytes_max;
            tracing::warn!(
                room = capacity,
                needed,
                "the disk is small: lower --log-bytes-max, --snapshot-log-bytes-min and --checkpoint-bytes-min"
            );
        }

        let store_bytes = core.store().usage().snapshot_bytes();
        let checkpoint_bytes = store_bytes.saturating_add(core.raft().status().log_bytes as u64);
        let restart_bytes = self.file_bytes.min(capacity / 8);
        let allowed = if space.free < checkpoint_bytes.saturating_add(restart_bytes) {
            FreeSpace::Little
        } else if store_bytes > self.store_bytes_max(capacity) {
            FreeSpace::SameSize
        } else {
            FreeSpace::Enough
        };

        let is_full = allowed != FreeSpace::Enough;
        let was_full = self.allowed != FreeSpace::Enough;
        if is_full != was_full {
            let Space { free, used } = space;
            let change = if is_full {
                "the disk is full: writes that add data are rejected"
            } else {
                "the disk has free space again"
            };
            tracing::warn!(free, used, store_bytes, folder = %self.directory.display(), "{change}");
        }

        self.allowed = allowed;
        core.limit(allowed);
    }

    /// Returns a new measurement if there is one, and begins the next when it is due. Listing a directory can
    /// block, so only the first one runs on the event loop: a node that starts on a full disk must know it.
    fn measure(&mut self, now: Time) -> Option<Space> {
        let Some(measured_at) = self.measured_at else {
            self.measured_at = Some(now);
            return Space::of(&self.directory).ok();
        };

        let measured = match self.measuring.as_mut().map(oneshot::Receiver::try_recv) {
            Some(Err(TryRecvError::Empty)) => return None,
            Some(Ok(space)) => space.ok(),
            Some(Err(TryRecvError::Closed)) | None => None,
        };

        self.measuring = None;
        if now.since(measured_at) >= MEASURE_EVERY {
            self.measured_at = Some(now);
            let directory = self.directory.clone();
            let (sender, receiver) = oneshot::channel();
            tokio::task::spawn_blocking(move || sender.send(Space::of(&directory)));
            self.measuring = Some(receiver);
        }

        measured
    }

    /// The used plus the free bytes. A decrease counts only after [`CAPACITY_VALID_FOR`].
    fn capacity(&mut self, now: Time, space: Space) -> u64 {
        let capacity = space.free.saturating_add(space.used);
        match self.capacity {
            Some((at, earlier)) if earlier > capacity && now.since(at) < CAPACITY_VALID_FOR => earlier,
            _ => {
                self.capacity = Some((now, capacity));
                capacity
            }
        }
    }

    /// The largest store that fits beside the log. On a small disk, at most three quarters are reserved for
    /// the log.
    fn store_bytes_max(&self, capacity: u64) -> u64 {
        let log_bytes = self.log_bytes_max.min(capacity / 4 * 3);
        (capacity - log_bytes) / STORE_COPIES_MAX
    }
}

impl Space {
    fn of(directory: &Path) -> io::Result<Self> {
        let mut used = 0;
        for file in fs::read_dir(directory)? {
            // By path, because on Windows a directory entry has an outdated length while the file is open.
            // The file may have been deleted meanwhile.
            used += fs::symlink_metadata(file?.path()).map_or(0, |file| platform::bytes_on_disk(&file));
        }

        let disk = fs4::statvfs(directory)?;
        if disk.total_space() == 0 {
            return Err(io::Error::other("the file system reports no size"));
        }
        Ok(Self { free: disk.available_space(), used })
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::Space;

    /// Like procfs, ramfs and many FUSE file systems report no size.
    #[test]
    fn the_space_of_a_file_system_that_reports_no_size_is_unknown() {
        assert!(Space::of("/proc/sys".as_ref()).is_err());
        assert!(Space::of(&std::env::temp_dir()).is_ok());
    }
}
