use quorate_machine::{Durable, NodeId, Tag};
use quorate_raft::ClusterId;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::Failure;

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

/// A command of a local caller, around a state machine's commands `C`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Command<C> {
    /// A command for the instance on this node.
    Machine(C),
    /// Create a new cluster, as [`Command::NewCluster`](crate::Command::NewCluster) of a replica does. It ends in
    /// [`Event::Done`] or [`Event::Failed`].
    #[doc(alias("bootstrap", "initialize"))]
    NewCluster,
    /// Replace the lost write-ahead log of this voter, as [`Command::ReplaceVoterWal`](crate::Command::ReplaceVoterWal) of a
    /// replica does. Only the leader accepts this. It ends in [`Event::Done`] or [`Event::Failed`].
    #[doc(alias = "lost disk")]
    ReplaceVoterWal(NodeId),
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<M> {
    /// A message of Raft.
    Log(quorate_raft::Message),
    /// From the state machine to a node outside the cluster, or the other way round.
    Machine(M),
    /// A message from outside the cluster, which a follower forwards to the leader, in a cluster with the id zero.
    Forwarded {
        /// The original sender.
        from: NodeId,
        /// Its message.
        message: M,
    },
    /// The same in any other cluster.
    ForwardedIn {
        /// The follower's cluster.
        cluster: ClusterId,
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
        /// The leader, if known. Otherwise [`RaftNode::waiting`](quorate_raft::RaftNode::waiting) may say why.
        leader: Option<NodeId>,
    },
    /// The instance stopped before it reported an outcome. The command may or may not take effect.
    Unknown {
        /// The caller's tag.
        tag: Tag,
    },
    /// A [`Command::NewCluster`] or [`Command::ReplaceVoterWal`] has succeeded.
    Done {
        /// The caller's tag.
        tag: Tag,
    },
    /// Such a command has failed, or its outcome is unknown. It is safe to submit it again. A command for the instance fails
    /// only with [`Failure::LogFull`].
    Failed {
        /// The caller's tag.
        tag: Tag,
        /// The reason.
        failure: Failure,
    },
    /// This node cannot read an entry or snapshot, usually because a newer version wrote it. It has stopped,
    /// so that its state does not diverge from the others'. Log
    /// [`OnLeader::read_error`](super::OnLeader::read_error), and upgrade and restart the node.
    ///
    /// A node that can read the records, but cannot recover the state machine from them, keeps following and
    /// postpones log compaction. It stops when it is elected, or when its log is full.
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
            Self::NotHere { tag, .. }
            | Self::Unknown { tag }
            | Self::Done { tag }
            | Self::Failed { tag, .. } => Some(*tag),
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
