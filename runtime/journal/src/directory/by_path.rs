//! Operations through a directory's path without links, for systems that have none relative to a handle. Windows
//! does not rename a directory with an open file, so that path keeps leading to it.

use std::{
    fs::{self, File},
    io,
    path::{self, Path, PathBuf},
};

use super::Access;
use crate::platform;

#[derive(Debug)]
pub(super) struct Handle(PathBuf);

impl Handle {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        if !fs::metadata(path)?.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }

        // Some drivers of RAM disks cannot resolve a path.
        fs::canonicalize(path).or_else(|_| path::absolute(path)).map(Self)
    }

    pub(super) fn open_file(&self, name: &str, access: Access) -> io::Result<File> {
        let writes = !matches!(access, Access::Read);
        let truncates = matches!(access, Access::Truncate);
        File::options().read(true).write(writes).create(writes).truncate(truncates).open(self.0.join(name))
    }

    /// Files inherit the access control list of their directory here.
    #[expect(clippy::unnecessary_wraps, clippy::unused_self, reason = "it does something on Unix")]
    pub(super) const fn make_private(&self, _: &str) -> io::Result<()> {
        Ok(())
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.0.join(from), self.0.join(to))
    }

    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.0.join(name))
    }

    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    pub(super) fn length(&self, name: &str) -> io::Result<u64> {
        Ok(fs::metadata(self.0.join(name))?.len())
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        platform::sync_directory(&self.0)
    }

    pub(super) fn is_at(&self, path: &Path) -> io::Result<bool> {
        Ok(Self::open(path)?.0 == self.0)
    }

    /// Only the name is compared, because the standard library has no identity of files here.
    pub(super) fn has_file(&self, name: &str, _: &File) -> io::Result<bool> {
        fs::exists(self.0.join(name))
    }
}

/// The identity of a file, which is never available here.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FileId {}

impl FileId {
    pub(super) const fn of(_: &File) -> Option<Self> {
        None
    }

    pub(super) const fn of_sole_link(_: &Path) -> Option<Self> {
        None
    }
}
