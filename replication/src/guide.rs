//! [Driving a state machine]: quorate_machine::driving
//! [checklist]: quorate_machine::driving#checklist
//! [how it works]: crate::guide::design
//! [`follower`]: crate::follower
#![doc = include_str!("../docs/guide.md")]

#[cfg(doc)]
#[doc = include_str!("../docs/design/how-it-works.md")]
pub mod design {}

#[cfg(doc)]
#[doc = include_str!("../docs/levels.md")]
pub mod levels {}
