//! Encodes only values that can be read back. Any other would stop every node once it is committed.

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use thiserror::Error;

use crate::{
    applier::without_panic,
    misread::{USUAL_CAUSES, is_misread},
};

/// A record of the state machine was not written, because postcard cannot encode it or read it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// A step has issued the record, so the instance was restarted.
    #[error(
        "the instance was restarted, because a record of the type {type_name} cannot be read back; {USUAL_CAUSES}"
    )]
    #[non_exhaustive]
    InStep {
        /// The name of the record's type.
        type_name: &'static str,
    },
    /// A checkpoint has the record, so log compaction was postponed. There, a record must also have at least one
    /// byte, be decoded from exactly its own bytes when others follow, and be accepted by `absorb`.
    #[error(
        "the log was not compacted, because a record of the type {type_name} cannot be read back; {USUAL_CAUSES}"
    )]
    #[non_exhaustive]
    InCheckpoint {
        /// The name of the record's type.
        type_name: &'static str,
    },
}

/// Encodes a value, unless it cannot be read back from these bytes.
pub(super) fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Option<Bytes> {
    let bytes = postcard::to_allocvec(value).ok()?;
    let (read, _) = decode(&bytes)?;
    if is_misread(value, &read) {
        return None;
    }
    Some(bytes.into())
}

/// The value with which the bytes begin, and the bytes after it. `None` if its decoder fails or panics.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<(T, &[u8])> {
    without_panic(|| postcard::take_from_bytes(bytes)).ok()?.ok()
}
