//! Values that are made from files, and made again when the files change.
//!
//! Certificate files are small, so they are looked at again for each connection, and nothing has to watch
//! them. If new ones are broken, the old ones stay in use.

use std::{
    panic::{RefUnwindSafe, UnwindSafe},
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};

use crate::{TlsError, files::Content};

/// Makes a value from the contents of the files, which are in the order of their paths. The last two bounds
/// are for callers who catch panics.
type Make<T, const N: usize> =
    Box<dyn Fn(&[Content; N], Turn) -> Result<T, TlsError> + Send + Sync + UnwindSafe + RefUnwindSafe>;

/// What a value is made for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    First,
    /// It would replace one that works.
    Later,
}

/// A value that is made from `N` files. They are small, and read at each use, so that no change is missed and
/// nothing has to watch them.
pub(crate) struct Renewed<T, const N: usize> {
    paths: [PathBuf; N],
    make: Make<T, N>,
    latest: Mutex<Latest<T, N>>,
}

struct Latest<T, const N: usize> {
    value: Arc<T>,
    /// The files as they were read last, even if no value could be made from them.
    seen: [Content; N],
}

impl<T, const N: usize> Renewed<T, N> {
    pub(crate) fn new(paths: [PathBuf; N], make: Make<T, N>) -> Result<Self, TlsError> {
        let seen = read(&paths);
        let latest = Latest { value: Arc::new(make(&seen, Turn::First)?), seen };
        Ok(Self { paths, make, latest: Mutex::new(latest) })
    }

    /// The value for the files as they are now. If they cannot be used, it is the one before.
    pub(crate) fn get(&self) -> Arc<T> {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let now = read(&self.paths);
        if now != latest.seen {
            match (self.make)(&now, Turn::Later) {
                Ok(value) => {
                    tracing::info!(files = ?self.paths, "the certificates have changed, and the new ones are in use");
                    latest.value = Arc::new(value);
                }
                Err(error) => {
                    tracing::warn!(%error, "the certificates have changed, but the old ones stay in use");
                }
            }
            latest.seen = now;
        }
        Arc::clone(&latest.value)
    }
}

fn read<const N: usize>(paths: &[PathBuf; N]) -> [Content; N] {
    paths.each_ref().map(|path| Content::read(path))
}

impl<T, const N: usize> std::fmt::Debug for Renewed<T, N> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Renewed").field("paths", &self.paths).finish_non_exhaustive()
    }
}
