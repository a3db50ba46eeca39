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
    /// A checkpoint has the record, so log compaction was postponed.
    #[error(
        "the log was not compacted, because a record of the type {type_name} cannot be read back; {USUAL_CAUSES}"
    )]
    #[non_exhaustive]
    InCheckpoint {
        /// The name of the record's type.
        type_name: &'static str,
    },
}

struct Encoded {
    bytes: Bytes,
    /// Whether decoding reads all bytes. A last field with `skip_deserializing` leaves some.
    is_fully_read: bool,
}

/// Encodes an entry of the log, whose reader ignores bytes that are left over.
pub(super) fn encode_entry<T: Serialize + DeserializeOwned>(entry: &T) -> Option<Bytes> {
    Some(encode(entry)?.bytes)
}

/// Encodes a value of a snapshot. There, bytes that are left over would be read as the next record.
pub(super) fn encode_for_snapshot<T: Serialize + DeserializeOwned>(value: &T) -> Option<Bytes> {
    let Encoded { bytes, is_fully_read } = encode(value)?;
    is_fully_read.then_some(bytes)
}

fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Option<Encoded> {
    let bytes = postcard::to_allocvec(value).ok()?;
    let Ok(Ok((read, rest))) = without_panic(|| postcard::take_from_bytes(&bytes)) else { return None };
    if is_misread(value, &read) {
        return None;
    }

    let is_fully_read = rest.is_empty();
    Some(Encoded { bytes: bytes.into(), is_fully_read })
}
