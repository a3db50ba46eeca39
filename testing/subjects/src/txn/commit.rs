//! Nodes of two-phase commit in a [`Lab`].

use quorate_machine::{Lab, NodeId};
use quorate_txn::commit::{Commit, Config, Image, Wal, WalId};

/// The id of each WAL that [`new_disk`] returns.
pub const WAL: WalId = WalId(0x0123_4567_89ab_cdef);

/// A disk whose WAL has just been created.
pub fn new_disk(node: NodeId) -> Image {
    Image { own: Some(Wal { node, id: WAL }), ..Image::default() }
}

/// A lab in which each node has started from a [`new_disk`]. No time has passed yet.
pub fn started_lab(configs: impl IntoIterator<Item = Config>) -> Lab<Commit> {
    let mut lab = Lab::new();
    for config in configs {
        lab.replace_disk(config.id, new_disk(config.id));
        lab.start(config.id, config).expect("valid settings");
    }
    lab
}
