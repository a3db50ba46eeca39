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

impl<'a, P: AsRef<[u8]>> Cursor<'a, P> {
    /// Reads the next `length` bytes, as a slice of each chunk that holds some. If fewer are left, reads
    /// nothing and returns their number.
    ///
    /// It looks at no other chunks: a snapshot can have thousands of chunks and millions of values.
    pub(crate) fn take(&mut self, length: usize) -> Result<Vec<&'a [u8]>, usize> {
        let mut next = Self { parts: self.parts, offset: self.offset };
        let mut slices = Vec::new();
        let mut missing = length;

        while missing > 0 {
            let Some((part, rest)) = next.parts.split_first() else { return Err(length - missing) };
            let unread = part.as_ref().get(next.offset..).unwrap_or_default();
            let count = unread.len().min(missing);
            slices.push(&unread[..count]);
            missing -= count;

            if count == unread.len() {
                next = Self { parts: rest, offset: 0 };
            } else {
                next.offset += count;
            }
        }

        *self = next;
        Ok(slices)
    }
}
