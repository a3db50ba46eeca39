//! The file to which a backup is saved. Public only for `quorate-shards`.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{self, Path, PathBuf},
};

use quorate_journal::platform::sync_directory;
use tempfile::NamedTempFile;

/// A file that only its owner can read, and that gets its name once it is complete and synced. It is deleted if it
/// is dropped before that.
#[derive(Debug)]
pub struct PrivateFile {
    temporary: NamedTempFile,
    directory: PathBuf,
    path: PathBuf,
}

impl PrivateFile {
    /// Creates a temporary file beside `path`.
    ///
    /// # Errors
    /// If that fails, or if `path` is something other than a regular file, such as a link or a device.
    pub fn create(path: &Path) -> io::Result<Self> {
        if fs::symlink_metadata(path).is_ok_and(|found| !found.is_file()) {
            let message = format!("{} is not a regular file", path.display());
            return Err(io::Error::new(ErrorKind::InvalidInput, message));
        }

        let path = path::absolute(path)?;
        let directory = path.parent().unwrap_or(&path).to_owned();
        let temporary = NamedTempFile::new_in(&directory)?;
        Ok(Self { temporary, directory, path })
    }

    /// The file to write to.
    pub fn file(&self) -> &File {
        self.temporary.as_file()
    }

    /// Syncs the file, and then replaces the one at its path atomically.
    ///
    /// # Errors
    /// If a sync or the rename fails.
    pub fn finish(self) -> io::Result<()> {
        self.file().sync_all()?;
        self.temporary.persist(&self.path)?;
        sync_directory(&self.directory)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, io::Write as _};

    use super::PrivateFile;

    #[test]
    fn only_a_finished_file_replaces_the_previous_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("backup");
        fs::write(&path, "old").unwrap();

        let abandoned = PrivateFile::create(&path).unwrap();
        abandoned.file().write_all(b"half").unwrap();
        drop(abandoned);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);

        let finished = PrivateFile::create(&path).unwrap();
        finished.file().write_all(b"new").unwrap();
        finished.finish().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
    }

    #[cfg(unix)]
    #[test]
    fn the_file_is_private_and_replaces_no_link() {
        use std::os::unix::fs::{PermissionsExt as _, symlink};

        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("backup");
        fs::write(&path, "old").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        PrivateFile::create(&path).unwrap().finish().unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

        let link = directory.path().join("link");
        symlink(&path, &link).unwrap();
        let error = PrivateFile::create(&link).unwrap_err().to_string();
        assert!(error.ends_with("is not a regular file"), "{error}");
    }
}
