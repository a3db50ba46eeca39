//! What a peer of 0.1.13 needs. It cannot decode a membership that names a write-ahead log (WAL), so it would stop
//! following its leader at the first addition of a node.

use quorate_machine::NodeId;
use quorate_raft::Members;

use crate::{Change, Failure};

/// Checks that every member that stays can follow `change`, although `earlier_peers` run 0.1.13. The replacement of a WAL
/// both adds and removes its node.
///
/// # Errors
/// [`Failure::NotUpgraded`].
pub fn check_upgraded(change: &Change, members: &Members, earlier_peers: &[NodeId]) -> Result<(), Failure> {
    let stays = |id: &NodeId| members.addresses().contains_key(id) && !change.remove.contains(id);
    let names_wal = change.add.iter().any(|(id, _)| !stays(id));
    match earlier_peers.iter().find(|peer| stays(peer)) {
        Some(peer) if names_wal => Err(Failure::NotUpgraded { node: peer.0 }),
        _ => Ok(()),
    }
}
