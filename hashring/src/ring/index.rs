//! An index of tokens by their top bits, in one byte per bucket.

use alloc::vec::Vec;
use core::ops::Range;

/// The number of tokens in each bucket, and the position of the first. A bucket contains the tokens with
/// the same top bits.
///
/// Eight buckets are packed into one number: the position of their first token (31 bits), and the count of
/// each (4 bits). The tokens of such a group are adjacent. There may be free slots between groups, unless a
/// bucket overflows.
///
/// ```text
/// bit   63         62 … 32          31 … 28   …   3 … 0
///       overflow   first position   count 7   …   count 0
/// ```
#[derive(Clone)]
pub(crate) struct Index {
    groups: Vec<u64>,
    /// The start of each bucket in groups that have a bucket with more tokens than 4 bits can count, in
    /// order.
    overflow: Vec<BucketStart>,
}

#[derive(Clone)]
struct BucketStart {
    bucket: u32,
    start: u32,
}

/// The number of buckets in a group.
pub(super) const GROUP: usize = 8;
/// Marks a group whose buckets are in the list `overflow`.
const OVERFLOW: u64 = 1 << 63;
/// The bits of a group that hold its eight counts.
const COUNTS: u64 = 0xffff_ffff;
const COUNT_MAX: u32 = 15;

impl Index {
    /// Builds the index from the number of tokens in each of at least eight buckets.
    pub(crate) fn of(counts: &[u32]) -> Self {
        let mut groups = Vec::with_capacity(counts.len().div_ceil(GROUP));
        let mut overflow = Vec::new();
        let mut start = 0;

        for (number, counts) in (0..).step_by(GROUP).zip(counts.chunks(GROUP)) {
            let mut group = u64::from(start) << 32;
            if counts.iter().all(|&count| count <= COUNT_MAX) {
                for (place, &count) in counts.iter().enumerate() {
                    group |= u64::from(count) << (4 * place);
                }
                start += counts.iter().sum::<u32>();
            } else {
                group |= OVERFLOW;
                for (bucket, count) in (number..).zip(counts) {
                    overflow.push(BucketStart { bucket, start });
                    start += count;
                }
            }
            groups.push(group);
        }

        overflow.shrink_to_fit();
        Self { groups, overflow }
    }

    /// The positions of the tokens of a bucket. `slots` is the number of tokens and free slots.
    #[inline]
    pub(crate) fn range(&self, bucket: usize, slots: usize) -> Range<usize> {
        let Some(&group) = self.groups.get(bucket / GROUP) else { return slots..slots };
        if group >= OVERFLOW {
            return self.overflow_range(bucket, slots);
        }

        let shift = bucket % GROUP * 4;
        #[expect(clippy::cast_possible_truncation, reason = "the lower half has the counts")]
        let counts = group as u32;
        let earlier_counts = counts & ((1 << shift) - 1);
        let start = (group >> 32) as usize + sum(earlier_counts) as usize;
        let count = (counts >> shift) & COUNT_MAX;
        start..start + count as usize
    }

    #[cold]
    fn overflow_range(&self, bucket: usize, slots: usize) -> Range<usize> {
        let at = self.overflow.partition_point(|entry| (entry.bucket as usize) < bucket);
        let start = self.overflow.get(at).map_or(slots, |entry| entry.start as usize);
        // The last bucket of a group ends where the next group starts.
        let end = match self.overflow.get(at + 1) {
            Some(next) if !(bucket + 1).is_multiple_of(GROUP) => next.start as usize,
            _ => self.groups.get(bucket / GROUP + 1).map_or(slots, |&next| start_of(next)),
        };
        start..end
    }

    /// The bucket of the first token from `position` on, wrapping around. The position must be that of a
    /// hash of bucket `own`, which makes the common case fast.
    #[inline]
    pub(crate) fn bucket_at(&self, position: usize, own: usize, slots: usize) -> Option<usize> {
        if self.range(own, slots).contains(&position) {
            return Some(own);
        }

        // Usually it is the next non-empty bucket of the same group.
        let group = self.groups.get(own / GROUP).copied().filter(|&group| group < OVERFLOW).unwrap_or(0);
        let later_counts = (group & COUNTS) >> (own % GROUP * 4 + 4);
        if later_counts != 0 {
            let empty_buckets = later_counts.trailing_zeros() as usize / 4;
            return Some(own + 1 + empty_buckets);
        }

        self.bucket_from(position, slots).or_else(|| self.bucket_from(0, slots))
    }

