use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::NodeId;
use thiserror::Error;

/// The settings of one node. Sizes are in bytes; the defaults suit a local network.
///
/// With the feature `serde`, you can read them from a [file](quorate_machine::driving#configuration-files).
///
/// ```
/// use std::time::Duration;
/// use quorate_replication::{NodeId, store::Config};
///
/// let members = [1, 2, 3].map(NodeId);
/// let config = Config { give_up_after: Duration::from_secs(10), ..Config::new(NodeId(1), members) };
/// assert!(config.validate().is_ok());
/// assert!(Config::new(NodeId(4), members).validate().is_err());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// This node's id.
    pub id: NodeId,
    /// All nodes, at most 64. Each stores every key, so their number is the replication factor.
    ///
    /// A start may [add or remove one member](crate::guide#membership-changes-and-lost-disks). Stop a node before you
    /// remove it, or it would keep acknowledging writes.
    #[doc(alias = "replication_factor")]
    pub members: Vec<NodeId>,
    /// Former members that this node may remove although they have not responded, which gives up the writes that
    /// only they have. Set it only after [`RecoverError::LastReplica`](super::RecoverError::LastReplica). Default: none.
    pub lost: Vec<NodeId>,
    /// The anti-entropy interval: how often this node compares its clock with another one's. This reveals
    /// lost messages. Default: 100 ms.
    #[doc(alias = "anti_entropy_interval")]
    pub compare_every: Duration,
    /// The timeout of a command. It then ends as `Unknown` if it may have had an effect, and as `Refused`
    /// otherwise. Under overload, a quorum write may wait half of it for its turn. Default: 3 s.
    #[doc(alias = "timeout")]
    pub give_up_after: Duration,
    /// The maximum number of outstanding commands on this node. Default: 65,536.
    pub requests_max: usize,
    /// The longest key that this node accepts from local callers. Default: 1 KiB.
    pub key_bytes_max: usize,
    /// The largest value that this node accepts from local callers. Default: 64 KiB.
    pub value_bytes_max: usize,
    /// The number of siblings of a key at which further local writes must merge them. Tombstones do not
    /// count. Default: 32.
    pub siblings_max: usize,
    /// The size of a key's siblings, which are sent in one message. It is counted as for `bytes_max`. Each member
    /// may write an equal part of it, but at least one value; its further writes must merge the siblings. Default:
    /// 4 MiB minus 64 KiB, which fits the default limits of `quorate-host` and `quorate-journal`.
    pub sibling_bytes_max: usize,
    /// The size of the store beyond which this node rejects local writes that would enlarge it. Each value
    /// counts with its key plus 128 bytes. Default: 1 GiB.
    ///
    /// Concurrent writes on other nodes can take the store [beyond this size](crate::guide#a-full-store).
    pub bytes_max: usize,
    /// The size limit of a message or record. One with a single key may be larger. A transfer has at most 64
    /// times as much in flight. Default: 1 MiB.
    pub message_bytes_max: usize,
}

impl Config {
    /// The default settings for node `id`.
    pub fn new(id: NodeId, members: impl IntoIterator<Item = NodeId>) -> Self {
        Self {
            id,
            members: members.into_iter().collect(),
            lost: Vec::new(),
            compare_every: Duration::from_millis(100),
            give_up_after: Duration::from_secs(3),
            requests_max: 65_536,
            key_bytes_max: 1_024,
            value_bytes_max: 64 << 10,
            siblings_max: 32,
            sibling_bytes_max: (4 << 20) - (64 << 10),
            bytes_max: 1 << 30,
            message_bytes_max: 1 << 20,
        }
    }

    /// Checks that the settings are usable.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let is_unique = |id: &NodeId| self.members.iter().filter(|member| *member == id).count() == 1;
        if !self.members.contains(&self.id) || self.members.len() > 64 || !self.members.iter().all(is_unique)
        {
            return Err(ConfigError::Members { id: self.id });
        }

        if let Some(&id) = self.lost.iter().find(|id| self.members.contains(id)) {
            return Err(ConfigError::LostMember { id });
        }

        let settings = [
            ("compare_every", self.compare_every.is_zero()),
            ("give_up_after", self.give_up_after.is_zero()),
            ("requests_max", self.requests_max == 0),
            ("key_bytes_max", self.key_bytes_max == 0),
            ("siblings_max", self.siblings_max == 0),
            ("sibling_bytes_max", self.sibling_bytes_max == 0),
            ("bytes_max", self.bytes_max == 0),
            ("message_bytes_max", self.message_bytes_max == 0),
        ];
        for (field, is_zero) in settings {
            if is_zero {
                return Err(ConfigError::Zero { field });
            }
        }
        Ok(())
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().copied().filter(|member| *member != self.id)
    }
}

/// Why a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The member list lacks this node, has more than 64 entries, or has a duplicate.
    #[error("the members must be at most 64 different nodes, and include this one, {id}")]
    Members {
        /// This node's id.
        id: NodeId,
    },
    /// A node is in both `members` and `lost`.
    #[error("{id} is in both `members` and `lost`; delete it from one of them")]
    LostMember {
        /// That node's id.
        id: NodeId,
    },
    /// A limit or interval is zero.
    #[error("{field} must not be zero")]
    Zero {
        /// The name of the field.
        field: &'static str,
    },
}
