#![doc = include_str!("../docs/guide.md")]

#[cfg(doc)]
#[doc = include_str!("../docs/how-it-works.md")]
pub mod design {}

#[cfg(doc)]
/// [`testing/consistency/docs/weaker-models.md`]: #
#[doc = include_str!("../docs/levels.md")]
pub mod levels {}
