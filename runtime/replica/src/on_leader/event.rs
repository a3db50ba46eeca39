use quorate_machine::{Durable, NodeId, Tag};
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The settings of one node.
#[derive(Clone, Debug)]
pub struct Config<M: Durable> {
    /// The settings of Raft. `applied` is ignored: each start rebuilds the machine's image from the snapshot and the log.
    pub raft: quorate_raft::Config,
    /// The settings of the machine. They must be the same on every node, the machine's own id included.
    pub machine: M::Config,
    /// Which command an event of the machine answers, so that the others can be reported as unknown when the instance ends.
    pub tag_of: fn(&M::Event) -> Option<Tag>,
    /// After how many records the log is compacted. A node that is replaying its log finishes that first.
    pub records_max: u64,
}

/// A message between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message<M> {
    /// Of the replicated log.
    Log(quorate_raft::Message),
    /// From the machine to a node outside, or the other way round.
    Machine(M),
    /// From a node outside. The receiver leads, and the sender doesn't.
    Forwarded {
        /// The node outside.
        from: NodeId,
        /// What it has sent.
        message: M,
    },
}

/// An event for the local caller, around a machine's commands `C` and events `E`.
#[derive(Clone, Debug, PartialEq)]
pub enum Event<C, E> {
    /// The machine's instance on this node says something.
    Machine(E),
    /// The instance begins or ends here.
    Runs(bool),
    /// The machine does not run on this node, so the command had no effect.
    NotHere {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: C,
        /// Who leads, if that is known.
        leader: Option<NodeId>,
    },
    /// The instance has ended before it answered. The command may or may not take effect.
    Unknown {
        /// The caller's tag.
        tag: Tag,
    },
    /// This node cannot read an entry or snapshot, mostly because a newer version wrote it. It takes no part any more, so that it does
    /// not go on with another state than the others. Upgrade and restart it.
    Broken,
}

/// Why a node cannot be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError<E> {
    /// The replicated log cannot be recovered.
    #[error(transparent)]
    Raft(#[from] quorate_raft::RecoverError),
    /// The machine refuses its settings.
    #[error("the machine cannot begin: {0}")]
    Machine(E),
}
