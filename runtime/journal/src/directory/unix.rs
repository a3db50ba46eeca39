//! Operations relative to a directory's file descriptor.

use std::{
    fs::{File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::Path,
};

use rustix::{
    fs::{self, AtFlags, Dir, Mode, OFlags, Stat},
    io::Errno,
};

use super::Access;
use crate::platform;

/// Only its owner can read a new file, even if the directory is open to all.
const FILE_MODE: Mode = Mode::from_bits_truncate(0o600);

#[derive(Debug)]
pub(super) struct Handle(File);

impl Handle {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let directory = rustix::io::retry_on_intr(|| fs::open(path, flags, Mode::empty()))?;
        Ok(Self(directory.into()))
    }

    pub(super) fn open_file(&self, name: &str, access: Access) -> io::Result<File> {
        let flags = match access {
            Access::Read => OFlags::RDONLY,
            Access::Write => OFlags::RDWR | OFlags::CREATE,
            Access::Truncate => OFlags::RDWR | OFlags::CREATE | OFlags::TRUNC,
        };
        let open = || fs::openat(&self.0, name, flags | OFlags::CLOEXEC, FILE_MODE);
        Ok(rustix::io::retry_on_intr(open)?.into())
    }

    /// A symbolic link is not followed, since its target may not be ours.
    pub(super) fn make_private(&self, name: &str) -> io::Result<()> {
        const GROUP_AND_OTHERS: u32 = 0o077;

        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file: File = match rustix::io::retry_on_intr(|| fs::openat(&self.0, name, flags, Mode::empty())) {
            Err(Errno::LOOP) => return Ok(()),
            opened => opened?.into(),
        };

        let metadata = file.metadata()?;
        if !metadata.is_file() || metadata.mode() & GROUP_AND_OTHERS == 0 {
            return Ok(());
        }
        file.set_permissions(Permissions::from_mode(metadata.mode() & !GROUP_AND_OTHERS))
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        Ok(fs::renameat(&self.0, from, &self.0, to)?)
    }

    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        Ok(fs::unlinkat(&self.0, name, AtFlags::empty())?)
    }

    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in Dir::read_from(&self.0)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if name != "." && name != ".." {
                names.push(name);
            }
        }
        Ok(names)
    }

    pub(super) fn length(&self, name: &str) -> io::Result<u64> {
        let file = fs::statat(&self.0, name, AtFlags::empty())?;
        u64::try_from(file.st_size).map_err(io::Error::other)
    }

    pub(super) fn sync(&self) -> io::Result<()> {
        platform::sync_open_directory(&self.0)
    }

    pub(super) fn is_at(&self, path: &Path) -> io::Result<bool> {
        Ok(is_same(&fs::stat(path)?, &fs::fstat(&self.0)?))
    }

    /// Whether `name` refers to this open file.
    pub(super) fn has_file(&self, name: &str, file: &File) -> io::Result<bool> {
        Ok(is_same(&fs::statat(&self.0, name, AtFlags::empty())?, &fs::fstat(file)?))
    }
}

/// One of the two is open, so no other file can have taken its inode number.
const fn is_same(one: &Stat, other: &Stat) -> bool {
    one.st_dev == other.st_dev && one.st_ino == other.st_ino
}

/// The identity of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    pub(super) fn of(file: &File) -> Option<Self> {
        let file = file.metadata().ok()?;
        Some(Self { device: file.dev(), inode: file.ino() })
    }

    /// The file at `path`, unless it has other hard links. A symbolic link at the end of the path is not followed.
    ///
    /// This does not ask for the file's times. Once they have been read, Linux 6.13 and later update them at the next
    /// write, instead of once per clock tick.
    #[cfg(target_os = "linux")]
    pub(super) fn of_sole_link(path: &Path) -> Option<Self> {
        let fields = fs::StatxFlags::INO | fs::StatxFlags::NLINK;
        let file = fs::statx(fs::CWD, path, AtFlags::SYMLINK_NOFOLLOW, fields).ok()?;
        if file.stx_nlink != 1 {
            return None;
        }
        Some(Self { device: fs::makedev(file.stx_dev_major, file.stx_dev_minor), inode: file.stx_ino })
    }

    /// The file at `path`, unless it has other hard links. A symbolic link at the end of the path is not followed.
    #[cfg(not(target_os = "linux"))]
    pub(super) fn of_sole_link(path: &Path) -> Option<Self> {
        let file = path.symlink_metadata().ok()?;
        if file.nlink() != 1 {
            return None;
        }
        Some(Self { device: file.dev(), inode: file.ino() })
    }
}
