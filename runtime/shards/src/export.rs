//! The requests with which an operator reads whole shards. None of them changes a log.
//!
//! A copy of a shard's state stays on the node that made it until it is fetched, so it survives elections and
//! moves. That node is its *holder*. A *session* is one backup, or one read of a shard, and has the id of its
//! first call. Each request may be duplicated or delayed.

use bytes::Bytes;
use quorate_machine::NodeId;
use serde::{Deserialize, Serialize};

use crate::id::{CallId, GroupId};

#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Export {
    pub(crate) call: CallId,
    pub(crate) step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Step {
    /// For the shard's leader, which replies with a [`Description`] once a quorum has confirmed it.
    Leader(Query),
    /// For the node that has the copies of a session.
    Holder { node: NodeId, session: CallId, action: Action },
}

/// A request to the leader of a shard. All but [`Query::Status`] wait while the shard splits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Query {
    /// Only describes the shard.
    Status,
    /// Describes the shard once it is not splitting.
    Describe,
    /// Copies the state. The id of this call is that of the session.
    Copy,
    /// Pauses writes on the leader's node, and waits until no key is locked. Copies the state if the applied
    /// index is `at`.
    Capture { session: CallId, at: Option<u64> },
}

/// A request to the holder of a session's copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Action {
    /// The reply is a [`Chunk`], or `None` if the copy is gone.
    Fetch { offset: usize },
    /// Ends the pause.
    Resume,
    /// Ends the pause, and drops the copies.
    EndBackup,
    /// Drops the copy that [`Query::Copy`] has made.
    EndRead,
}

/// A shard as its leader sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Description {
    pub(crate) call: CallId,
    pub(crate) leader: NodeId,
    pub(crate) applied: u64,
    pub(crate) bytes: u64,
    pub(crate) has_locks: bool,
    /// The first key after the shard's range.
    pub(crate) end: Option<Bytes>,
    /// The shard that starts at `end`, or the next id if keys are hashed.
    pub(crate) next: Option<GroupId>,
    /// Whether the leader's node still pauses writes for the backup.
    pub(crate) is_paused: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Chunk {
    /// The applied index and the hash of the whole copy. A node that has lost a copy may make another one for
    /// a duplicate request, and chunks of the two must not be mixed.
    pub(crate) applied: u64,
    pub(crate) hash: u64,
    pub(crate) bytes: Bytes,
    pub(crate) is_last: bool,
}

impl Step {
    /// Whether this continues work that has begun. It must pass even if paused writes fill `calls_max`.
    pub(crate) const fn is_urgent(self) -> bool {
        !matches!(self, Self::Leader(Query::Status | Query::Copy))
    }
}
