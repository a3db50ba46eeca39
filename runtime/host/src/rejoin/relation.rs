//! Whether a peer belongs to the same bootstrap or restore as this node.
//!
//! The cluster id does not show that, since it is derived from the initial members. And a stamp lets a directory
//! replace another one, so the stamps of another cluster would let its nodes in, and stop those of this one.
//! Directory ids and stamps are random, so two nodes that know the same one have a common history.

use quorate_machine::NodeId;

use super::stamps::Stored;
use crate::{peer_folders::PeerFolders, transport::Notice};

/// What a notice shows about the history of its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    /// The peer's stamps apply to this node's cluster, or neither node has any.
    Related,
    /// Nothing connects the two, and the peer knows this node, which has never rejoined, by another directory.
    Conflicting,
    /// Nothing connects the two yet. That changes if a related peer passes on a stamp that both then know.
    Unknown,
}

impl Relation {
    /// `is_unattached` says that this node has neither a term nor a cluster id, so it has met no member yet.
    pub(super) fn of(
        node: NodeId,
        stored: &Stored,
        folders: &PeerFolders,
        is_unattached: bool,
        peer: NodeId,
        notice: &Notice,
    ) -> Self {
        let reported = &notice.status.stamps;
        if stored.highest.is_empty() && reported.is_empty() {
            return Self::Related;
        }

        let knows_peer = folders.of(peer) == Some(notice.folder);
        let is_known_by_peer = notice.known == Some(folders.own());
        let shares_stamp = reported.iter().any(|(id, stamp)| stored.highest.get(id) == Some(stamp));
        if knows_peer || is_known_by_peer || shares_stamp {
            return Self::Related;
        }

        if stored.own.is_none() && notice.known.is_some() {
            return Self::Conflicting;
        }

        // A new node belongs to the cluster that it meets first. Other joining nodes do not count.
        let has_met_member = !folders.is_empty() && !is_unattached;
        let is_new = !has_met_member && stored.highest.is_empty();
        if is_new && !reported.contains_key(&node) { Self::Related } else { Self::Unknown }
    }
}
