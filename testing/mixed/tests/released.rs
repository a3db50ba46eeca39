//! The nodes of the last release.

#[path = "both/mod.rs"]
mod both;

use released_machine as machine;
use released_paxos as paxos;
use released_raft as raft;

pub use self::both::{describe, start};
use crate::{node::Start, settings::Protocol};

/// The release does this under `on_leader`.
fn prepare_raft(node: &mut raft::RaftNode, start: &Start) {
    if start.settings.protocol == Protocol::FixedRaft {
        node.leave_members_unrecorded();
    }
}
