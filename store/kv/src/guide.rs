//! Guides to topics that span several types.

/// [limits]: crate::guide::limits
#[doc = include_str!("../docs/commands.md")]
pub mod commands {}

#[doc = include_str!("../docs/design/how-it-works.md")]
pub mod design {}

#[doc = include_str!("../docs/limits.md")]
pub mod limits {}
