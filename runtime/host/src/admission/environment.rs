//! All that the admission of peers needs from outside, so that a simulation can replace it.

use std::{
    fmt::Debug,
    hash::{BuildHasher as _, RandomState},
    io,
    path::PathBuf,
    sync::{Arc, Weak},
    time::{Duration, UNIX_EPOCH},
};

use crate::{Folder, FolderError};

/// The small text files of a data directory, the time of day, and randomness.
pub trait Environment: Debug + Send + Sync {
    /// The path of a file, for error messages.
    fn path(&self, name: &str) -> PathBuf;

    /// The content of a file, or `None` if it does not exist.
    ///
    /// # Errors
    /// If it cannot be read.
    fn read(&self, name: &str) -> Result<Option<String>, FolderError>;

    /// Replaces a file, atomically and durably.
    ///
    /// # Errors
    /// If it cannot be written.
    fn write(&self, name: &str, text: &str) -> io::Result<()>;

    /// The time since the Unix epoch.
    fn clock(&self) -> Duration;

    /// A number that differs at each call.
    fn random(&self) -> u64;
}

/// A real data directory, with the clock and the randomness of the operating system.
#[derive(Debug)]
pub(crate) struct System {
    path: PathBuf,
    /// The thread of the write-ahead log keeps the directory open and locked while the host runs.
    folder: Weak<Folder>,
}

impl System {
    pub(crate) fn new(folder: &Arc<Folder>) -> Self {
        Self { path: folder.path().to_owned(), folder: Arc::downgrade(folder) }
    }

    fn folder(&self) -> io::Result<Arc<Folder>> {
        self.folder.upgrade().ok_or_else(|| io::ErrorKind::ConnectionAborted.into())
    }
}

impl Environment for System {
    fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    fn read(&self, name: &str) -> Result<Option<String>, FolderError> {
        let closed = |source| FolderError::Unwritable { path: self.path(name), source };
        self.folder().map_err(closed)?.read_text(name)
    }

    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        self.folder()?.write_text(name, text)
    }

    fn clock(&self) -> Duration {
        UNIX_EPOCH.elapsed().unwrap_or_default()
    }

    fn random(&self) -> u64 {
        RandomState::new().hash_one(0_u8)
    }
}
