//! What peers of 0.2.0 need.

/// The version that a node reports. In a cluster with the id zero, a node of 0.2.0 proposes no
/// [`missing_since`](crate::Transaction::missing_since) until each member has reported at least 1.
pub(crate) const VERSION: u32 = 1;
