use core::time::Duration;

use quorate_machine::NodeId;
use thiserror::Error;

/// The settings of one node. With the feature `serde`, all fields but `id` are optional.
///
/// ```
/// use std::time::Duration;
/// use quorate_txn::{NodeId, commit::Config};
///
/// let config = Config { vote_timeout: Duration::from_secs(30), ..Config::new(NodeId(1)) };
/// assert_eq!(config.validate(), Ok(()));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(deny_unknown_fields))]
pub struct Config {
    /// This node's id. A node that has lost its disk needs a new one, since it has forgotten its promises and which numbers it has used.
    /// [`Commit::give_up_on`](super::Commit::give_up_on) ends what waits for the old one.
    pub id: NodeId,
    /// How long participants may take to vote. A transaction that lacks a vote after that is aborted.
    ///
    /// A single participant decides alone, and may have committed before it became unreachable. Then the outcome is open until it is back.
    /// If you cannot wait for that, name this node as second participant, and have it vote [`ReadOnly`](super::Vote::ReadOnly).
    #[cfg_attr(feature = "serde", serde(default = "default::vote_timeout"))]
    pub vote_timeout: Duration,
    /// After how long an unanswered message is sent again. Doubles with each further time, up to 32 times. Set it to several
    /// times the round-trip time and the time that a disk takes to sync.
    #[cfg_attr(feature = "serde", serde(default = "default::resend_after"))]
    pub resend_after: Duration,
    /// The largest share, in bytes. Must be the same on all nodes.
    #[cfg_attr(feature = "serde", serde(default = "default::share_bytes_max"))]
    pub share_bytes_max: usize,
    /// How many transactions may be open on this node, as coordinator and as participant each.
    #[cfg_attr(feature = "serde", serde(default = "default::open_max"))]
    pub open_max: usize,
}

impl Config {
    /// The default settings for node `id`.
    pub const fn new(id: NodeId) -> Self {
        Self {
            id,
            vote_timeout: Duration::from_secs(5),
            resend_after: Duration::from_millis(200),
            share_bytes_max: 1 << 20,
            open_max: 65_536,
        }
    }

    /// Checks that the settings are usable.
    ///
    /// # Errors
    /// The first rule that the settings break.
    pub const fn validate(&self) -> Result<(), ConfigError> {
        if self.vote_timeout.is_zero() {
            return Err(ConfigError::Zero { field: "vote_timeout" });
        }
        if self.resend_after.is_zero() {
            return Err(ConfigError::Zero { field: "resend_after" });
        }
        if self.open_max == 0 { Err(ConfigError::Zero { field: "open_max" }) } else { Ok(()) }
    }
}

/// The values of missing fields.
#[cfg(feature = "serde")]
mod default {
    use super::{Config, Duration, NodeId};

    pub(super) fn vote_timeout() -> Duration {
        Config::new(NodeId(0)).vote_timeout
    }

    pub(super) fn resend_after() -> Duration {
        Config::new(NodeId(0)).resend_after
    }

    pub(super) fn share_bytes_max() -> usize {
        Config::new(NodeId(0)).share_bytes_max
    }

    pub(super) fn open_max() -> usize {
        Config::new(NodeId(0)).open_max
    }
}

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A limit or interval is zero.
    #[error("{field} must not be zero")]
    Zero {
        /// The name of the field.
        field: &'static str,
    },
}
