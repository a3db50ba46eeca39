//! Where a dump is written to.

use std::{
    fs::{self, File, Permissions},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use tempfile::Builder;

/// Replaces a regular file at once when everything is written, also behind a link. Anything else, such as a device, a pipe or the output of this process
/// (`/dev/stdout`), stays and gets the bytes.
///
/// A dump has everybody's data, so a new file is for its owner only. A file that is replaced keeps its permissions.
pub(super) fn put(file: &Path, bytes: &[u8]) -> io::Result<()> {
    match fs::metadata(file) {
        Ok(found) if found.is_file() && !is_output(file) => {
            replace(&target(file), Some(found.permissions()), bytes)
        }
        Ok(_) => write_into(file, bytes),
        Err(_) => replace(&target(file), None, bytes),
    }
}

/// Whether [`put`] would create a file in this directory or below it, or change one of its files, under whatever name.
pub(crate) fn would_change(file: &Path, directory: &Path) -> io::Result<bool> {
    if let Ok(parent) = fs::canonicalize(folder_of(&target(file))) {
        if parent.ancestors().any(|ancestor| is_same(ancestor, directory)) {
            return Ok(true);
        }
    }
    for entry in fs::read_dir(directory)? {
        if is_same(&entry?.path(), file) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether both paths exist and lead to one file or directory. Inodes also reveal hard links and bind mounts.
fn is_same(one: &Path, other: &Path) -> bool {
    #[cfg(unix)]
    let id = |path: &Path| {
        use std::os::unix::fs::MetadataExt as _;
        fs::metadata(path).map(|found| (found.dev(), found.ino()))
    };
    #[cfg(not(unix))]
    let id = |path: &Path| fs::canonicalize(path);
    matches!((id(one), id(other)), (Ok(one), Ok(other)) if one == other)
}

/// Whether this names a file that the process has open, to which others may write as well.
fn is_output(file: &Path) -> bool {
    file.starts_with("/dev") || file.starts_with("/proc")
}

/// The path that a link stands for, whether or not there is a file.
fn target(file: &Path) -> PathBuf {
    let missing = |_| fs::read_link(file).map(|target| folder_of(file).join(target));
    fs::canonicalize(file).or_else(missing).unwrap_or_else(|_| file.to_owned())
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
    temporary.as_file().sync_all()?;
    temporary.persist(file)?;
    File::open(folder)?.sync_all()
}

fn write_into(file: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::options().append(true).open(file)?;
    file.write_all(bytes)?;
    match file.sync_all() {
        // Pipes and most devices have nothing to sync.
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}
