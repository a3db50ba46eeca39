//! Whether the tokens of a changed ring fit: within the limit, and into the memory.

use alloc::vec::Vec;
use core::hint::black_box;

use super::Tokens;
use crate::place::{AddReason, WeightReason};

/// Changes below this size allocate without a check, like any collection.
const BYTES_UNCHECKED: u64 = 16 << 20;

/// A ring cannot have this number of tokens.
#[derive(Clone, Copy)]
pub(super) enum TooLarge {
    Limit(u64),
    Memory(u64),
}

pub(super) const fn check_limit(tokens: u64) -> Result<(), TooLarge> {
    if tokens > Tokens::COUNT_MAX as u64 { Err(TooLarge::Limit(tokens)) } else { Ok(()) }
}

/// Checks that a ring with `tokens` can be built, by a change that adds and removes `changed` of them.
///
/// A wrong weight can require gigabytes. So this first allocates the peak memory of the change in one piece,
/// and frees it. A system that overcommits memory rejects one oversized request, whereas it would grant
/// several smaller ones and later kill the process.
pub(super) fn check(tokens: u64, changed: u64) -> Result<(), TooLarge> {
    check_limit(tokens)?;

    let buckets = tokens.next_power_of_two();
    // The new table with its free slots, its index, the changed tokens, and two counters per bucket.
    let bytes = 11 * tokens + buckets + 8 * changed + 8 * buckets;
    if bytes <= BYTES_UNCHECKED || usize::try_from(bytes).is_ok_and(can_allocate) {
        Ok(())
    } else {
        Err(TooLarge::Memory(tokens))
    }
}

fn can_allocate(bytes: usize) -> bool {
    let mut probe = Vec::<u8>::new();
    let is_granted = probe.try_reserve_exact(bytes).is_ok();
    black_box(&probe); // otherwise the optimizer removes the allocation
    is_granted
}

impl From<TooLarge> for AddReason {
    fn from(error: TooLarge) -> Self {
        match error {
            TooLarge::Limit(wanted) => Self::TooManyTokens { wanted, max: Tokens::COUNT_MAX as u64 },
            TooLarge::Memory(tokens) => Self::OutOfMemory { tokens },
        }
    }
}

impl From<TooLarge> for WeightReason {
    fn from(error: TooLarge) -> Self {
        match error {
            TooLarge::Limit(wanted) => Self::TooManyTokens { wanted, max: Tokens::COUNT_MAX as u64 },
            TooLarge::Memory(tokens) => Self::OutOfMemory { tokens },
        }
    }
}
