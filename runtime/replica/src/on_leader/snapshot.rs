//! The snapshot of the log: the state of the fence, and then the records of a checkpoint. With names, [`NAMES`] precedes
//! all that, and each record has its length.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::Durable;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    encoding::{decode, decode_with_names, encode, encode_with_names},
    instance::Applied,
};
use crate::{
    Encoding, Unreadable,
    encoding::named::{USUAL_BYTES, decode_own},
    misread::USUAL_CAUSES,
    named_envelope::other_type,
};

/// No varint begins with these bytes, so no snapshot by position does.
const NAMES: [u8; 10] = [0xff; 10];

const NOT_ABSORBED: &str = "the state machine's `absorb` rejects a record of its checkpoint";

/// The chunks of a snapshot. Fails with the cause if [`read`] would not replay the records that were written.
pub(super) fn write<M: Durable<Record: Serialize + DeserializeOwned>>(
    machine: &M,
    applied: &Applied<M::Image>,
    is_upgraded: bool,
    chunk_bytes_max: usize,
) -> Result<Vec<Bytes>, &'static str> {
    let fence = encode(&(applied.instance, applied.records)).ok_or(USUAL_CAUSES)?;
    let mut bytes = match applied.encoding {
        Encoding::Names => write_with_names(machine, is_upgraded, [&NAMES, &fence[..]].concat())?,
        Encoding::Positions => write_by_position(machine, fence.to_vec()).ok_or(USUAL_CAUSES)?,
    };

    bytes.shrink_to_fit();
    let bytes = Bytes::from(bytes);
    let chunks = bytes.chunks(chunk_bytes_max).map(|chunk| bytes.slice_ref(chunk));
    Ok(chunks.collect())
}

fn write_with_names<M: Durable<Record: Serialize + DeserializeOwned>>(
    machine: &M,
    is_upgraded: bool,
    mut bytes: Vec<u8>,
) -> Result<Vec<u8>, &'static str> {
    let mut replayed = M::Image::default();
    let mut append = |record: M::Record| {
        let encoded = encode_with_names(&record, is_upgraded, Vec::with_capacity(USUAL_BYTES))?;
        // The original may have fields that serde skips.
        let read = decode_own(&encoded).map_err(|_| NOT_ABSORBED)?;
        M::absorb(&mut replayed, read).map_err(|_| NOT_ABSORBED)?;

        let length = u32::try_from(encoded.len()).map_err(|_| "it has more than 4 GiB")?;
        bytes.extend_from_slice(&length.to_le_bytes());
        bytes.extend_from_slice(&encoded);
        Ok(())
    };

    let mut result: Result<(), &'static str> = Ok(());
    machine.checkpoint(&mut |record| result = result.and_then(|()| append(record)));
    result.map(|()| bytes)
}

fn write_by_position<M: Durable<Record: Serialize + DeserializeOwned>>(
    machine: &M,
    mut bytes: Vec<u8>,
) -> Option<Vec<u8>> {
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
    Some(bytes)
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

/// Replays the concatenated chunks of a snapshot.
pub(super) fn read<M: Durable<Record: Serialize + DeserializeOwned>>(
    bytes: &[u8],
) -> Result<Applied<M::Image>, Unreadable> {
    match bytes.strip_prefix(&NAMES) {
        Some(rest) => read_with_names::<M>(rest),
        None => read_by_position::<M>(bytes).ok_or_else(other_type),
    }
}

fn read_with_names<M: Durable<Record: Serialize + DeserializeOwned>>(
    bytes: &[u8],
) -> Result<Applied<M::Image>, Unreadable> {
    let ((instance, records), mut left) =
        postcard::take_from_bytes(bytes).map_err(Unreadable::from_postcard)?;

    let mut image = M::Image::default();
    while !left.is_empty() {
        let (encoded, after) =
            split_record(left).ok_or_else(|| Unreadable::because("it ends within a record"))?;
        let record = decode_with_names(encoded)?;
        M::absorb(&mut image, record).map_err(|_| Unreadable::because(NOT_ABSORBED))?;
        left = after;
    }
    Ok(Applied { image, instance, records, encoding: Encoding::Names })
}

fn split_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)
}

fn read_by_position<M: Durable<Record: DeserializeOwned>>(bytes: &[u8]) -> Option<Applied<M::Image>> {
    let ((instance, records), mut left) = decode(bytes)?;

    let mut image = M::Image::default();
    while !left.is_empty() {
        let (record, after) = next_record(left)?;
        M::absorb(&mut image, record).ok()?;
        left = after;
    }
    Some(Applied { image, instance, records, encoding: Encoding::Positions })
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
