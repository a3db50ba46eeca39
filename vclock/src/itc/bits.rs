//! Reads and writes bits in bytes, high bits first.

use alloc::vec::Vec;

#[derive(Default)]
pub(super) struct Writer {
    bytes: Vec<u8>,
    /// The number of used bits in the last byte; 0 if the last byte is full or there is none.
    used: u32,
}

impl Writer {
    /// Appends the low `count` bits of the number, at most 64.
    pub(super) fn put(&mut self, number: u64, count: u32) {
        let mut left = count;
        while left > 0 {
            if self.used == 0 {
                self.bytes.push(0);
            }
            let available = 8 - self.used;
            let step = left.min(available);
            left -= step;

            let [bits, ..] = (number >> left).to_le_bytes();
            if let Some(last) = self.bytes.last_mut() {
                *last |= (bits & low(step)) << (available - step);
            }
            self.used = (self.used + step) % 8;
        }
    }

    /// The bytes. Unused bits of the last one are zero.
    pub(super) fn finish(self) -> Vec<u8> {
        self.bytes
    }
}

pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    used: u32,
}

impl<'a> Reader<'a> {
    pub(super) const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, used: 0 }
    }

    /// The index of the byte with the next bit.
    pub(super) const fn at(&self) -> usize {
        self.at
    }

    /// Reads the next `count` bits, at most 64, as a number; `None` if there are fewer.
    pub(super) fn take(&mut self, count: u32) -> Option<u64> {
        let mut number = 0;
        let mut left = count;
        while left > 0 {
            let byte = *self.bytes.get(self.at)?;
            let available = 8 - self.used;
            let step = left.min(available);
            left -= step;

            let bits = (byte >> (available - step)) & low(step);
            number = (number << step) | u64::from(bits);
            self.used += step;
            if self.used == 8 {
                self.at += 1;
                self.used = 0;
            }
        }
        Some(number)
    }
}

/// A mask of the low `count` bits of a byte, from 1 to 8.
const fn low(count: u32) -> u8 {
    u8::MAX >> (8 - count)
}
