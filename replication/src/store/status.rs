use crate::Origin;

/// The status of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Status {
    /// The origin of this node's writes. `None` until its first record is durable. It changes if the disk is
    /// lost.
    pub origin: Option<Origin>,
    /// The number of keys, including those that have only tombstones.
    pub keys: usize,
    /// The number of tombstones, which are kept until all nodes have seen them.
    #[cfg_attr(feature = "serde", serde(rename = "deleted"))]
    pub tombstones: usize,
    /// The size of keys and values, as [`Config::bytes_max`](super::Config::bytes_max) counts it.
    pub bytes: usize,
    /// The number of outstanding commands.
    pub requests: usize,
    /// Whether the node counts towards read quorums. After its first start, a disk loss or a membership
    /// change, that is the case once all other nodes have responded to it.
    #[doc(alias = "read_quorum")]
    pub vouches: bool,
    /// Whether the node vouches, and knows that the member which was added last does too. Once that is true on all
    /// members, they accept the next [membership change](crate::guide#membership-changes-and-lost-disks).
    pub settled: bool,
    /// Counts of ignored messages.
    pub counters: Counters,
}

/// Counts of the messages that a node has ignored since it started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Counters {
    /// Messages from nodes that are not members.
    pub strangers: u64,
    /// Invalid messages.
    pub nonsense: u64,
    /// Messages dropped because too many others were waiting for their base state or for the disk.
    /// Anti-entropy repairs these losses.
    pub dropped: u64,
}
