//! Encodes only values that can be read back. Any other would stop every node once it is committed.

use alloc::{format, vec::Vec};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use thiserror::Error;

use crate::{
    Encoding, Unreadable,
    applier::without_panic,
    encoding::{DEPTH_MAX, NOT_UPGRADED, is_marked, named},
    misread::is_misread,
};

/// A record of the state machine was not written, because it cannot be encoded or read back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// A step has issued the record, so the instance was restarted.
    #[error(
        "the instance was restarted, because a record of the type {type_name} cannot be read back: {cause}"
    )]
    #[non_exhaustive]
    InStep {
        /// The name of the record's type.
        type_name: &'static str,
        /// The likely cause.
        cause: &'static str,
    },
    /// A checkpoint has the record, so log compaction was postponed. There, a record must also be accepted by `absorb`.
    /// By position, it must have at least one byte, and be decoded from exactly its own bytes when others follow.
    #[error(
        "the log was not compacted, because a record of the type {type_name} cannot be read back: {cause}"
    )]
    #[non_exhaustive]
    InCheckpoint {
        /// The name of the record's type.
        type_name: &'static str,
        /// The likely cause.
        cause: &'static str,
    },
}

/// Appends a record with names to `bytes`, unless a member cannot read it back. The error is the cause.
pub(super) fn encode_with_names<R: Serialize + DeserializeOwned>(
    record: &R,
    is_upgraded: bool,
    bytes: Vec<u8>,
) -> Result<Vec<u8>, &'static str> {
    let start = bytes.len();
    let encoded =
        without_panic(|| named::encode(record, DEPTH_MAX, bytes)).map_err(|_| "its serde code panics")?;
    let encoded = encoded.map_err(|why| why.cause)?;

    if !is_upgraded && is_marked(&encoded[start..]) {
        return Err(NOT_UPGRADED);
    }
    Ok(encoded)
}

/// Decodes a record with names, unless its type would drop or change a part of it.
pub(super) fn decode_with_names<R: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<R, Unreadable> {
    without_panic(|| Encoding::Names.decode(bytes))
        .unwrap_or_else(|message| Err(Unreadable::because(format!("serde code has panicked: {message}"))))
}

/// Encodes a value by position, unless it cannot be read back from these bytes.
pub(super) fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Option<Bytes> {
    let bytes = postcard::to_vec(value).ok()?;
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
