//! Where a dump is written to.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind, Write as _},
    iter,
    path::{Path, PathBuf},
};

use quorate_journal::platform::sync_directory;
use tempfile::Builder;

use crate::platform;

/// Ends a cycle of symbolic links. Linux follows no more than these.
const LINKS_MAX: usize = 41;

/// Replaces a regular file atomically, even behind a link. Anything else, such as a device, a pipe or
/// `/dev/stdout`, is written to in place.
///
/// A dump has all data, so a new file is for its owner only. A file that is replaced keeps its permissions.
pub(super) fn put(file: &Path, bytes: &[u8]) -> io::Result<()> {
    if links(file).any(|name| name == Path::new("/dev/stdout")) {
        // A socket, or the pipe of another user, cannot be opened again.
        return write_into(platform::stdout()?, bytes);
    }

    match fs::metadata(file) {
        Ok(found) if found.is_file() && !links(file).any(|name| is_descriptor(&name)) => {
            replace(&target(file), Some(found.permissions()), bytes)
        }
        Ok(_) => write_into(File::options().append(true).open(file)?, bytes),
        Err(_) => replace(&target(file), None, bytes),
    }
}

/// Whether [`put`] would create a file in this directory or below it, or change one of its files, under
/// whatever name.
pub(crate) fn would_change(file: &Path, directory: &Path) -> io::Result<bool> {
    if let Ok(parent) = fs::canonicalize(folder_of(&target(file)))
        && parent.ancestors().any(|ancestor| is_same(ancestor, directory))
    {
        return Ok(true);
    }

    for entry in fs::read_dir(directory)? {
        if is_same(&entry?.path(), file) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether both paths exist and lead to one file or directory.
fn is_same(one: &Path, other: &Path) -> bool {
    matches!((platform::file_id(one), platform::file_id(other)), (Ok(one), Ok(other)) if one == other)
}

/// Whether this names a file that a process has open, to which others may write as well. Other files below
/// `/dev` and `/proc` are ordinary ones.
fn is_descriptor(file: &Path) -> bool {
    fs::canonicalize(folder_of(file)).is_ok_and(|directory| {
        directory == Path::new("/dev/fd") || (directory.starts_with("/proc") && directory.ends_with("fd"))
    })
}

/// The path, and those that symbolic links lead to from there.
fn links(file: &Path) -> impl Iterator<Item = PathBuf> {
    let next = |link: &PathBuf| Some(folder_of(link).join(fs::read_link(link).ok()?));
    iter::successors(Some(file.to_owned()), next).take(LINKS_MAX)
}

/// The path that a link stands for, whether or not there is a file.
fn target(file: &Path) -> PathBuf {
    links(file).last().unwrap_or_else(|| file.to_owned())
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn replace(file: &Path, permissions: Option<Permissions>, bytes: &[u8]) -> io::Result<()> {
    let folder = folder_of(file);
    let name = file.file_name().unwrap_or_default().to_string_lossy();

    // The temporary file is readable by its owner only.
    let mut temporary = Builder::new().prefix(&format!(".{name}.")).tempfile_in(folder)?;
    temporary.write_all(bytes)?;
    if let Some(permissions) = permissions {
        temporary.as_file().set_permissions(permissions)?;
    }

    platform::sync(temporary.as_file())?;
    temporary.persist(file)?;
    sync_directory(folder)
}

fn write_into(mut file: File, bytes: &[u8]) -> io::Result<()> {
    file.write_all(bytes)?;
    // Pipes and most devices have nothing to sync, and each system reports that with another error.
    if !file.metadata().is_ok_and(|found| platform::is_storage(&found)) {
        return Ok(());
    }

    match platform::sync(&file) {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}
