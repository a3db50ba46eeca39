//! What invariants and coverage marks read from a step or a node.
#![allow(unused, reason = "each feature uses a part of it")]

use quorate_machine::{Durable, Effect, Machine};
use quorate_sim::{Step, Subject};

/// The events that a step has emitted.
pub(crate) fn events<'a, S: Subject>(
    step: &Step<'a, S>,
) -> impl Iterator<Item = &'a <S::Machine as Machine>::Event> + use<'a, S> {
    step.effects.iter().filter_map(|effect| if let Effect::Emit(event) = effect { Some(event) } else { None })
}

/// What a node would recover from.
pub(crate) fn image<M: Durable>(node: &M) -> M::Image {
    let mut image = M::Image::default();
    // Errors are ignored here, because the simulated disks report a checkpoint that cannot be folded.
    node.checkpoint(&mut |record| drop(M::absorb(&mut image, record)));
    image
}

/// Mixes a number into a running hash, with which invariants compare what two nodes have applied.
pub(crate) const fn extend_hash(hash: u64, number: u64) -> u64 {
    const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
    (hash ^ number).wrapping_mul(GOLDEN_RATIO).rotate_left(23)
}

/// Declares a constant for each coverage mark, and the list `ALL` of them.
macro_rules! marks {
    ($($name:ident = $what:literal;)*) => {
        $(const $name: &str = $what;)*
        pub(super) const ALL: &[&str] = &[$($name),*];
    };
}
pub(crate) use marks;
