//! The inputs and claims for the property tests that are specific to Paxos.

#[path = "../../cluster/script.rs"]
mod common;

use quorate_paxos::{
    log::{Body, Config, Index, Message},
    synod::Ballot,
};
use quorate_sim::laws::Names;

use super::Cluster;

const GOLDEN: &str = "tests/golden/log.hex";
/// How many times `log_bytes_max` a node's log may take.
const LOG_FACTOR: usize = 3;
const MIXES_ID_INTO_SEED: bool = false;
const BAD_SETTINGS: &[fn(&mut Config)] = &[|config| {
    let other = quorate_machine::NodeId(config.id.0 + 1);
    config.voters = quorate_quorum::Voters::joint([config.id], [other]).expect("distinct ids");
}];

/// Ballots are ordered by node, so nodes cannot be renamed.
const fn names() -> Option<Names<Cluster>> {
    None
}

/// Whether a new node may send this message only after a sync, because it carries a ballot, a promise,
/// entries or the number of the node's incarnation.
fn needs_sync(message: &Message) -> bool {
    match message.body {
        Body::Prepare
        | Body::Promised { .. }
        | Body::Accept { .. }
        | Body::Forward { .. }
        | Body::AskRead { .. } => true,
        Body::Accepted { upto } => upto > Index::ZERO || message.ballot > Ballot::ZERO,
        _ => false,
    }
}

/// Whether the second copy of a drawn message can reveal that it contradicts an earlier one.
pub(super) const fn may_contradict(_: &Message) -> bool {
    false
}
