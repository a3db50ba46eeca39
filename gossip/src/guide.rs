//! Guides to topics that span several types.
//!
//! The crate's example `gossip_udp` is a complete member on a UDP socket.

/// [hash it]: crate::guide::ids
/// [tuning guide]: crate::guide::tuning
#[doc = include_str!("../docs/coming-from.md")]
#[doc(alias = "migration")]
pub mod coming_from {}

/// [driver on tokio]: quorate_machine::tokio_driver
#[doc = include_str!("../docs/driver.md")]
pub mod driver {}

#[doc = include_str!("../docs/ids.md")]
pub mod ids {}

#[doc = include_str!("../docs/security.md")]
#[doc(alias = "encryption", alias = "label", alias = "cluster_id", alias = "keyring", alias = "SecretKey")]
pub mod security {}

#[doc = include_str!("../docs/short_lived_keys.md")]
#[doc(alias = "tombstones")]
pub mod short_lived_keys {}

#[doc = include_str!("../docs/tuning.md")]
pub mod tuning {}
