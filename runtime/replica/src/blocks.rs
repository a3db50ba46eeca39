//! Encodes a large value without one large allocation.

use alloc::vec::Vec;
use core::mem;

use postcard::ser_flavors::Flavor;

/// The size at which a block is full.
const BLOCK_BYTES: usize = 1 << 20;

/// The bytes of a value, in blocks that can be freed one by one while they are copied.
#[derive(Default)]
pub(crate) struct Blocks {
    full: Vec<Vec<u8>>,
    open: Vec<u8>,
}

impl Blocks {
    pub(crate) fn len(&self) -> usize {
        self.full.iter().map(Vec::len).sum::<usize>() + self.open.len()
    }

    pub(crate) fn into_iter(self) -> impl Iterator<Item = Vec<u8>> {
        self.full.into_iter().chain([self.open])
    }

    #[cold]
    fn overflow(&mut self, mut bytes: &[u8]) {
        while let Some((now, later)) = bytes.split_at_checked(BLOCK_BYTES - self.open.len()) {
            self.open.extend_from_slice(now);
            self.full.push(mem::replace(&mut self.open, Vec::with_capacity(BLOCK_BYTES)));
            bytes = later;
        }
        self.open.extend_from_slice(bytes);
    }
}

impl Flavor for Blocks {
    type Output = Self;

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        if self.open.len() + bytes.len() <= BLOCK_BYTES {
            self.open.extend_from_slice(bytes);
        } else {
            self.overflow(bytes);
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<Self> {
        Ok(self)
    }
}
