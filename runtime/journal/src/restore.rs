//! Makes the restore of a backup into a data directory all-or-nothing.
//!
//! Call [`begin`], write the directory, and call [`finish`]. In between, the directory has a marker file. A
//! node must not start from a directory that [`is_interrupted`], and the next restore clears it.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

use crate::{
    Folder, FolderError, ReadOnlyFolder,
    folder::LOCK,
    platform::{create_private_directory, sync_directory},
};

const MARKER: &str = "TEMPORARY-BACKUP";

/// Whether a restore into this directory has begun and not finished.
pub fn is_interrupted(data: &Path) -> bool {
    data.join(MARKER).exists()
}

/// Marks a directory that is missing, empty or [interrupted](is_interrupted), and deletes what an interrupted
/// restore has left. Returns `false`, and changes nothing, if the directory has anything else.
///
/// # Errors
/// If the directory cannot be written, or another process is restoring into it.
pub fn begin<E: From<io::Error> + From<FolderError>>(data: &Path) -> Result<bool, E> {
    create_private(data)?;

    // Fails if the attempt that has left the marker is still running.
    let lock = if is_interrupted(data) { Some(ReadOnlyFolder::open(data)?) } else { None };
    let may_delete = lock.is_some() && is_interrupted(data);
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if ["lost+found", MARKER, LOCK].iter().any(|kept| entry.file_name() == *kept) {
            continue;
        }
        if !may_delete {
            return Ok(false);
        }
        fs::remove_file(entry.path())?;
    }

    File::create(data.join(MARKER))?.sync_all()?;
    sync_directory(data)?;
    Ok(true)
}

/// Durably removes the marker. `folder` holds the lock, so no other attempt is deleting the files.
///
/// # Errors
/// If the directory cannot be written.
pub fn finish(folder: &Folder) -> io::Result<()> {
    fs::remove_file(folder.path().join(MARKER))?;
    sync_directory(folder.path())
}

/// Durably creates a directory and its missing parents, for their owner only.
fn create_private(directory: &Path) -> io::Result<()> {
    let directory = std::path::absolute(directory)?;
    let missing = directory.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    create_private_directory(&directory)?;

    for parent in directory.ancestors().skip(1).take(missing) {
        sync_directory(parent)?;
    }
    Ok(())
}
