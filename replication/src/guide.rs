//! [Driving a state machine]: quorate_machine::driving
//! [lost disk]: quorate_machine::recovery#after-a-lost-disk
//! [old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
//! [levels]: crate::guide::levels
//! [growth]: crate::guide::design#growth-of-a-full-store
//! [how it works]: crate::guide::design#slow-and-lossy-links
//! [`follower`]: crate::follower
#![doc = include_str!("../docs/guide.md")]

#[cfg(doc)]
#[doc = include_str!("../docs/design/how-it-works.md")]
pub mod design {}

#[cfg(doc)]
#[doc = include_str!("../docs/levels.md")]
pub mod levels {}
