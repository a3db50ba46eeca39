use quorate_machine::{Durable, NodeId, Tag};
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The settings of one node.
#[derive(Clone, Debug)]
pub struct Config<M: Durable> {
    /// The settings of Raft. `applied` is ignored: each start rebuilds the state machine's image from the
    /// snapshot and the log.
    pub raft: quorate_raft::Config,
    /// The settings of the state machine. They must be the same on every node, including its own id.
    pub machine: M::Config,
    /// Returns the tag of the command that an event ends, so that outstanding commands can be reported as
    /// unknown when the instance stops.
    pub tag_of: fn(&M::Event) -> Option<Tag>,
    /// After how many records the log is compacted. A node that is replaying its log finishes that first.
    pub records_max: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<M> {
    /// A message of Raft.
    Log(quorate_raft::Message),
    /// From the state machine to a node outside the cluster, or the other way round.
    Machine(M),
    /// A message from outside the cluster, which a follower forwards to the leader.
    Forwarded {
        /// The original sender.
        from: NodeId,
        /// Its message.
        message: M,
    },
}

/// An event for the local caller, around a state machine's commands `C` and events `E`.
#[derive(Clone, Debug, PartialEq)]
pub enum Event<C, E> {
    /// An event of the instance on this node.
    Machine(E),
    /// The instance has started (`true`) or stopped (`false`) on this node.
    Runs(bool),
    /// The instance does not run on this node, so the command had no effect.
    #[doc(alias = "NotLeader")]
    NotHere {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: C,
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// The instance stopped before it reported an outcome. The command may or may not take effect.
    Unknown {
        /// The caller's tag.
        tag: Tag,
    },
    /// This node cannot read an entry or snapshot, usually because a newer version wrote it. It has stopped,
    /// so that its state does not diverge from the others'. Upgrade and restart it.
    ///
    /// A node that can read the records, but cannot recover the state machine from them, keeps following and
    /// postpones log compaction. It stops when it is elected, or when its log is full. One whose checkpoint has a
    /// [`RecordError`](super::RecordError) also stops when its log is full.
    ///
    /// A node also stops if its committed entries conflict with its leader's log, which
    /// [`RaftNode::last_ignored`](quorate_raft::RaftNode::last_ignored) then reports. Keep its write-ahead log.
    Broken,
}

impl<C, E> Event<C, E> {
    /// The tag of the command that this event ends, if any. `tag_of` returns it for an event of the instance, like
    /// [`Config::tag_of`]: for example, `event.tag(commit::Event::tag)`.
    pub fn tag(&self, tag_of: impl FnOnce(&E) -> Option<Tag>) -> Option<Tag> {
        match self {
            Self::Machine(event) => tag_of(event),
            Self::NotHere { tag, .. } | Self::Unknown { tag } => Some(*tag),
            Self::Runs(_) | Self::Broken => None,
        }
    }
}

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError<E> {
    /// The replicated log cannot be recovered.
    #[error(transparent)]
    Raft(#[from] quorate_raft::RecoverError),
    /// The state machine rejects its settings.
    #[error("the state machine cannot start: {0}")]
    Machine(E),
}
