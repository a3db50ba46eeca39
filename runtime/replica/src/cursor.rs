//! Reads bytes across the chunks of a snapshot.

use alloc::vec::Vec;

/// A position in a list of chunks.
#[derive(Clone, Debug)]
pub(crate) struct Cursor<'a, P> {
    /// The chunks that are not read completely.
    pub(crate) parts: &'a [P],
    /// How many bytes of the first one are read.
    pub(crate) offset: usize,
}

impl<P: AsRef<[u8]>> Cursor<'_, P> {
    /// Reads the next `length` bytes. If fewer are left, reads nothing and returns their number.
    ///
    /// It looks only at the chunks that hold these bytes: a snapshot can have thousands of chunks and
    /// millions of values.
    pub(crate) fn take(&mut self, length: usize) -> Result<Vec<u8>, usize> {
        // The length may be corrupt, so it is checked before anything is allocated.
        let (mut lengths, mut end) = (self.parts.iter().map(|part| part.as_ref().len()), 0);
        while end < self.offset.saturating_add(length) {
            end += lengths.next().ok_or_else(|| end - self.offset)?;
        }
        let mut bytes = Vec::with_capacity(length);
        while let Some((part, rest)) = self.parts.split_first().filter(|_| bytes.len() < length) {
            let unread = part.as_ref().get(self.offset..).unwrap_or_default();
            let taken = unread.get(..length - bytes.len()).unwrap_or(unread);
            bytes.extend_from_slice(taken);
            self.offset += taken.len();
            if taken.len() == unread.len() {
                (self.parts, self.offset) = (rest, 0);
            }
        }
        Ok(bytes)
    }
}
