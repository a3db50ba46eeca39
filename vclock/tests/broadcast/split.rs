//! Recognizes a documented limit: a removed node can split the group if it keeps sending, or if its messages were not yet
//! stable. A node that does not know of the removal installs the removed node's snapshot, and must then reject the members'.

use quorate_machine::NodeId;
use quorate_sim::View;
use quorate_vclock::broadcast::Broadcast;

use super::{group::Group, removal};

/// Whether this node and a member each lack a message that is only in the other's snapshot, and the member has removed the
/// sender of the message that it lacks.
pub(crate) fn is_split_off(view: &View<'_, Group>, id: NodeId) -> bool {
    // These schedules remove only a dead node, whose snapshot no other node can fetch.
    if removal::is_scheduled(view.plan()) {
        return false;
    }

    view.core().iter().any(|member| {
        // A node need not agree with one that it has removed, so that is no reason to exempt it.
        if has_removed(machine(view, id), member) {
            return false;
        }

        let senders = senders_of_dropped_messages(view, id, member);
        let has_removed_sender = senders.iter().any(|sender| has_removed(machine(view, member), *sender));
        has_removed_sender && !senders_of_dropped_messages(view, member, id).is_empty()
    })
}

fn machine<'a>(view: &View<'a, Group>, id: NodeId) -> &'a Broadcast {
    view.node(id).and_then(|node| node.machine()).expect("all nodes of the core run")
}

/// The senders of the messages that `ahead` has only in its snapshot, and that `behind` has not delivered.
fn senders_of_dropped_messages(view: &View<'_, Group>, ahead: NodeId, behind: NodeId) -> Vec<NodeId> {
    let disk = view.node(ahead).expect("it is in the core").image();
    let ahead = machine(view, ahead);

    let mut senders = Vec::new();
    for range in ahead.delivered().diff(machine(view, behind).delivered()) {
        let range = range.cloned();
        // Dropped messages stay on disk until the next sync.
        let dropped = ahead.status().base;
        let stored =
            disk.entries().filter(|entry| range.contains(&entry.dot) && !dropped.contains(&entry.dot));
        if (stored.count() as u64) < range.len() {
            senders.push(range.actor.node);
        }
    }
    senders
}

/// Only the stored form of a membership distinguishes a removed node from one whose admission has not been delivered.
fn has_removed(machine: &Broadcast, node: NodeId) -> bool {
    let stored = serde_json::to_value(machine.members()).expect("a membership can be serialized");
    let is_known = stored["changes"].get(node.0.to_string()).is_some();
    is_known && !machine.members().contains(node)
}
