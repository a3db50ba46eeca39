//! The identities with which the nodes of a simulated cluster begin.

use quorate_machine::NodeId;
use quorate_paxos::identity::{ClusterId, Hello, Identity, Peer, Stage, WalId};

/// The WAL of every node in a cluster with fixed voters, so that a random message fits any sender.
pub(crate) const SHARED_WAL: WalId = WalId(7);

/// The identity of node `id` in a cluster that these nodes have just created. `None` for any other node.
pub(crate) fn founded(id: NodeId, initial: &[NodeId]) -> Option<Identity> {
    founded_with(id, initial, |node| WalId(node.0 ^ 0x100))
}

pub(crate) fn founded_with(id: NodeId, initial: &[NodeId], wal_of: fn(NodeId) -> WalId) -> Option<Identity> {
    if !initial.contains(&id) {
        return None;
    }

    let peer = |node| Peer { node, wal: wal_of(node) };
    let initial = initial.iter().copied().map(peer).collect();
    Some(Identity { own: peer(id), stage: Stage::Admitted, cluster: ClusterId(9), initial })
}

/// Whether a disk with this identity has all that `hello` reports.
pub(crate) fn is_on_disk(hello: &Hello, on_disk: Option<&Identity>) -> bool {
    match on_disk {
        Some(identity) => identity.own.wal == hello.wal && identity.stage >= hello.stage,
        None => hello.wal == WalId::ZERO,
    }
}
