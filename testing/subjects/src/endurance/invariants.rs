//! What must hold after every step, and the situations that random plans must reach.

use std::collections::BTreeMap;

use quorate_sim::{Invariant, Marks, Node, Step, View, invariant};

use super::{Cluster, LOG_BYTES_MAX, Log};

const RETAINED: &str = "the log is kept behind a transfer";
/// A log counts as kept for a transfer if it begins more than this many entries before its snapshot.
const RETAINED_ENTRIES_MIN: u64 = 100;
/// The other marks are the names of the simulator's lasting faults.
pub(super) const MARKS: &[&str] =
    &[RETAINED, "down", "crash loop", "hung process", "slow disk", "hung disk", "send only", "receive only"];

pub(super) fn all<L: Log + 'static>() -> Vec<Box<dyn Invariant<Cluster<L>>>> {
    // The first hash that any node had after each entry.
    let mut chains = BTreeMap::new();
    let same_states = invariant("same states", move |view: &View<'_, Cluster<L>>, step| {
        let Some(server) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        if *chains.entry(server.applied).or_insert(server.chain) == server.chain {
            return Ok(());
        }
        Err(format!("after entry {} {} is in another state than others", server.applied, step.node))
    });

    // A follower holds up to twice the log's limit. For a snapshot transfer, a node may also keep as much as
    // the size of the snapshot plus the limit.
    let bounded_log = invariant("memory is bounded", |view: &View<'_, Cluster<L>>, step| {
        let Some(server) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        let bytes = server.log.progress().log_bytes;
        if bytes <= server.state_bytes + 3 * LOG_BYTES_MAX {
            return Ok(());
        }
        Err(format!("{} holds {bytes} bytes of log for a state of {}", step.node, server.state_bytes))
    });

    vec![same_states, bounded_log]
}

pub(super) fn mark<L: Log + 'static>(
    view: &View<'_, Cluster<L>>,
    step: &Step<'_, Cluster<L>>,
    marks: &mut Marks,
) {
    for fault in view.nodes().iter().filter_map(Node::lasting_fault) {
        marks.hit(fault.name());
    }

    let progress = view.node(step.node).and_then(Node::machine).map(|server| server.log.progress());
    if progress.is_some_and(|progress| progress.first + RETAINED_ENTRIES_MIN < progress.snapshot) {
        marks.hit(RETAINED);
    }
}
