//! Makes the restore of a backup into a data directory all-or-nothing.
//!
//! Call [`begin`], write the directory, and call [`finish`]. In between, the directory has a marker file. A
//! node must not start from a directory that [`is_interrupted`], and the next restore clears it.

use std::{io, path::Path};

use crate::{
    Directory, Folder, FolderError,
    directory::LOCK,
    folder,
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
    let directory = Directory::open(data)?;
    let is_marked = || directory.length(MARKER).map(|length| length.is_some());

    // Fails if the attempt that has left the marker is still running.
    let was_marked = is_marked()?;
    let _lock = if was_marked { folder::lock_shared(&directory)? } else { None };
    if was_marked {
        folder::read_format(&directory)?; // a later format is not ours to delete
    }

    let may_delete = was_marked && is_marked()?;
    for name in directory.names()? {
        if ["lost+found", MARKER, LOCK].contains(&name.as_str()) {
            continue;
        }
        if !may_delete {
            return Ok(false);
        }
        directory.remove(&name)?;
    }

    directory.create(MARKER)?.sync_all()?;
    directory.sync()?;
    Ok(true)
}

/// Fails unless `folder` is marked. Another directory may have taken the place of the one that [`begin`] has marked.
/// For the other crates of quorate; not part of the public API.
#[doc(hidden)]
pub fn check_begun(folder: &Folder) -> io::Result<()> {
    if folder.directory().length(MARKER)?.is_none() {
        let path = folder.path().display();
        return Err(io::Error::other(format!("the data directory {path} was replaced during the restore")));
    }
    Ok(())
}

/// Durably removes the marker. `folder` holds the lock, so no other attempt is deleting the files.
///
/// # Errors
/// If the directory cannot be written.
pub fn finish(folder: &Folder) -> io::Result<()> {
    folder.directory().remove(MARKER)?;
    folder.directory().sync()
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
