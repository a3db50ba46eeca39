//! A check of the directory and of one open file with two system calls, for use after each sync.
//!
//! It looks up that file and the lock file by their absolute paths. If both are there, the next start will read the
//! file, and no start can succeed before this process releases the lock. Neither may have a second link, so they are
//! in another directory only if both were moved there. This one then lacks its lock file, and is no longer changed.
//!
//! The file alone would not do. Without the lock file, another process can start, and replace the file by a copy that
//! lacks the latest records.

use std::{fs::File, path::PathBuf};

use super::{Directory, FileId, LOCK};

/// The identities of the lock file and of one other file. Both must stay open, so that no other file can take them.
pub(crate) struct Shortcut {
    lock: KnownFile,
    file: KnownFile,
}

impl Shortcut {
    /// Returns `None` if the identities are not available.
    pub(crate) fn new(directory: &Directory, name: &str, file: &File) -> Option<Self> {
        let lock = KnownFile::new(directory.absolute.join(LOCK), directory.lock.as_ref()?)?;
        let file = KnownFile::new(directory.absolute.join(name), file)?;
        Some(Self { lock, file })
    }

    /// `false` proves nothing, and calls for the full checks. For example, a backup may have linked the files, or the
    /// file system may have changed their inode numbers.
    pub(crate) fn finds_both_files(&self) -> bool {
        self.lock.is_at_its_path() && self.file.is_at_its_path()
    }
}

struct KnownFile {
    path: PathBuf,
    id: FileId,
}

impl KnownFile {
    fn new(path: PathBuf, file: &File) -> Option<Self> {
        Some(Self { path, id: FileId::of(file)? })
    }

    fn is_at_its_path(&self) -> bool {
        FileId::of_sole_link(&self.path) == Some(self.id)
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::{Directory, Shortcut};

    #[test]
    fn an_undisturbed_directory_needs_no_full_check() {
        let temporary = tempfile::tempdir().unwrap();
        let mut directory = Directory::open(temporary.path()).unwrap();
        directory.open_lock().unwrap();
        let file = directory.create("segment").unwrap();

        let shortcut = Shortcut::new(&directory, "segment", &file).unwrap();
        assert!(shortcut.finds_both_files(), "each sync would make the full checks");
    }
}
