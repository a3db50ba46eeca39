//! Makes existing files private. Earlier releases have created them with the process's umask, and a copy may have any mode.

use std::{io, path::Path};

use crate::{Directory, files::generation_in};

/// The files with data, whose names end with a number. `quorate-service` writes the archives.
const NUMBERED: [&str; 3] = ["journal-", "checkpoint-", "archive-"];

/// Tries all files of a node, and returns a warning for the last failure. That is no reason not to start, since the files
/// may belong to another user of the same group, or the file system may have no modes.
pub(crate) fn make_private(directory: &Directory) -> Option<String> {
    let names = match directory.names() {
        Ok(names) => names,
        Err(error) => return Some(warning(directory.path(), &error)),
    };

    let mut last_warning = None;
    for name in names.iter().filter(|name| is_ours(name)) {
        if let Err(error) = directory.make_private(name) {
            last_warning = Some(warning(&directory.path().join(name), &error));
        }
    }
    last_warning
}

/// The other files of a node have names in capitals. The application may have its own beside them, such as a database.
fn is_ours(name: &str) -> bool {
    let is_in_capitals = name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'-');
    is_in_capitals || NUMBERED.iter().any(|kind| generation_in(name, kind).is_some())
}

fn warning(path: &Path, error: &io::Error) -> String {
    format!(
        "cannot make {} private: {error}. Other users may be able to read the node's data: make the node's user the owner \
         of its files, or restrict the access to their directory",
        path.display()
    )
}
