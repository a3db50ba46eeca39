use std::fmt;

use quorate_replica::Unreadable;
use serde::{Deserialize, Serialize};

/// Why a call failed. Except for [`Unknown`](Self::Unknown) and [`NoReply`](Self::NoReply), the call had no
/// effect and never will.
// Sessions store these: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// [`Part::check`](crate::Part::check) rejected a change, or the requested membership change or split is
    /// not allowed.
    #[error("rejected: {reason}")]
    Rejected {
        /// The position of the change in its transaction, from 0.
        index: usize,
        /// The first 1,024 characters of the reason.
        reason: String,
    },
    /// The call timed out, and its outcome is unknown. Either all of its changes are applied, now or later,
    /// or none is.
    #[error("the call timed out, so the write may or may not be applied")]
    Unknown,
    /// A read timed out, or a write was never sent: one of its shards has no reachable majority, or this node
    /// has not received the cluster's directory yet.
    #[error("the shard is unavailable; is a majority of its replicas running?")]
    Unavailable,
    /// [`Settings::calls_max`](crate::Settings::calls_max) calls wait on this node, or calls of
    /// [`Settings::calls_bytes_max`](crate::Settings::calls_bytes_max) bytes.
    #[error("too many calls are waiting on this node")]
    Busy,
    /// The call is too large, names a key twice, or cannot be encoded. Or it is a query that the program on the shard's
    /// leader cannot decode.
    #[error("invalid call: {0}")]
    Invalid(String),
    /// The call **was executed**, but its reply is too large or cannot be encoded or decoded, or
    /// [`Part::read`](crate::Part::read) panicked.
    #[error("the call was executed, but has no reply: {0}")]
    NoReply(String),
    /// The node has stopped.
    #[error("the node has stopped")]
    Stopped,
    /// This node was removed from its cluster.
    #[error("this node was removed from the cluster")]
    Removed,
    /// This node and the named one were bootstrapped with different initial members or from different
    /// backups, so they reject each other.
    #[error(
        "node {0} belongs to another cluster: initial members need the same list and backup, and later nodes Config::joining; \
             replace the node that was started wrongly by one with a new id and an empty directory"
    )]
    OtherCluster(u64),
    /// [`Shards::new_cluster`](crate::Shards::new_cluster) was called on a node that belongs to a cluster, or has
    /// found one.
    #[error(
        "the cluster exists already: create it only once, at its first start. If this node has lost its data directory, \
         correct its path, or remove it and add a node with a new id"
    )]
    ClusterExists,
    /// A call timed out because this node takes no part in a cluster. The text has the cause and the remedy.
    #[error("{0}")]
    Waiting(String),
    /// A write was not sent, because the state of its shard cannot be stored, and the log has reached
    /// [`Settings::log_bytes_max`](crate::Settings::log_bytes_max). The text has the value's path and the remedy. A node learns
    /// this from a write that it has sent, which ends as [`Unknown`](Self::Unknown).
    #[error("{0}")]
    LogFull(String),
}

/// Why a node stopped: its replica of a shard would have diverged from the other replicas. Keep its data
/// directory. Unless the replica's committed entries conflict with its leader's log, no data is lost: restart the
/// node with a version of the program that can apply the shard's log.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub struct Broken {
    /// The id of the shard.
    pub part: u32,
    /// The cause, such as a panic of the state machine, or a change that it cannot decode.
    pub why: Unreadable,
}

impl Broken {
    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self.why.source(), Some(quorate_replica::Broken::Conflict { .. }))
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "shard {} cannot continue: {}", self.part, self.why)?;
        // A conflict has advice of its own.
        if self.is_conflict() {
            return Ok(());
        }
        f.write_str(
            ". Restart this node with a version of the program that can read and apply its data, and keep its data \
             directory",
        )
    }
}

impl PartialEq for Broken {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}
