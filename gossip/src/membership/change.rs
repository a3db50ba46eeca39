//! A change of another node's row, as membership returns it for keys and broadcasts.

use quorate_machine::NodeId;

use crate::message::Body;

/// What an update has changed. The table already has the new row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) id: NodeId,
    /// The member that has sent the update, or this node if it is its own conclusion.
    pub(crate) source: NodeId,
    pub(crate) channel: Channel,
    /// Whether the table had a row for this very process.
    pub(crate) is_same_process: bool,
    pub(super) was_live: bool,
    pub(super) is_live: bool,
    /// A departed node that was forgotten to make space for the row.
    pub(crate) evicted: Option<NodeId>,
}

impl Change {
    /// Whether a member has only a new version, or has become a suspect.
    pub(crate) const fn stays_up(&self) -> bool {
        self.was_live && self.is_live && self.is_same_process
    }

    /// Whether a member has died, has left, or was replaced by a new process.
    pub(crate) const fn has_gone(&self) -> bool {
        self.was_live && !self.stays_up()
    }

    /// Whether a process has become a member.
    pub(crate) const fn has_come_up(&self) -> bool {
        self.is_live && !self.stays_up()
    }
}

/// How an update has reached this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Channel {
    /// An update, or a conclusion of this node. It is disseminated further.
    Gossip,
    /// A row of another member's table. It is not disseminated, since every node runs its own anti-entropy.
    AntiEntropy,
    /// Such a row, after its process has responded to an indirect probe.
    Verified,
}

impl Channel {
    /// The channel of the updates that accompany this body.
    pub(crate) const fn of(body: &Body) -> Self {
        if matches!(body, Body::Synced { .. }) { Self::AntiEntropy } else { Self::Gossip }
    }
}
