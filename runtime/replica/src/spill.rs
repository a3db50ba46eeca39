//! Encodes a value of unknown length in one pass. A program's `Serialize` can be slow, so measuring the value
//! first or starting over would cost more than a copy of its bytes.

use alloc::vec::Vec;
use core::{convert::Infallible, mem};

use postcard::{SerializerError, ser_flavors::Flavor};
use serde::Serialize;

/// Why postcard cannot encode a value into a buffer that grows.
pub(crate) type EncodeError = SerializerError<Infallible, Infallible>;

/// Most values fit into this many bytes.
const STACK_BYTES: usize = 256;

/// A buffer on the stack, which spills to the heap whenever it is full.
#[derive(Debug)]
pub(crate) struct SpillBuffer {
    /// The bytes that come before those in `stack`.
    heap: Vec<u8>,
    stack: [u8; STACK_BYTES],
    stack_len: usize,
}

impl Default for SpillBuffer {
    #[inline]
    fn default() -> Self {
        Self { heap: Vec::new(), stack: [0; STACK_BYTES], stack_len: 0 }
    }
}

impl SpillBuffer {
    /// Appends a value in postcard's encoding.
    ///
    /// # Errors
    /// If it cannot be serialized.
    #[inline]
    pub(crate) fn encode(&mut self, value: &impl Serialize) -> Result<(), EncodeError> {
        postcard::serialize_with_flavor(value, self)
    }

    /// Appends raw bytes.
    #[inline]
    pub(crate) fn put(&mut self, bytes: &[u8]) {
        let end = self.stack_len + bytes.len();
        if let Some(free) = self.stack.get_mut(self.stack_len..end) {
            free.copy_from_slice(bytes);
            self.stack_len = end;
        } else {
            self.spill(bytes);
        }
    }

    /// Appends a number in postcard's encoding, without the call of `memcpy` that postcard needs for it.
    #[inline]
    pub(crate) fn put_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.put_byte(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.put_byte(number.to_le_bytes()[0]);
    }

    #[inline]
    fn put_byte(&mut self, byte: u8) {
        if self.stack_len < STACK_BYTES {
            self.stack[self.stack_len] = byte;
            self.stack_len += 1;
        } else {
            self.spill(&[byte]);
        }
    }

    #[cold]
    fn spill(&mut self, bytes: &[u8]) {
        self.heap.reserve(self.stack_len + bytes.len());
        self.heap.extend_from_slice(&self.stack[..self.stack_len]);
        self.heap.extend_from_slice(bytes);
        self.stack_len = 0;
    }

    /// All bytes, unless some have spilled.
    #[inline]
    pub(crate) fn on_stack(&self) -> Option<&[u8]> {
        if self.heap.is_empty() { Some(&self.stack[..self.stack_len]) } else { None }
    }

    /// Takes all bytes, in a vector without spare capacity.
    #[inline]
    pub(crate) fn take(&mut self) -> Vec<u8> {
        if self.stack_len == 0 && self.heap.len() == self.heap.capacity() {
            return mem::take(&mut self.heap);
        }

        // An allocator may keep the spare capacity of a vector that shrinks.
        let mut bytes = Vec::with_capacity(self.heap.len() + self.stack_len);
        bytes.append(&mut self.heap);
        bytes.extend_from_slice(&self.stack[..self.stack_len]);
        self.stack_len = 0;
        bytes
    }
}

impl Flavor for &mut SpillBuffer {
    type Output = ();
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.put_byte(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        // Most numbers and lengths take one byte, which needs no call of `memcpy`.
        if let [byte] = bytes {
            return self.try_push(*byte);
        }

        self.put(bytes);
        Ok(())
    }

    #[inline]
    fn finalize(self) -> Result<(), Infallible> {
        Ok(())
    }
}
