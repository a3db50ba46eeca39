//! File operations that differ between operating systems. Public only for the other crates of quorate.

use std::{
    fs::{DirBuilder, File},
    io::{self, ErrorKind},
    path::Path,
};

/// Error codes that mean that a file system cannot sync directories, and that have no [`ErrorKind`].
const CANNOT_SYNC: &[i32] = if cfg!(windows) {
    &[1, 50] // ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED
} else if cfg!(target_vendor = "apple") {
    &[25, 45] // ENOTTY, ENOTSUP
} else {
    &[]
};

/// Makes the creation, renaming and deletion of the directory's files durable, if its file system can sync
/// directories. Some network and shared file systems cannot.
///
/// # Errors
/// If the directory cannot be opened, or the sync fails for another reason.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    let directory = match open_directory(directory) {
        // A user may create a directory in `C:\`, but may not open `C:\` for writing.
        Err(error) if cfg!(windows) && error.kind() == ErrorKind::PermissionDenied => return Ok(()),
        opened => opened?,
    };
    sync_open_directory(&directory)
}

pub(crate) fn sync_open_directory(directory: &File) -> io::Result<()> {
    let cannot_sync = |error: &io::Error| {
        matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported)
            || error.raw_os_error().is_some_and(|code| CANNOT_SYNC.contains(&code))
    };

    match directory.sync_all() {
        Err(error) if cannot_sync(&error) => Ok(()),
        synced => synced,
    }
}

#[cfg(not(windows))]
fn open_directory(directory: &Path) -> io::Result<File> {
    File::open(directory)
}

/// Windows opens a directory only with this flag, and flushes only what is open for writing.
#[cfg(windows)]
fn open_directory(directory: &Path) -> io::Result<File> {
    use std::os::windows::fs::OpenOptionsExt as _;

    const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
    File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(directory)
}

/// Creates a directory and its missing parents, for their owner only. On Windows they inherit the access
/// control list of their parent instead.
///
/// # Errors
/// If one of them cannot be created.
pub fn create_private_directory(directory: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)
}

#[cfg(test)]
mod tests {
    use super::sync_directory;

    #[test]
    fn only_an_existing_directory_can_be_synced() {
        let directory = tempfile::tempdir().unwrap();
        sync_directory(directory.path()).unwrap();
        assert!(sync_directory(&directory.path().join("missing")).is_err());
    }

    /// Like the shared directories of many virtual machines, procfs answers with `EINVAL`.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_system_that_cannot_sync_directories_is_no_error() {
        sync_directory("/proc".as_ref()).unwrap();
    }
}
