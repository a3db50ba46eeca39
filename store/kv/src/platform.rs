//! What differs between operating systems: file identity and size, standard output, the limit of open files.

#[cfg(unix)]
pub(crate) use self::unix::*;
#[cfg(windows)]
pub(crate) use self::windows::*;

#[cfg(unix)]
mod unix {
    use std::{
        fs::{self, File, Metadata},
        io,
        os::{
            fd::AsFd as _,
            unix::fs::{FileTypeExt as _, MetadataExt as _},
        },
        path::Path,
    };

    use rustix::{
        io::Errno,
        process::{Resource, getrlimit},
    };

    /// Equal for two paths that lead to one file or directory. Inodes also reveal hard links and bind mounts.
    pub(crate) fn file_id(path: &Path) -> io::Result<(u64, u64)> {
        fs::metadata(path).map(|found| (found.dev(), found.ino()))
    }

    pub(crate) fn bytes_on_disk(file: &Metadata) -> u64 {
        file.blocks() * 512
    }

    /// Whether writes to it reach a disk, unlike those to a pipe, a socket or a terminal.
    pub(crate) fn is_storage(file: &Metadata) -> bool {
        file.is_file() || file.file_type().is_block_device()
    }

    /// On macOS, `sync_all` also flushes the drive's cache, and fails where it cannot, as on a network share.
    pub(crate) fn sync(file: &File) -> io::Result<()> {
        match file.sync_all() {
            Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOTSUP | Errno::NOTTY)) => {
                Ok(rustix::fs::fsync(file)?)
            }
            synced => synced,
        }
    }

    /// Standard output, without its line buffer.
    pub(crate) fn stdout() -> io::Result<File> {
        Ok(io::stdout().as_fd().try_clone_to_owned()?.into())
    }

    /// How many files and sockets this process may have open, if that is limited.
    pub(crate) fn open_files_max() -> Option<u64> {
        getrlimit(Resource::Nofile).current
    }
}

#[cfg(windows)]
mod windows {
    use std::{
        fs::{self, File, Metadata},
        io,
        os::windows::io::AsHandle as _,
        path::{Path, PathBuf},
    };

    /// Does not reveal hard links. That is safe for a dump, which replaces the link and leaves the file as it
    /// is.
    pub(crate) fn file_id(path: &Path) -> io::Result<PathBuf> {
        fs::canonicalize(path)
    }

    pub(crate) fn bytes_on_disk(file: &Metadata) -> u64 {
        file.len()
    }

    /// A pipe may pass for a file. Syncing it waits until its reader has everything.
    pub(crate) fn is_storage(file: &Metadata) -> bool {
        file.is_file()
    }

    pub(crate) fn sync(file: &File) -> io::Result<()> {
        file.sync_all()
    }

    pub(crate) fn stdout() -> io::Result<File> {
        Ok(io::stdout().as_handle().try_clone_to_owned()?.into())
    }

    pub(crate) const fn open_files_max() -> Option<u64> {
        None
    }
}
