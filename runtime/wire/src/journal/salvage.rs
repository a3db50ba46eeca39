//! Finding every readable frame of a corrupt file.

use bytes::Bytes;

use super::{
    Frame, Header,
    frame::{self, FRAME_HEADER_BYTES},
};
use crate::checksum::Checksum;

/// Searches a file for valid frames at every offset, in any order and with any gaps.
///
/// A scan uses it to find a later frame that proves corruption, and you can use it to recover readable data
/// from a corrupt journal. The frames are valid, but some may be missing between them: do not recover a state
/// machine from them without checking.
///
/// The cost is linear in the bytes searched: a checksum of 24 bytes wherever a header is possible, and of a
/// body only after a valid header.
#[derive(Clone, Debug)]
pub struct Salvage {
    file: Bytes,
    checksum: Checksum,
    at: usize,
}

impl Salvage {
    /// Searches `file` from `offset` on for frames written under `header`. The file need not contain that
    /// header.
    pub fn new(file: Bytes, header: &Header, offset: u64) -> Self {
        let at = usize::try_from(offset).unwrap_or(usize::MAX);
        Self { file, checksum: header.checksum(), at }
    }
}

impl Iterator for Salvage {
    type Item = Frame;

    fn next(&mut self) -> Option<Frame> {
        while self.file.len().saturating_sub(self.at) >= FRAME_HEADER_BYTES {
            if let Some(frame) = frame::read(&self.file, self.at, self.checksum) {
                self.at += FRAME_HEADER_BYTES + frame.body.len();
                return Some(frame);
            }
            self.at += 1;
        }
        None
    }
}
