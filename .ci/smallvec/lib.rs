//! The type of smallvec 1, with the parameters of smallvec 2.
#![no_std]

pub type SmallVec<T, const N: usize> = first::SmallVec<[T; N]>;
