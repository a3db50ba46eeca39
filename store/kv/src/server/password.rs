//! The passwords of clients, fixed or reloaded from a file.

#![allow(clippy::disallowed_types, reason = "all connections share the passwords, which may change")]

use std::{
    fmt,
    hash::Hasher as _,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use quorate_machine::Seed;
use quorate_tls::text::{PASSWORD_FILE_MIB_MAX, Passwords, read};
use siphasher::sip128::{Hasher128 as _, SipHasher24};
use thiserror::Error;

/// The password that clients must send: a fixed one, or any of those in a file.
///
/// Only keyed hashes are kept, so passwords cannot be printed, and the time of a comparison does not depend
/// on how much of a guess is right.
#[derive(Clone)]
pub struct Password {
    hasher: SipHasher24,
    state: Arc<Mutex<State>>,
    /// Read again whenever a client shows a password, as certificates are for each connection.
    file: Option<Arc<Path>>,
}

struct State {
    /// The hash of each valid password.
    valid: Vec<u128>,
    /// The hash of the file as it was read last, even if it had no password.
    file_hash: Option<u128>,
}

/// An error from reading a password file.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum PasswordError {
    /// The file cannot be read, or is larger than 1 MiB.
    #[error("the password cannot be read: {}: {source}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file has only blank lines and comments, if any.
    #[error("{} must have a line with the password", path.display())]
    NotALine {
        /// The file.
        path: PathBuf,
    },
    /// The file is not text in UTF-8, or in UTF-16 with a byte order mark.
    #[error("{}: {reason}: save the file as UTF-8", path.display())]
    Encoding {
        /// The file.
        path: PathBuf,
        /// The line, and what is wrong with it.
        reason: String,
    },
}

impl Password {
    /// Keeps the hash of this password.
    pub fn new(password: &[u8]) -> Self {
        let hasher = SipHasher24::new_with_keys(Seed::random().number(), Seed::random().number());
        let state = State { valid: vec![hash(hasher, password)], file_hash: None };
        Self { hasher, state: Arc::new(Mutex::new(state)), file: None }
    }

    /// Reads a file with one password per line. All are valid, so a password can be rotated without downtime.
    ///
    /// The file is UTF-8, or UTF-16 with a byte order mark, and has at most 1 MiB. Blank lines, and those that
    /// begin with `#`, are skipped with a warning.
    ///
    /// The file is reloaded whenever a client authenticates. If it is missing, too large or has no password,
    /// the previous ones stay valid.
    ///
    /// # Errors
    /// [`PasswordError`]
    pub fn read(path: &Path) -> Result<Self, PasswordError> {
        let text = read(path, PASSWORD_FILE_MIB_MAX)
            .map_err(|source| PasswordError::Unreadable { path: path.to_owned(), source })?;
        let password = Self { file: Some(path.into()), ..Self::new(&[]) };
        password.state().update(path, &text, password.hasher)?;
        Ok(password)
    }

    pub(super) fn accepts(&self, given: &[u8]) -> bool {
        self.reload();
        self.state().valid.contains(&hash(self.hasher, given))
    }

    fn reload(&self) {
        // Reading a pipe again could block.
        let Some(path) = self.file.as_deref().filter(|path| path.is_file()) else { return };
        let Ok(text) = read(path, PASSWORD_FILE_MIB_MAX) else { return };

        let mut state = self.state();
        if state.file_hash == Some(hash(self.hasher, &text)) {
            return;
        }

        match state.update(path, &text, self.hasher) {
            Ok(()) => {
                let passwords = state.valid.len();
                tracing::info!(file = %path.display(), passwords, "the client password file has changed");
            }
            Err(error) => tracing::warn!("{error}; the former passwords stay valid"),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Replaces the valid passwords by those of this file, if it has any.
    fn update(&mut self, path: &Path, text: &[u8], hasher: SipHasher24) -> Result<(), PasswordError> {
        self.file_hash = Some(hash(hasher, text));
        let found = Passwords::parse(text)
            .map_err(|error| PasswordError::Encoding { path: path.to_owned(), reason: error.to_string() })?;
        for warning in &found.warnings {
            tracing::warn!("{}: {warning}", path.display());
        }

        let valid: Vec<u128> =
            found.passwords.iter().map(|password| hash(hasher, password.as_bytes())).collect();
        if valid.is_empty() {
            return Err(PasswordError::NotALine { path: path.to_owned() });
        }

        self.valid = valid;
        Ok(())
    }
}

fn hash(mut hasher: SipHasher24, password: &[u8]) -> u128 {
    hasher.write(password);
    hasher.finish128().as_u128()
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password")
    }
}
