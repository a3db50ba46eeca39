//! Random choices. Recorded seeds depend on the draws, so keep them as they are.

use quorate_machine::Rng;

/// One of the choices, of which there must be some.
pub fn pick<T: Clone>(rng: &mut Rng, choices: &[T]) -> T {
    choices[index_below(rng, choices.len())].clone()
}

/// The Fisher–Yates shuffle.
pub fn shuffle<T>(rng: &mut Rng, items: &mut [T]) {
    for last in (1..items.len()).rev() {
        items.swap(last, index_below(rng, last + 1));
    }
}

fn index_below(rng: &mut Rng, bound: usize) -> usize {
    usize::try_from(rng.below(bound as u64)).unwrap()
}
