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
    /// For the log: the certificate name of the node that uses the files.
    node: Option<String>,
    /// Is called with the old and the new value when one replaces the other.
    on_change: fn(&T, &T),
    latest: Mutex<Latest<T, N>>,
}

struct Latest<T, const N: usize> {
    value: Arc<T>,
    /// The files as they were read last, even if no value could be made from them.
    seen: [Content; N],
    /// Whether no value could be made from them. They are tried again, since a certificate may become valid.
    is_rejected: bool,
}

impl<T, const N: usize> Renewed<T, N> {
    pub(crate) fn new(paths: [PathBuf; N], make: Make<T, N>) -> Result<Self, TlsError> {
        let seen = read(&paths);
        let latest = Latest { value: Arc::new(make(&seen, Turn::First)?), seen, is_rejected: false };
        Ok(Self { paths, make, node: None, on_change: |_, _| {}, latest: Mutex::new(latest) })
    }

    pub(crate) fn for_node(self, name: &str) -> Self {
        Self { node: Some(name.to_owned()), ..self }
    }

    pub(crate) fn on_change(self, on_change: fn(&T, &T)) -> Self {
        Self { on_change, ..self }
    }

    /// The value for the files as they are now. If they cannot be used, it is the one before.
    pub(crate) fn get(&self) -> Arc<T> {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let now = read(&self.paths);
        let has_changed = now != latest.seen;
        if !has_changed && !latest.is_rejected {
            return Arc::clone(&latest.value);
        }

        let node = self.node.as_deref();
        match (self.make)(&now, Turn::Later) {
            Ok(value) => {
                if latest.is_rejected {
                    tracing::warn!(node, files = ?self.paths, "the certificate files are usable now, and in use");
                } else {
                    tracing::info!(node, files = ?self.paths, "the certificates have changed, and the new ones are in use");
                }
                (self.on_change)(&latest.value, &value);
                latest.value = Arc::new(value);
                latest.is_rejected = false;
            }
            Err(error) => {
                if has_changed {
                    tracing::warn!(node, %error, "the certificate files are unusable, so the old ones stay in use");
                }
                latest.is_rejected = true;
            }
        }
        latest.seen = now;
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

#[cfg(test)]
mod tests {
    use std::{
        fs,
        sync::atomic::{AtomicBool, Ordering::Relaxed},
    };

    use super::{Content, Renewed, Turn};

    #[test]
    fn files_that_arrive_early_are_used_once_they_are_valid() {
        static IS_EARLY: AtomicBool = AtomicBool::new(false);
        let make = |[file]: &[Content; 1], turn| {
            if IS_EARLY.load(Relaxed) { Err(file.lacks("valid certificate")) } else { Ok(turn) }
        };
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("tls.crt");
        let renewed = Renewed::new([path.clone()], Box::new(make)).unwrap();

        IS_EARLY.store(true, Relaxed);
        fs::write(path, "renewed").unwrap();
        assert_eq!(*renewed.get(), Turn::First);

        IS_EARLY.store(false, Relaxed);
        assert_eq!(*renewed.get(), Turn::Later);
    }
}
