//! The script cache: the hashes under which clients have sent the release script of Redis' manual.
#![allow(clippy::disallowed_types, reason = "all connections share the cache")]

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

use bytes::Bytes;

use crate::command::{MANUAL_SHA1, sha1_if_of_manual};

/// A full cache is emptied. Clients then get `-NOSCRIPT`, and send their script again.
const HASHES_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(super) struct Scripts(Mutex<BTreeSet<Vec<u8>>>);

impl Scripts {
    /// Remembers the script of EVAL and SCRIPT LOAD, and replaces its hash in EVALSHA by the one that the
    /// parser knows.
    pub(super) fn resolve(&self, words: &mut [Bytes]) {
        let is = |word: &Bytes, name: &str| word.eq_ignore_ascii_case(name.as_bytes());
        let hashes = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let script = match words {
            [name, hash, ..] if is(name, "EVALSHA") => {
                if hashes().contains(&hash.to_ascii_lowercase()) {
                    *hash = Bytes::from_static(MANUAL_SHA1.as_bytes());
                }
                return;
            }
            [name, script, ..] if is(name, "EVAL") => script,
            [name, load, script] if is(name, "SCRIPT") && is(load, "LOAD") => script,
            _ => return,
        };

        let Some(hash) = sha1_if_of_manual(script) else { return };
        let mut hashes = hashes();
        if hashes.len() >= HASHES_MAX {
            hashes.clear();
        }
        hashes.insert(hash.into_bytes());
    }
}
