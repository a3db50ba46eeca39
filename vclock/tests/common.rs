//! What the checks of several kinds of clock share.

use std::hash::{DefaultHasher, Hash, Hasher};

use quorate_vclock::Causality;

/// How a value relates to another, given whether it is at most and at least the other.
pub(crate) fn causality(is_at_most: bool, is_at_least: bool) -> Causality {
    match (is_at_most, is_at_least) {
        (true, true) => Causality::Equal,
        (true, false) => Causality::Before,
        (false, true) => Causality::After,
        (false, false) => Causality::Concurrent,
    }
}

pub(crate) fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
