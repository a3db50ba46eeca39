//! Golden files: recorded texts that must never change.

use std::{env, fs, path::Path};

/// Compares the text with the file. With `QUORATE_GOLDEN=write`, writes the file instead.
#[allow(clippy::disallowed_methods, reason = "whether golden files are written is asked for from outside")]
pub(crate) fn assert_unchanged(file: &str, text: &str) {
    // The mutants' package, one directory below the crate, includes this module too.
    let tests = if env!("CARGO_PKG_NAME").ends_with("-mutants") { "../tests" } else { "tests" };
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(tests).join("golden").join(file);
    if env::var("QUORATE_GOLDEN").is_ok_and(|value| value == "write") {
        fs::write(&path, text).unwrap();
    }
    let written = fs::read_to_string(&path).expect(file);
    for (number, (is, was)) in text.lines().zip(written.lines()).enumerate() {
        assert_eq!(is, was, "{file}, line {}", number + 1);
    }
    assert_eq!(text.lines().count(), written.lines().count(), "lines of {file}");
}
