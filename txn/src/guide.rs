//! Guides to topics that span several types.

pub mod sagas;
pub mod two_phase_commit;
