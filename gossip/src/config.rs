use core::time::Duration;

use bytes::Bytes;
use quorate_machine::NodeId;
use thiserror::Error;

/// The settings of one node. Durations and limits must be the same on all nodes. The defaults suit a local network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// This node's id, unique in the group. The highest 64 ids are reserved.
    pub id: NodeId,
    /// Where others reach this node. Only the driver reads it.
    pub address: Bytes,
    /// How often this node probes another one. A dead node is suspected after about one and a half times this.
    pub probe_every: Duration,
    /// How long an answer may take before others are asked to probe as well. Well above the round-trip time, and at most half of
    /// `probe_every`.
    pub probe_timeout: Duration,
    /// How often news is passed on, while there is any.
    pub gossip_every: Duration,
    /// How often this node pings a few of those that are down, and one address of a `Join`, to heal a partition.
    pub heal_every: Duration,
    /// How long a node that is down or has left is remembered. Longer than messages can be on their way, and than a node can be
    /// paused.
    pub forget_after: Duration,
    /// The largest encoded message, in bytes. Leave room for the headers of UDP and of the driver.
    pub message_bytes_max: usize,
    /// The most nodes in the table, including those that are gone but not forgotten.
    pub members_max: usize,
    /// The most bytes of keys and values that one node may publish.
    pub state_bytes_max: usize,
}

impl Config {
    /// The default settings for node `id`, which others reach at `address`.
    pub fn new(id: NodeId, address: impl Into<Bytes>) -> Self {
        Self {
            id,
            address: address.into(),
            probe_every: Duration::from_secs(1),
            probe_timeout: Duration::from_millis(300),
            gossip_every: Duration::from_millis(200),
            heal_every: Duration::from_secs(10),
            forget_after: Duration::from_secs(24 * 3600),
            message_bytes_max: 1_350,
            members_max: 100_000,
            state_bytes_max: 64 << 10,
        }
    }

    /// Checks that the settings are usable together.
    ///
    /// # Errors
    /// The first rule that the settings break.
    pub fn validate(&self) -> Result<(), ConfigError> {
        if self.id.0 >= crate::join::FIRST_CONTACT.0 {
            return Err(ConfigError::ReservedId { id: self.id });
        }
        let max = ADDRESS_BYTES_MAX;
        if self.address.len() > max {
            return Err(ConfigError::AddressTooLong { bytes: self.address.len(), max });
        }
        if self.message_bytes_max < MESSAGE_BYTES_MIN {
            return Err(ConfigError::MessageTooSmall {
                bytes: self.message_bytes_max,
                min: MESSAGE_BYTES_MIN,
            });
        }
        if self.probe_timeout.saturating_mul(2) > self.probe_every {
            return Err(ConfigError::ProbeTooShort { timeout: self.probe_timeout, every: self.probe_every });
        }
        let spans = [
            ("probe_timeout", self.probe_timeout),
            ("gossip_every", self.gossip_every),
            ("heal_every", self.heal_every),
            ("forget_after", self.forget_after),
        ];
        if let Some((field, _)) = spans.into_iter().find(|(_, span)| span.is_zero()) {
            return Err(ConfigError::Zero { field });
        }
        if self.members_max == 0 { Err(ConfigError::Zero { field: "members_max" }) } else { Ok(()) }
    }
}

/// The longest address, in bytes: enough for a host name and a port.
pub(crate) const ADDRESS_BYTES_MAX: usize = 260;

/// Enough for a message with two claims, or with one page of checksums.
const MESSAGE_BYTES_MIN: usize = 1_200;

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The id is one of the highest 64, which stand for addresses whose node is not known yet.
    #[error("the id {id} is reserved")]
    ReservedId {
        /// The id.
        id: NodeId,
    },
    /// The address is too long for a message.
    #[error("an address of {bytes} bytes exceeds the limit of {max}")]
    AddressTooLong {
        /// The length in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// Messages are too small.
    #[error("messages of {bytes} bytes are too small: at least {min} are needed")]
    MessageTooSmall {
        /// The configured size.
        bytes: usize,
        /// The smallest size.
        min: usize,
    },
    /// There is no time to ask others before the next probe.
    #[error("a probe_timeout of {timeout:?} is more than half of probe_every, {every:?}")]
    ProbeTooShort {
        /// The configured timeout.
        timeout: Duration,
        /// The configured interval.
        every: Duration,
    },
    /// A limit or interval is zero.
    #[error("{field} must not be zero")]
    Zero {
        /// The name of the field.
        field: &'static str,
    },
}
