//! The snapshot of the log: the state of the fence, and then the records of a checkpoint, without their lengths.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::Durable;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    encoding::{decode, encode},
    instance::Applied,
};

/// The chunks of a snapshot. `None` if [`read`] would not replay the records that were written.
pub(super) fn write<M: Durable<Record: Serialize + DeserializeOwned>>(
    machine: &M,
    applied: &Applied<M::Image>,
    chunk_bytes_max: usize,
) -> Option<Vec<Bytes>> {
    let mut bytes = encode(&(applied.instance, applied.records))?.to_vec();
    let header_length = bytes.len();

    let mut lengths = Vec::new();
    let mut is_complete = true;
    machine.checkpoint(&mut |record| {
        let Some(record) = encode(&record) else {
            is_complete = false;
            return;
        };
        lengths.push(record.len());
        bytes.extend_from_slice(&record);
    });
    if !is_complete || !can_replay::<M>(&bytes[header_length..], &lengths) {
        return None;
    }

    bytes.shrink_to_fit();
    let bytes = Bytes::from(bytes);
    let chunks = bytes.chunks(chunk_bytes_max).map(|chunk| bytes.slice_ref(chunk));
    Some(chunks.collect())
}

/// Whether each record is decoded from exactly its own bytes, and fits the image.
///
/// It is not enough that each record can be decoded alone. One with an optional last field can take that field
/// from the next record, and the bytes that one leaves unread would begin the next.
fn can_replay<M: Durable<Record: DeserializeOwned>>(mut left: &[u8], lengths: &[usize]) -> bool {
    let mut image = M::Image::default();
    for &length in lengths {
        let Some((record, after)) = next_record(left) else { return false };
        if left.len() - after.len() != length {
            return false;
        }
        if M::absorb(&mut image, record).is_err() {
            return false;
        }
        left = after;
    }
    true
}

/// Replays the concatenated chunks of a snapshot. `None` if they cannot be read.
pub(super) fn read<M: Durable<Record: DeserializeOwned>>(bytes: &[u8]) -> Option<Applied<M::Image>> {
    let ((instance, records), mut left) = decode(bytes)?;

    let mut image = M::Image::default();
    while !left.is_empty() {
        let (record, after) = next_record(left)?;
        M::absorb(&mut image, record).ok()?;
        left = after;
    }
    Some(Applied { image, instance, records })
}

/// The first record, and the bytes after it. A record without bytes is rejected, because a snapshot cannot show
/// how many of them it has.
fn next_record<R: DeserializeOwned>(bytes: &[u8]) -> Option<(R, &[u8])> {
    let (record, after) = decode(bytes)?;
    if after.len() == bytes.len() {
        return None;
    }
    Some((record, after))
}
