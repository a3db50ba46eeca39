//! Guides to topics that span several types.

#[doc = include_str!("../docs/database.md")]
pub mod database {}
