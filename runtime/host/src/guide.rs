//! Guides to topics that span several types.

/// [The guide of `quorate-journal`]: #
#[doc = include_str!("../docs/how-it-works.md")]
pub mod design {}

#[doc = include_str!("../docs/identifiers.md")]
pub mod identifiers {}

/// [the guide of `quorate-raft`]: #
#[doc = include_str!("../docs/replaced-folders.md")]
pub mod lost_data {}

#[doc = include_str!("../docs/metrics.md")]
pub mod metrics {}

#[doc = include_str!("../docs/tls.md")]
pub mod tls {}
