//! The two tiers of quorate's own tests. Both run the same tests: the quick tier with a sample of each count
//! of seeds or cases, the full tier (`QUORATE_TEST_DEPTH=full`) with all of it.
//!
//! Only hidden items of this crate depend on the tier, so the tests of its users always run in full. A crate
//! that this one depends on can still call these functions, through a dev-dependency that has a `path` and no
//! version.
#![expect(clippy::disallowed_methods, reason = "the tier is chosen by the caller of `cargo test`")]

use core::ops::Range;
use std::{env, sync::LazyLock};

use crate::{Tally, runner};

/// Whether this is the full tier. It guards assertions that need the whole count.
///
/// # Panics
/// If `QUORATE_TEST_DEPTH` is neither `quick` nor `full`, so that a typo cannot pass as a full run.
pub fn is_full() -> bool {
    static IS_FULL: LazyLock<bool> = LazyLock::new(|| {
        let depth = env::var("QUORATE_TEST_DEPTH").unwrap_or_default();
        assert!(matches!(&*depth, "" | "quick" | "full"), "QUORATE_TEST_DEPTH is {depth}: use quick or full");
        depth == "full"
    });
    *IS_FULL
}

/// `full` in the full tier. In the quick tier it is 1/300 of that, but at least 2 (or `full`, if that is
/// less).
pub fn scaled<N: Copy + TryFrom<u64> + TryInto<u64>>(full: N) -> N {
    if is_full() {
        return full;
    }
    full.try_into().ok().and_then(|full| sample(full).try_into().ok()).unwrap_or(full)
}

/// The seeds of a randomized test: as many as [`scaled`] says, and new ones if `SIM_SHIFT` is set.
pub fn seeds(full: u64) -> Range<u64> {
    runner::shifted(0..scaled(full))
}

/// Whether the runs must reach their rare situations. A sample or new seeds can miss one by chance.
pub fn requires_coverage() -> bool {
    is_full() && seeds(1).start == 0
}

/// If the run [requires coverage](requires_coverage), asserts that each mark was reached.
#[track_caller]
pub fn assert_marks(tally: &Tally) {
    let missed = tally.marks.missed();
    assert!(!requires_coverage() || missed.is_empty(), "no run reached these marks: {missed:?}");
}

fn sample(full: u64) -> u64 {
    full.div_ceil(300).max(2).min(full)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_sample_is_never_empty_or_larger_than_the_count() {
        assert_eq!([0, 1, 2, 600, 601, 30_000].map(super::sample), [0, 1, 2, 2, 3, 100]);
    }
}
