//! The last segment of the WAL. Writes to an open file succeed even if the next start will not find it, so it is
//! checked before they are acknowledged.

use std::io;

use crate::{Directory, directory::Shortcut, disk::Disk, files};

/// The journal file that is appended to.
pub(crate) struct Tail {
    pub(crate) file: Box<dyn Disk>,
    pub(crate) name: String,
    /// The length of the file in bytes, without preallocated space.
    pub(crate) length: u64,
    shortcut: Option<Shortcut>,
}

impl Tail {
    pub(crate) fn new(directory: &Directory, file: Box<dyn Disk>, generation: u64, length: u64) -> Self {
        let name = files::journal_name(generation);
        let shortcut = file.as_file().and_then(|file| Shortcut::new(directory, &name, file));
        Self { file, name, length, shortcut }
    }

    /// Fails if the directory is lost, or the file is no longer in it.
    pub(crate) fn check(&self, directory: &Directory) -> io::Result<()> {
        if self.shortcut.as_ref().is_some_and(Shortcut::finds_both_files) {
            return Ok(());
        }

        directory.check()?;
        self.check_file(directory)
    }

    /// Fails if the file was deleted or replaced.
    pub(crate) fn check_file(&self, directory: &Directory) -> io::Result<()> {
        match self.file.as_file() {
            Some(file) => directory.check_file(&self.name, file),
            None => Ok(()),
        }
    }
}
