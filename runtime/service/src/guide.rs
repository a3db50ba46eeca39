//! Guides to topics that span several types.

#[doc = include_str!("../docs/database.md")]
pub mod database {}

#[doc = include_str!("../docs/metrics.md")]
pub mod metrics {}

/// [The guide of `quorate-host`]: #
/// [The page on Kubernetes]: #
#[doc = include_str!("../docs/operating.md")]
pub mod operating {}

#[doc = include_str!("../docs/testing.md")]
pub mod testing {}

#[doc = include_str!("../docs/transport.md")]
pub mod transport {}

#[doc = include_str!("../docs/upgrading.md")]
pub mod upgrading {}
