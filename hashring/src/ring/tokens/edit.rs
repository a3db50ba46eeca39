//! Adds and removes tokens in place, as in a packed memory array: free slots between the groups of the index
//! keep the shifts short.

use alloc::vec::Vec;
use core::{hint::black_box, mem};

use super::{PADDING, Tokens, bits, bucket_of, packed};
use crate::{
    nodes::{NodeIx, Nodes},
    ring::index::GROUP,
};

impl Tokens {
    /// Replaces the tokens `old` of a node by `new`, in time proportional to their number, amortized. All
    /// tokens must be hashes, because clustered ones would need long shifts.
    ///
    /// Returns `None` if a bucket overflows; the tokens must then be rebuilt.
    pub(crate) fn edit(&mut self, node: NodeIx, old: &[u64], new: &mut [u64], nodes: &Nodes) -> Option<()> {
        let count = self.len - old.len() + new.len();
        let needs_one_more_bit = bits(count, 0) == self.bits + 1;
        if needs_one_more_bit && !self.index.has_overflow() {
            self.double_buckets();
        }

        // Copy all tokens if none stays, or if the layout does not suit their new number.
        if self.len == old.len() || !self.is_editable(count, nodes.span()) {
            new.sort_unstable();
            *self = self.merged(node, old.len(), new, nodes);
            return Some(());
        }

        for &token in old {
            self.remove(token, node)?;
        }

        // Insertions need a reserve of free slots, or their shifts get long.
        if !new.is_empty() && self.slots() < count + count / 10 {
            self.spread(count);
        }
        for batch in new.chunks(BATCH) {
            self.prefetch(batch);
            for &token in batch {
                let inserted = self.insert(token, node, nodes);
                if inserted.is_none() {
                    self.spread(count);
                    self.insert(token, node, nodes)?;
                }
            }
        }
        Some(())
    }

    /// Whether the index and the slots suit `count` tokens. They may be somewhat too large, so that a node
    /// that comes and goes does not resize them each time.
    fn is_editable(&self, count: usize, span: usize) -> bool {
        let has_buckets = bits(count, span) <= self.bits && self.bits <= bits(count, 0) + 1;
        has_buckets && !self.index.has_overflow() && self.slots() <= count + count / 2 + 2 * TAIL_MIN
    }

    /// Splits each bucket by the next bit of its tokens, which keep their positions.
    fn double_buckets(&mut self) {
        self.index = self.index.doubled(|tokens| {
            let tokens = self.packed.get(tokens).unwrap_or_default();
            tokens.iter().map(|packed| packed >> 63).sum()
        });

        // The token loses its top bit to the index, and the owner gains a bit.
        let owner_mask = (1 << self.bits) - 1;
        for packed in &mut self.packed {
            *packed = ((*packed & !owner_mask) << 1) | (*packed & owner_mask);
        }
        self.bits += 1;
    }

    /// Reads the slots around these tokens, so that the cache misses overlap.
    fn prefetch(&self, tokens: &[u64]) {
        for &token in tokens {
            let group = self.index.group_range(bucket_of(token, self.bits) / GROUP).unwrap_or_default();
            black_box((self.packed.get(group.start).copied(), self.packed.get(group.end + PADDING).copied()));
        }
    }

    fn remove(&mut self, token: u64, node: NodeIx) -> Option<()> {
        let bucket = bucket_of(token, self.bits);
        let wanted = packed(token, node, self.bits);
        let position = self.range(token).find(|&position| self.packed.get(position) == Some(&wanted))?;
        let group = self.index.group_range(bucket / GROUP)?;

        // The slot that becomes free keeps a copy of the next token.
        self.packed.get_mut(position..=group.end)?.copy_within(1.., 0);
        self.index.decrement(bucket)?;
        self.len -= 1;

        if position == group.start {
            self.fill_before(bucket / GROUP)?;
        }
        Some(())
    }

    /// Shifts the following tokens up to the next free slot. `None` if there is none, or if the bucket is
    /// full; nothing has changed then.
    fn insert(&mut self, token: u64, node: NodeIx, nodes: &Nodes) -> Option<()> {
        let bucket = bucket_of(token, self.bits);
        let position = self.insertion_point(token, node, nodes);
        let free = self.index.increment(bucket, self.slots())?;

        let shifted = self.packed.get_mut(position..=free)?;
        shifted.copy_within(..free - position, 1);
        *shifted.first_mut()? = packed(token, node, self.bits);
        self.len += 1;

        if position == self.index.group_range(bucket / GROUP)?.start {
            self.fill_before(bucket / GROUP)?;
        }
        Some(())
    }

    /// Copies the first slot of a group to the free slots before it, wrapping around.
    fn fill_before(&mut self, group: usize) -> Option<()> {
        let mut end = self.index.group_range(group)?.start;
        let next = *self.packed.get(end)?;
        let groups = self.index.len() / GROUP;

        // Go backwards through the groups, up to the first one that has a token.
        for earlier in (0..group).rev().chain((group..groups).rev()) {
            if earlier == groups - 1 {
                end = self.packed.len();
            }
            let tokens = self.index.group_range(earlier)?;
            self.packed.get_mut(tokens.end..end)?.fill(next);
            if !tokens.is_empty() {
                break;
            }
            end = tokens.start;
        }
        Some(())
    }

    /// Makes space for a third more than `count` tokens, and distributes the free slots evenly.
    fn spread(&mut self, count: usize) {
        let free = count + count / 3 - self.len;
        let tail = count / 64 + TAIL_MIN;
        let end = self.len + free + tail + PADDING;
        let mut spread = Vec::with_capacity(end);
        let group_bits = (self.index.len() / GROUP).ilog2();

        let mut start = 0;
        let mut copied = 0;
        // Each group is followed by `free / groups` free slots. This is their running total times `groups`.
        let mut scaled_free = 0;
        self.index.move_groups(|tokens| {
            copied += tokens.len();
            scaled_free += free as u64;
            let next_start = copied + usize::try_from(scaled_free >> group_bits).unwrap_or(free);

            // The slot after a group has the next token, or a copy of it.
            let next = self.packed.get(tokens.end).copied().unwrap_or(0);

            // Fixed lengths avoid unpredictable branches. The excess is truncated.
            match self.packed.get(tokens.start..).and_then(<[u64]>::first_chunk::<CHUNK>) {
                Some(chunk) if tokens.len() <= CHUNK => spread.extend_from_slice(chunk),
                _ => spread.extend(self.packed.get(tokens.clone()).into_iter().flatten()),
            }
            spread.truncate(start + tokens.len());

            // Fill the free slots up to the next group, and return where this one starts.
            spread.extend([next; CHUNK / 2]);
            spread.resize(next_start, next);
            mem::replace(&mut start, next_start)
        });

        spread.resize(end, self.packed.first().copied().unwrap_or(0));
        self.packed = spread;
    }
}

/// The number of tokens whose slots are prefetched together.
const BATCH: usize = 64;

/// Few groups have more tokens.
const CHUNK: usize = 16;

/// The least number of free slots that `spread` leaves at the end, where tokens cannot be shifted further.
const TAIL_MIN: usize = 16;
