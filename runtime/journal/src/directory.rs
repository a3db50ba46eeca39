//! Access to the files of a data directory. A disk that is mounted late, or a link that is changed, can put another
//! directory at the same path, so no file is accessed through that path.

#[cfg(not(unix))]
mod by_path;
mod shortcut;
#[cfg(unix)]
mod unix;

use std::{
    fs::File,
    io::{self, ErrorKind, Read as _},
    path::{self, Path, PathBuf},
    thread,
    time::Duration,
};

#[cfg(not(unix))]
use self::by_path::{FileId, Handle};
pub(crate) use self::shortcut::Shortcut;
#[cfg(unix)]
use self::unix::{FileId, Handle};

pub(crate) const LOCK: &str = "LOCK";

/// How long the path may lead elsewhere. Some tools replace a link in two steps.
const SWAP_MAX: Duration = Duration::from_millis(100);

/// An open directory. Public only for the other crates of quorate.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    /// Where the next start will look, even if this process has changed its working directory.
    absolute: PathBuf,
    handle: Handle,
    /// The lock file. It stands for all files: if it is deleted or replaced, the others probably are too.
    lock: Option<File>,
}

/// How a file is opened.
#[derive(Clone, Copy)]
enum Access {
    Read,
    /// For reading and writing. A missing file is created.
    Write,
    /// Like `Write`, and the file is emptied.
    Truncate,
}

/// The cause of an [`io::Error`] after the directory is [lost](Directory::is_lost).
#[derive(Debug, thiserror::Error)]
#[error("the data directory {} was deleted, moved, unmounted or replaced while it was in use", path.display())]
pub(crate) struct Lost {
    pub(crate) path: PathBuf,
}

#[allow(clippy::missing_errors_doc, reason = "they are those of the file system")]
impl Directory {
    /// Opens the directory that is at `path` now.
    pub fn open(path: &Path) -> io::Result<Self> {
        let handle = Handle::open(path)?;
        let absolute = path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Ok(Self { path: path.to_owned(), absolute, handle, lock: None })
    }

    /// Opens or creates the lock file, without locking it. From now on, the directory is changed only while it has
    /// this file.
    pub fn open_lock(&mut self) -> io::Result<&File> {
        // An overlay file system may change the identity of a file when it is first opened for writing.
        let lock = self.handle.open_file(LOCK, Access::Write)?;
        Ok(self.lock.insert(lock))
    }

    /// The path at which the directory was opened, for messages.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The names of the directory's entries.
    pub fn names(&self) -> io::Result<Vec<String>> {
        self.handle.names()
    }

    /// The length of a file, or `None` if there is no such file.
    pub fn length(&self, name: &str) -> io::Result<Option<u64>> {
        unless_missing(self.handle.length(name))
    }

    /// Opens a file for reading.
    pub fn open_file(&self, name: &str) -> io::Result<File> {
        self.handle.open_file(name, Access::Read)
    }

    /// The text of a small file, or `None` if there is no such file.
    pub fn read_text(&self, name: &str) -> io::Result<Option<String>> {
        unless_missing(self.open_file(name).and_then(io::read_to_string))
    }

    /// The content of a file, or `None` if there is no such file.
    pub(crate) fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        let Some(mut file) = unless_missing(self.open_file(name))? else { return Ok(None) };
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(Some(bytes))
    }

    /// Creates or empties a file, and opens it for reading and writing.
    pub fn create(&self, name: &str) -> io::Result<File> {
        self.check_files()?;
        self.handle.open_file(name, Access::Truncate)
    }

    /// Takes all access to a regular file from everyone but its owner.
    pub(crate) fn make_private(&self, name: &str) -> io::Result<()> {
        self.handle.make_private(name)
    }

    pub(crate) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.check_files()?;
        self.handle.rename(from, to)
    }

    /// Deletes a file.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        self.check_files()?;
        self.handle.remove(name)
    }

    /// Makes the creation, renaming and deletion of files durable, if the file system can sync directories.
    pub fn sync(&self) -> io::Result<()> {
        self.handle.sync()
    }

    /// Whether the next start would not find these files, because they were deleted or replaced, or the path leads
    /// elsewhere. An error, such as a lack of permission, does not show that. This blocks.
    pub fn is_lost(&self) -> bool {
        if !self.has_lock_file() {
            return true;
        }
        if self.is_at_its_path() {
            return false;
        }

        #[allow(clippy::disallowed_methods, reason = "this waits for another process")]
        thread::sleep(SWAP_MAX);
        !self.is_at_its_path()
    }

    /// Fails if the directory [is lost](Self::is_lost).
    pub fn check(&self) -> io::Result<()> {
        if self.is_lost() { Err(self.lost()) } else { Ok(()) }
    }

    /// Fails if `name` no longer refers to this open file.
    pub(crate) fn check_file(&self, name: &str, file: &File) -> io::Result<()> {
        if may_be_same(self.handle.has_file(name, file)) { Ok(()) } else { Err(self.lost()) }
    }

    /// Fails if the files were deleted, since those of another directory may have been copied in.
    fn check_files(&self) -> io::Result<()> {
        if self.has_lock_file() { Ok(()) } else { Err(self.lost()) }
    }

    fn has_lock_file(&self) -> bool {
        let Some(lock) = &self.lock else { return true };
        may_be_same(self.handle.has_file(LOCK, lock))
    }

    fn is_at_its_path(&self) -> bool {
        match self.handle.is_at(&self.absolute) {
            Err(error) if is_missing(&error) => may_be_same(self.has_moved_with_working_directory()),
            is_there => may_be_same(is_there),
        }
    }

    /// The path is made absolute first, because a relative one ignores a disk that is mounted over the working
    /// directory.
    fn has_moved_with_working_directory(&self) -> io::Result<bool> {
        self.handle.is_at(&path::absolute(&self.path)?)
    }

    fn lost(&self) -> io::Error {
        io::Error::new(ErrorKind::NotFound, Lost { path: self.path.clone() })
    }
}

/// Whether a comparison of two files has left it possible that they are the same.
fn may_be_same(is_same: io::Result<bool>) -> bool {
    match is_same {
        Ok(is_same) => is_same,
        Err(error) => !is_missing(&error),
    }
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

pub(crate) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
