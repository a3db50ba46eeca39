//! Recognizes a documented limit: a removed node that keeps running can split the group. A node that does not know of
//! the removal installs its snapshot, and then neither that node nor the others can install each other's snapshots.

use quorate_machine::NodeId;
use quorate_sim::View;

use super::group::Group;

/// Whether two nodes each lack a message that is only in the other's snapshot, and one of them has removed the sender of
/// the message that it lacks.
pub(crate) fn is_caused_by_a_removed_node(view: &View<'_, Group>) -> bool {
    for member in view.core().iter() {
        for misled in view.core().iter() {
            let senders = senders_of_dropped_messages(view, misled, member);
            let is_misled = senders.iter().any(|sender| has_removed(view, member, *sender));
            if is_misled && !senders_of_dropped_messages(view, member, misled).is_empty() {
                return true;
            }
        }
    }
    false
}

/// The senders of the messages that `ahead` has only in its snapshot, and that `behind` has not delivered.
fn senders_of_dropped_messages(view: &View<'_, Group>, ahead: NodeId, behind: NodeId) -> Vec<NodeId> {
    let node = |id| view.node(id).expect("it is in the core");
    let delivered = |id| node(id).machine().expect("the core runs").delivered();

    let mut senders = Vec::new();
    for range in delivered(ahead).diff(delivered(behind)) {
        let range = range.cloned();
        let stored = node(ahead).image().entries().filter(|entry| range.contains(&entry.dot)).count();
        if (stored as u64) < range.len() {
            senders.push(range.actor.node);
        }
    }
    senders
}

/// A snapshot does not report the removals that it includes, so any node's report counts.
fn has_removed(view: &View<'_, Group>, member: NodeId, sender: NodeId) -> bool {
    let was_removed = view.nodes().iter().any(|node| node.app().removed.contains(&sender));
    was_removed && view.node(member).is_some_and(|node| !node.app().members.contains(&sender))
}
