//! Guides to topics that span several types.

/// [marks]: crate::guide::old_copies
#[doc = include_str!("../docs/design/how-it-works.md")]
pub mod design {}

/// [an old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
#[doc = include_str!("../docs/identifiers.md")]
pub mod identifiers {}

/// [an old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
/// [marks]: crate::guide::old_copies
#[doc = include_str!("../docs/design/lost-data-directories.md")]
pub mod lost_data {}

#[doc = include_str!("../docs/metrics.md")]
pub mod metrics {}

/// [Connections]: crate::guide::design#connections
#[doc = include_str!("../docs/design/old-copies.md")]
pub mod old_copies {}

#[doc = include_str!("../docs/tls.md")]
pub mod tls {}
