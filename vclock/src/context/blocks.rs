//! A sparse bitmap: rows of up to 64 blocks with 64 bits each. Only blocks that are not empty are stored.

use alloc::{collections::BTreeMap, vec::Vec};
use core::num::NonZeroU64;

/// Canonical: no block and no row is empty.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Blocks(BTreeMap<u64, Row>);

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Row {
    /// One bit for each block that is stored.
    present: u64,
    blocks: Vec<NonZeroU64>,
}

/// Blocks per row.
const BLOCKS: u64 = u64::BITS as u64;

/// The row of a block, and the block's bit in it.
const fn place(block: u64) -> (u64, u64) {
    (block / BLOCKS, 1 << (block % BLOCKS))
}

impl Row {
    /// The number of stored blocks before the one with this bit.
    const fn before(&self, bit: u64) -> usize {
        (self.present & (bit - 1)).count_ones() as usize
    }

    fn get_mut(&mut self, bit: u64) -> Option<&mut NonZeroU64> {
        if self.present & bit == 0 {
            return None;
        }
        let at = self.before(bit);
        self.blocks.get_mut(at)
    }

    /// The number of each block within the row, and its bits.
    fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        let mut present = self.present;
        self.blocks.iter().map(move |bits| {
            let number = u64::from(present.trailing_zeros());
            present &= present - 1; // clears the lowest bit
            (number, bits.get())
        })
    }
}

impl Blocks {
    pub(crate) const fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The bits of a block; 0 if it is not stored.
    pub(super) fn get(&self, block: u64) -> u64 {
        let (row, bit) = place(block);
        let Some(row) = self.0.get(&row) else { return 0 };
        if row.present & bit == 0 {
            return 0;
        }
        row.blocks.get(row.before(bit)).map_or(0, |bits| bits.get())
    }

    /// Sets these bits of a block. Returns which of them were set before.
    pub(crate) fn set(&mut self, block: u64, bits: u64) -> u64 {
        let Some(bits) = NonZeroU64::new(bits) else { return self.get(block) };
        let (row, bit) = place(block);
        let row = self.0.entry(row).or_default();
        if let Some(held) = row.get_mut(bit) {
            let before = held.get();
            *held |= bits;
            return before;
        }

        row.blocks.insert(row.before(bit), bits);
        row.present |= bit;
        0
    }

    /// Clears all other bits of a block.
    pub(super) fn mask(&mut self, block: u64, mask: u64) {
        let (number, bit) = place(block);
        let Some(row) = self.0.get_mut(&number) else { return };
        let Some(held) = row.get_mut(bit) else { return };
        if let Some(bits) = NonZeroU64::new(held.get() & mask) {
            *held = bits;
            return;
        }

        row.blocks.remove(row.before(bit));
        row.present &= !bit;
        if row.present == 0 {
            self.0.remove(&number);
        }
    }

    /// Removes all blocks before this one.
    pub(super) fn cut(&mut self, block: u64) {
        let (number, bit) = place(block);
        self.0 = self.0.split_off(&number);

        let Some(row) = self.0.get_mut(&number) else { return };
        row.blocks.drain(..row.before(bit));
        row.present &= !(bit - 1);
        if row.present == 0 {
            self.0.remove(&number);
        }
    }

    /// The number and the bits of the first block.
    pub(super) fn first(&self) -> Option<(u64, u64)> {
        let (number, row) = self.0.first_key_value()?;
        let (block, bits) = row.iter().next()?;
        Some((number * BLOCKS + block, bits))
    }

    /// The number and the bits of the last block.
    pub(super) fn last(&self) -> Option<(u64, u64)> {
        let (number, row) = self.0.last_key_value()?;
        let block = u64::from(row.present.ilog2());
        let bits = row.blocks.last()?.get();
        Some((number * BLOCKS + block, bits))
    }

    /// The blocks with their numbers, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        let rows = self.0.iter();
        rows.flat_map(|(number, row)| row.iter().map(move |(block, bits)| (number * BLOCKS + block, bits)))
    }
}
