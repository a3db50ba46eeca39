use std::{env, path::PathBuf};

/// The path of a file or directory with recorded data of other projects, below the directory that the
/// environment variable `QUORATE_TEST_DATA` names. Mark a test that calls this
/// `#[ignore = "needs QUORATE_TEST_DATA"]`.
///
/// # Panics
/// If the variable is not set, or the data is missing.
#[doc(hidden)]
pub fn test_data(path: &str) -> PathBuf {
    recorded(path)
        .expect("QUORATE_TEST_DATA must name the directory with the recorded data of other projects")
}

/// The path of a file or directory with recorded data of other projects, below the directory that the
/// environment variable `QUORATE_TEST_DATA` names. Returns `None` if the variable is not set.
///
/// # Panics
/// If the variable is set and the data is missing.
pub fn recorded(path: &str) -> Option<PathBuf> {
    let found = PathBuf::from(env::var_os("QUORATE_TEST_DATA")?).join(path);
    assert!(found.exists(), "{} is missing", found.display());
    Some(found)
}
