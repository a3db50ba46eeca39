//! Where a value that cannot be stored is within its state. Clients choose the keys, so their text is bounded and escaped.

#[cfg(feature = "std")]
mod search;

use alloc::{format, string::String};
use core::fmt;

use serde::{Serialize, de::DeserializeOwned};

use crate::{Encoding, Unreadable};

/// A [`Failure`](crate::Failure) with a path then has 96 bytes.
const BYTES_MAX: usize = 94;
/// A longer path keeps this many bytes of its end, and fills the rest with its beginning.
const TAIL_BYTES: usize = 30;
const ELLIPSIS: &str = "...";

/// The fields, keys and positions that lead to a value which cannot be stored, such as `users.7.tags[0]`. It begins at what
/// was passed to [`SnapshotWriter::write`](crate::SnapshotWriter::write), or at a row or record.
///
/// It may end at a value around the faulty one, and is empty if the place is unknown. It has no control characters, and the
/// middle of a long path is left out.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct ValuePath {
    length: u8,
    bytes: [u8; BYTES_MAX],
}

impl ValuePath {
    fn new(path: &str) -> Self {
        let mut path = printable(path);
        if path.len() > BYTES_MAX {
            let head = path.floor_char_boundary(BYTES_MAX - TAIL_BYTES - ELLIPSIS.len());
            let tail = path.ceil_char_boundary(path.len() - TAIL_BYTES);
            path.replace_range(head..tail, ELLIPSIS);
        }

        let mut bytes = [0; BYTES_MAX];
        bytes[..path.len()].copy_from_slice(path.as_bytes());
        Self { length: u8::try_from(path.len()).unwrap_or(0), bytes }
    }

    /// Searches a value that this encoding has rejected. Unless it `may_mark` the value, a part that needs a mark is faulty too.
    /// That takes several passes over it.
    #[cold]
    #[cfg(feature = "std")]
    pub(crate) fn find<T: Serialize + DeserializeOwned>(
        encoding: Encoding,
        may_mark: bool,
        depth_max: usize,
        value: &T,
    ) -> Self {
        let path = crate::applier::without_panic(|| search::find(encoding, may_mark, depth_max, value));
        Self::new(&path.unwrap_or_default())
    }

    /// The search needs `std`.
    #[cfg(not(feature = "std"))]
    pub(crate) fn find<T: Serialize + DeserializeOwned>(_: Encoding, _: bool, _: usize, _: &T) -> Self {
        Self::default()
    }

    /// The path as text.
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.bytes[..usize::from(self.length)]).unwrap_or_default()
    }

    /// The path as the value of a Prometheus label, without its quotes. Not part of the public API.
    #[doc(hidden)]
    pub fn label(&self) -> String {
        self.as_str().replace('\\', r"\\").replace('"', "\\\"")
    }

    /// The words for the value in a message. Not part of the public API.
    #[doc(hidden)]
    pub fn phrase(&self) -> String {
        if self.length == 0 { "a value".into() } else { format!("the value at {self:?}") }
    }

    /// Adds this path to the error of its value.
    pub(crate) fn attach(self, why: &Unreadable) -> Unreadable {
        AtPath { path: self, why: printable(&format!("{:.1000}", format!("{why}"))) }.into()
    }
}

impl Default for ValuePath {
    fn default() -> Self {
        Self::new("")
    }
}

impl fmt::Display for ValuePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.as_str(), f)
    }
}

impl fmt::Debug for ValuePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{} cannot be stored: {why}", .path.phrase())]
struct AtPath {
    path: ValuePath,
    why: String,
}

impl Unreadable {
    /// The path of the value, if the error is that a value of a state or of a row cannot be stored.
    pub fn path(&self) -> Option<ValuePath> {
        self.source().map(|error: &AtPath| error.path)
    }
}

fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}