    /// The bucket of the first token from a position on.
    fn bucket_from(&self, position: usize, slots: usize) -> Option<usize> {
        let group = self.groups.partition_point(|&group| start_of(group) <= position).saturating_sub(1);
        (group * GROUP..self.len()).find(|&bucket| {
            let tokens = self.range(bucket, slots);
            position < tokens.end && !tokens.is_empty()
        })
    }

    /// Whether a bucket has more tokens than its group can count. The methods below require that none has.
    pub(crate) fn has_overflow(&self) -> bool {
        !self.overflow.is_empty()
    }

    /// The positions of the tokens of a group.
    #[inline]
    pub(crate) fn group_range(&self, group: usize) -> Option<Range<usize>> {
        self.groups.get(group).map(|&group| range_of(group))
    }

    /// Counts one token fewer in a bucket.
    pub(crate) fn decrement(&mut self, bucket: usize) -> Option<()> {
        *self.groups.get_mut(bucket / GROUP)? -= one(bucket);
        Some(())
    }

    /// Counts one more token in a bucket, and moves the groups up to the next free slot by one. Returns that
    /// slot. `None` if there is none, or if the bucket is full; nothing has changed then.
    pub(crate) fn increment(&mut self, bucket: usize, slots: usize) -> Option<usize> {
        let (own, later) = self.groups.get_mut(bucket / GROUP..)?.split_first_mut()?;

        // Groups without a gap between them must move together.
        let mut free = range_of(*own).end;
        let mut moved = 0;
        for &group in later.iter() {
            if start_of(group) > free {
                break;
            }
            free = range_of(group).end;
            moved += 1;
        }

        let full_count = one(bucket) * u64::from(COUNT_MAX);
        if free == slots || (*own & full_count) == full_count {
            return None;
        }

        *own += one(bucket);
        for group in later.iter_mut().take(moved) {
            *group += 1 << 32; // the position of its first token
        }
        Some(free)
    }

    /// An index with each bucket split in two. `count_upper` counts the tokens at these positions that
    /// belong to the second half of their bucket.
    pub(crate) fn doubled(&self, count_upper: impl Fn(Range<usize>) -> u64) -> Self {
        let mut groups = Vec::with_capacity(2 * self.groups.len());
        for &group in &self.groups {
            let mut start = start_of(group);
            // Four buckets of the old group become the eight buckets of a new one.
            for half in [group, group >> 16] {
                let mut new = (start as u64) << 32;
                for bucket in 0..GROUP / 2 {
                    let count = (half >> (4 * bucket)) & u64::from(COUNT_MAX);
                    let end = start + usize::try_from(count).unwrap_or(0);
                    let upper = count_upper(start..end);
                    let lower = count - upper;
                    new |= ((upper << 4) | lower) << (8 * bucket);
                    start = end;
                }
                groups.push(new);
            }
        }
        Self { groups, overflow: Vec::new() }
    }

    /// Calls `start` with the positions of each group in order, and moves the group to the result.
    pub(crate) fn move_groups(&mut self, mut start: impl FnMut(Range<usize>) -> usize) {
        for group in &mut self.groups {
            let new_start = start(range_of(*group)) as u64;
            let counts = *group & COUNTS;
            *group = new_start << 32 | counts;
        }
    }

    /// The number of buckets.
    pub(crate) fn len(&self) -> usize {
        self.groups.len() * GROUP
    }

    /// The allocated memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.groups.capacity() * size_of::<u64>() + self.overflow.capacity() * size_of::<BucketStart>()
    }
}

/// The position of a group's first token.
const fn start_of(group: u64) -> usize {
    ((group & !OVERFLOW) >> 32) as usize
}

/// The positions of the tokens of a group without overflow.
#[expect(clippy::cast_possible_truncation, reason = "the lower half has the counts")]
const fn range_of(group: u64) -> Range<usize> {
    start_of(group)..start_of(group) + sum(group as u32) as usize
}

/// A count of one in this bucket of its group.
const fn one(bucket: usize) -> u64 {
    1 << (bucket % GROUP * 4)
}

/// The sum of eight numbers of four bits.
#[inline]
const fn sum(counts: u32) -> u32 {
    const BYTES: u32 = 0x0f0f_0f0f;

    // Each byte gets the sum of its two counts. The multiplication adds up all four bytes in the highest one.
    let pairs = (counts & BYTES) + ((counts >> 4) & BYTES);
    pairs.wrapping_mul(0x0101_0101) >> 24
}
