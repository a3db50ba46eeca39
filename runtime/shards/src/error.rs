use quorate_replica::Unreadable;
use serde::{Deserialize, Serialize};

/// Why a call has failed. Except for [`Unknown`](Self::Unknown) and [`NoReply`](Self::NoReply), it had no effect and never will.
// Sessions store these: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// [`Part::check`](crate::Part::check) has rejected a change, or the nodes or ranges cannot change like this.
    #[error("rejected: {reason}")]
    Rejected {
        /// The position of the change in its transaction, from 0.
        index: usize,
        /// The first 1,024 characters of the reason.
        reason: String,
    },
    /// There was no answer in time. All changes are applied, now or later, or none is.
    #[error("no answer came in time, so the write may or may not be applied")]
    Unknown,
    /// A read had no answer in time, or this node has not heard of its cluster yet.
    #[error("the part is not available; are most of its nodes running?")]
    Unavailable,
    /// [`Settings::calls_max`](crate::Settings::calls_max) calls wait on this node.
    #[error("too many calls are waiting on this node")]
    Busy,
    /// The call can never succeed: it is too large, names a key twice, or cannot be encoded.
    #[error("invalid call: {0}")]
    Invalid(String),
    /// The call **was carried out**, but its reply is too large or cannot be encoded, or [`Part::read`](crate::Part::read) has panicked.
    #[error("the call was carried out, but has no reply: {0}")]
    NoReply(String),
    /// The node has ended.
    #[error("the node has stopped")]
    Stopped,
    /// This node was removed from its cluster.
    #[error("this node was removed from the cluster")]
    Removed,
    /// This node and the named one were first started with different lists of founders, so they refuse each other.
    #[error(
        "node {0} belongs to another cluster: all founders need the same list, and later nodes Config::joining; \
             replace the node that was started wrongly by one with a new id and an empty folder"
    )]
    OtherCluster(u64),
}

/// Why a node has stopped taking part: the state of one part would have differed from that of its other copies. Nothing is lost. Start the node
/// again with a version of the program that can go on.
#[derive(Clone, Debug, thiserror::Error)]
#[error("part {part} cannot go on: {why}")]
#[non_exhaustive]
pub struct Broken {
    /// The number of the part.
    pub part: u32,
    /// The cause, such as a panic of the state machine, or a change that it cannot decode.
    pub why: Unreadable,
}

impl PartialEq for Broken {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}
