//! What invariants and coverage marks read from a step or a node.
#![allow(unused, reason = "each feature uses a part of it")]

use quorate_machine::{Durable, Effect, Machine};
use quorate_sim::{Step, Subject};

pub(crate) fn events<'a, S: Subject>(
    step: &Step<'a, S>,
) -> impl Iterator<Item = &'a <S::Machine as Machine>::Event> + use<'a, S> {
    step.effects.iter().filter_map(|effect| if let Effect::Emit(event) = effect { Some(event) } else { None })
}

/// What a node would recover from.
pub(crate) fn image<M: Durable>(node: &M) -> M::Image {
    let mut image = M::Image::default();
    // Whether a checkpoint can be read is for the simulated disks to say.
    node.checkpoint(&mut |record| drop(M::absorb(&mut image, record)));
    image
}

/// Declares a constant for each coverage mark, and the list `ALL` of them.
macro_rules! marks {
    ($($name:ident = $what:literal;)*) => {
        $(const $name: &str = $what;)*
        pub(super) const ALL: &[&str] = &[$($name),*];
    };
}
pub(crate) use marks;
