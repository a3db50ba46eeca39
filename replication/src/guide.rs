#![doc = include_str!("../docs/guide.md")]

#[cfg(doc)]
#[doc = include_str!("../docs/how-it-works.md")]
pub mod design {}

#[cfg(doc)]
#[doc = include_str!("../docs/levels.md")]
pub mod levels {}
