//! The log entry of a command with names.
//!
//! It begins like an [envelope](crate::envelope) by position, but its origin ends in a byte that no varint has there, which
//! distinguishes the two. That byte also says whether the length and the bytes of the
//! [initial state](crate::initial_state) precede the command, and whether the cluster began with positions.

use alloc::vec::Vec;

use bytes::{Bytes, BytesMut};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    Unreadable,
    cluster_encoding::Format,
    encoding::{DEPTH_MAX, Unstorable, is_marked, named},
    envelope::{self, CommandEnvelope, Origin, VARINT_BYTES_MAX, take_varint},
};

/// The position of the origin's last byte, and its values.
const KIND: usize = VARINT_BYTES_MAX - 1;
const COMMAND: u8 = 2;
const INITIAL_STATE_AND_COMMAND: u8 = 3;
const MIGRATED_COMMAND: u8 = 4;

struct Fields<'a> {
    /// Without its last byte.
    origin: &'a [u8; KIND],
    number: u64,
    initial_state: Option<&'a [u8]>,
    command: &'a [u8],
}

/// The entry for a command, if it is read back unchanged. It has no spare capacity, which would stay in the log.
pub(crate) fn encode<C: Serialize + DeserializeOwned>(
    origin: &Origin,
    number: u64,
    command: &C,
) -> Result<Bytes, Unstorable> {
    let mut entry = Vec::with_capacity(named::USUAL_BYTES);
    entry.extend_from_slice(&origin.bytes);
    entry[KIND] = COMMAND;
    push_varint(&mut entry, number);

    let entry = named::encode(command, DEPTH_MAX, entry)?;
    Ok(entry.into_boxed_slice().into())
}

/// The same entry in [`Format::Migrated`].
pub(crate) fn into_migrated(entry: Bytes) -> Bytes {
    let mut entry = BytesMut::from(entry);
    entry[KIND] = MIGRATED_COMMAND;
    entry.freeze()
}

/// The same entry with an initial state.
pub(crate) fn with_initial_state(entry: &[u8], state: &[u8]) -> Option<Bytes> {
    let Fields { origin, number, command, .. } = split(entry)?;
    let mut header = origin.to_vec();
    header.push(INITIAL_STATE_AND_COMMAND);
    push_varint(&mut header, number);
    push_varint(&mut header, state.len() as u64);
    Some([&header, state, command].concat().into())
}

pub(crate) fn initial_state_of(entry: &[u8]) -> Option<&[u8]> {
    split(entry)?.initial_state
}

/// Whether an entry of either encoding has a command that 0.2.0 cannot read.
pub(crate) fn has_marked_command(entry: &[u8]) -> bool {
    split(entry).is_some_and(|fields| is_marked(fields.command))
}

#[inline]
pub(crate) fn format_of_entry(entry: &[u8]) -> Format {
    match split(entry) {
        None => Format::Positions,
        Some(_) if entry[KIND] == MIGRATED_COMMAND => Format::Migrated,
        Some(_) => Format::Names,
    }
}

/// Decodes an entry of either encoding. Fails unless it is exactly one command of this type.
#[inline]
pub(crate) fn decode<C: Serialize + DeserializeOwned>(
    entry: &[u8],
    reader: Option<&Origin>,
) -> Result<CommandEnvelope<C>, Unreadable> {
    let Some(Fields { origin, number, command, .. }) = split(entry) else {
        return envelope::decode_envelope(entry, reader).ok_or_else(other_type);
    };

    if reader.is_some_and(|reader| reader.bytes.starts_with(origin)) {
        return Ok(CommandEnvelope { number: Some(number), command: named::decode_own(command)? });
    }
    Ok(CommandEnvelope { number: None, command: named::decode(command)? })
}

#[cold]
pub(crate) fn other_type() -> Unreadable {
    Unreadable::because("it is stored by position, and has another type")
}

#[inline]
fn split(entry: &[u8]) -> Option<Fields<'_>> {
    let (origin, rest) = entry.split_first_chunk::<KIND>()?;
    let (&kind, rest) = rest.split_first()?;
    if !matches!(kind, COMMAND | INITIAL_STATE_AND_COMMAND | MIGRATED_COMMAND) {
        return None;
    }

    // Stored logs have shorter origins too, after which that byte is part of the command.
    if origin.iter().any(|byte| *byte < 0x80) {
        return None;
    }

    let (number, rest) = take_varint(rest)?;
    if kind != INITIAL_STATE_AND_COMMAND {
        return Some(Fields { origin, number, initial_state: None, command: rest });
    }

    let (length, rest) = take_varint(rest)?;
    let (state, command) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    Some(Fields { origin, number, initial_state: Some(state), command })
}

#[inline]
fn push_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}
