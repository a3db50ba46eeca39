use quorate_machine::NodeId;

use crate::tell::Errand;

/// A task on the node's agenda. It does nothing if it has become pointless when it is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Task {
    /// Judge the last probe, and begin the next one.
    Probe,
    /// The probed node has not answered in time: ask others to probe it.
    AskOthers { number: u64 },
    /// The target of a probe on behalf of another node has not answered.
    Silent { number: u64 },
    /// Pass on the news.
    Gossip,
    /// Try a node that is gone, and forget those that are gone for long.
    Heal,
    /// A suspect has not objected in time.
    DeclareDead(NodeId),
    /// Ask again for the keys of this node.
    Want(NodeId),
    /// Send again what was told and not confirmed.
    Tell(Errand),
    /// Stop waiting for others to hear the goodbye.
    Leave,
}
