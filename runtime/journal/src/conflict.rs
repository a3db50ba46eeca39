//! The file `CONFLICT`, which keeps a node from starting after its committed entries have conflicted with its
//! leader's log. A supervisor would restart it until the leader's snapshot replaces what may be the only copy of
//! acknowledged writes. Public only for the other crates of quorate.

use std::io;

use crate::{Directory, FolderError};

pub(crate) const CONFLICT: &str = "CONFLICT";

/// Durably marks the directory. The file is empty, so that it needs no space for data on a full disk.
///
/// # Errors
/// If the file cannot be created.
pub fn record(directory: &Directory) -> io::Result<()> {
    directory.create(CONFLICT)?.sync_all()?;
    directory.sync()
}

/// Rejects a directory that is [marked](record).
///
/// # Errors
/// If it is marked, or cannot be read.
pub fn check(directory: &Directory) -> Result<(), FolderError> {
    let path = directory.path();
    let found = directory.length(CONFLICT).map_err(FolderError::unwritable(path))?;
    if found.is_some() {
        return Err(FolderError::Conflict { path: path.to_owned() });
    }
    Ok(())
}
