//! Keeps apart the digests of state machines that run as one.

use core::hash::Hasher;

/// Hashes one part of a state, and then its length. A digest need not say where it ends, so without the length, an
/// item at the end of one part would look like an item at the start of the next.
pub(crate) fn delimited(hasher: &mut dyn Hasher, part: impl FnOnce(&mut dyn Hasher)) {
    let mut counting = Counting { hasher, bytes: 0 };
    part(&mut counting);

    let bytes = counting.bytes;
    hasher.write_u64(bytes);
}

/// Counts the bytes that it passes on.
struct Counting<'a> {
    hasher: &'a mut dyn Hasher,
    bytes: u64,
}

impl Hasher for Counting<'_> {
    fn write(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.hasher.write(bytes);
    }

    fn finish(&self) -> u64 {
        self.hasher.finish()
    }
}
