//! The small text files of a data directory.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Weak},
};

use crate::{Folder, FolderError};

#[derive(Clone, Debug)]
pub(crate) struct Files {
    path: PathBuf,
    /// The thread of the write-ahead log keeps the directory open and locked while the host runs.
    folder: Weak<Folder>,
}

impl Files {
    pub(crate) fn new(folder: &Arc<Folder>) -> Self {
        Self { path: folder.path().to_owned(), folder: Arc::downgrade(folder) }
    }

    /// The path of a file, for error messages.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// The content of a file, or `None` if it does not exist.
    pub(crate) fn read(&self, name: &str) -> Result<Option<String>, FolderError> {
        let closed = |source| FolderError::Unwritable { path: self.path(name), source };
        self.folder().map_err(closed)?.read_text(name)
    }

    /// Replaces a file, atomically and durably.
    pub(crate) fn write(&self, name: &str, text: &str) -> io::Result<()> {
        self.folder()?.write_text(name, text)
    }

    pub(super) fn folder(&self) -> io::Result<Arc<Folder>> {
        self.folder.upgrade().ok_or_else(|| io::ErrorKind::ConnectionAborted.into())
    }
}
