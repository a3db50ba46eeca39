//! One frame of a journal.

use bytes::Bytes;

use super::Fault;
use crate::{
    checksum::Checksum,
    header::{Fields, Sealed},
};

/// The size of a frame without its body, in bytes.
pub const FRAME_HEADER_BYTES: usize = 28;

/// A frame that was read and verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Its offset in bytes from the start of the file.
    pub offset: u64,
    /// Its sequence number.
    pub sequence: u64,
    /// The highest sequence number known to be synced when the frame was written; 0 for none. Always lower
    /// than `sequence`.
    pub synced: u64,
    /// Its body: a slice of the file's bytes, which it keeps in memory.
    pub body: Bytes,
}

impl Frame {
    /// The offset of the next frame.
    pub fn end(&self) -> u64 {
        self.offset + (FRAME_HEADER_BYTES + self.body.len()) as u64
    }
}

/// The fields before a body.
pub(super) struct FrameHeader {
    pub(super) length: u32,
    pub(super) sequence: u64,
    pub(super) synced: u64,
    pub(super) body_sum: u32,
}

impl FrameHeader {
    pub(super) fn encode(&self, checksum: Checksum) -> [u8; FRAME_HEADER_BYTES] {
        Fields::new()
            .put(&self.length.to_le_bytes())
            .put(&self.sequence.to_le_bytes())
            .put(&self.synced.to_le_bytes())
            .put(&self.body_sum.to_le_bytes())
            .seal(checksum)
    }

    /// The header at the start of `bytes` if they are a frame, and the checksum that proves that they are.
    fn parse(bytes: &[u8]) -> Option<(Self, Sealed<'_>)> {
        let sealed = Sealed::front::<FRAME_HEADER_BYTES>(bytes)?;
        let mut fields = sealed;
        let length = fields.u32()?;
        let sequence = fields.u64()?;
        let synced = fields.u64()?;
        Some((Self { length, sequence, synced, body_sum: fields.u32()? }, sealed))
    }

    fn is_proven(&self, sealed: &Sealed<'_>, checksum: Checksum) -> bool {
        self.synced < self.sequence && sealed.sum(checksum) == sealed.found
    }
}

/// The valid frame at `offset`, whatever its sequence number.
pub(super) fn read(file: &Bytes, offset: usize, checksum: Checksum) -> Option<Frame> {
    let bytes = file.get(offset..)?;
    let (header, sealed) = FrameHeader::parse(bytes)?;
    // Check that the body fits before any checksum: a search tries every offset, and most fail here.
    let body = bytes.get(FRAME_HEADER_BYTES..)?.get(..header.length as usize)?;
    let whole = header.is_proven(&sealed, checksum) && checksum.of(body) == header.body_sum;
    whole.then(|| Frame {
        offset: offset as u64,
        sequence: header.sequence,
        synced: header.synced,
        body: file.slice_ref(body),
    })
}

/// Why [`read`] finds no frame at the front of `bytes`.
pub(super) fn diagnose(bytes: &[u8], checksum: Checksum) -> Fault {
    if bytes.is_empty() {
        return Fault::Missing;
    }
    let front = bytes.get(..FRAME_HEADER_BYTES).unwrap_or(bytes);
    if front.iter().all(|&byte| byte == 0) {
        return Fault::Blank;
    }
    let Some((header, sealed)) = FrameHeader::parse(bytes) else { return Fault::Cut };
    if !header.is_proven(&sealed, checksum) {
        return Fault::Header;
    }
    if bytes.len() - FRAME_HEADER_BYTES < header.length as usize {
        return Fault::Cut;
    }
    Fault::Body
}
