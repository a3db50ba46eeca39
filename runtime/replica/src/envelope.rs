//! The content of a log entry: a command, and where its caller waits for the reply. It has the encoding of
//! `(origin, number, command)` in postcard.

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::spill::SpillBuffer;

/// The most bytes that a `u64` takes as a varint.
const VARINT_BYTES_MAX: usize = 10;

/// The random id of one run of a node. Entries are only compared with it, so it is also kept encoded:
/// decoding it would take longer than all else that a node does with a short entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) id: u64,
    bytes: [u8; VARINT_BYTES_MAX],
    len: u8,
}

/// A decoded entry.
pub(crate) struct CommandEnvelope<C> {
    /// The command's tag, if the reader has proposed it.
    pub(crate) number: Option<u64>,
    pub(crate) command: C,
}

impl Origin {
    pub(crate) fn new(id: u64) -> Self {
        let mut bytes = [0; VARINT_BYTES_MAX];
        let len = postcard::to_slice(&id, &mut bytes).map_or(0, |used| used.len());
        Self { id, bytes, len: u8::try_from(len).unwrap_or_default() }
    }

    #[inline]
    fn encoded(&self) -> &[u8] {
        &self.bytes[..self.len.into()]
    }

    /// The entry for a command of this origin. It has no spare capacity, which would stay in the log.
    pub(crate) fn encode_envelope(&self, number: u64, command: &impl Serialize) -> postcard::Result<Bytes> {
        let mut entry = SpillBuffer::default();
        entry.put(self.encoded());
        entry.encode(&(number, command))?;
        Ok(entry.take().into())
    }
}

/// Decodes an entry. `None` unless it is exactly one command of this type.
#[inline]
pub(crate) fn decode_envelope<C: DeserializeOwned>(
    payload: &[u8],
    reader: Option<&Origin>,
) -> Option<CommandEnvelope<C>> {
    let (number, rest) = match reader.and_then(|origin| payload.strip_prefix(origin.encoded())) {
        Some(rest) => {
            let (number, rest) = postcard::take_from_bytes(rest).ok()?;
            (Some(number), rest)
        }
        None => (None, skip_varint(skip_varint(payload)?)?),
    };

    let (command, rest) = postcard::take_from_bytes(rest).ok()?;
    rest.is_empty().then_some(CommandEnvelope { number, command })
}

/// What follows a varint. Only its last byte is below 128, and a tenth byte holds one bit.
#[inline]
fn skip_varint(bytes: &[u8]) -> Option<&[u8]> {
    const HIGH_BITS: u64 = 0x8080_8080_8080_8080;
    // Nearly every origin is longer than eight bytes.
    let is_long = bytes.first_chunk().is_some_and(|word| u64::from_le_bytes(*word) & HIGH_BITS == HIGH_BITS);
    let start = if is_long { 8 } else { 0 };
    let end = bytes.len().min(VARINT_BYTES_MAX);
    let last = (start..end).find(|nth| bytes[*nth] < 0x80)?;

    // The tenth byte holds only the 64th bit.
    let fits = last + 1 < VARINT_BYTES_MAX || bytes[last] <= 1;
    if fits { Some(&bytes[last + 1..]) } else { None }
}
