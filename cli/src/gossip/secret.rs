//! Reads the secret of a group.

use std::path::Path;

use crate::{problem::Problem, terminal, text};

/// The text of the file, without surrounding white space. A byte order mark stays, because running groups
/// have it in their secret.
pub(super) fn read(file: &Path) -> Result<String, Problem> {
    let bytes = text::read_secret(file)?;
    let text = String::from_utf8(bytes).map_err(|_| {
        Problem::new("the secret is not UTF-8 text").in_file(file).hint("save the file as UTF-8, not UTF-16")
    })?;

    if text.starts_with('\u{feff}') {
        terminal::eprint(format_args!(
            "warning: {} begins with a byte order mark, which is part of the secret: the files of all members must have it",
            file.display()
        ));
    }

    Ok(text.trim().to_owned())
}
