use alloc::{collections::BTreeMap, vec::Vec};

use quorate_machine::NodeId;

use super::entry::{Content, Entry, Origin};
use crate::Dot;

/// The group's membership, as an add-wins set. Nodes that have delivered the same messages have the same
/// members.
///
/// For each node it keeps the changes that no later change has seen. The node is a member if one of these
/// adds it. So if an addition and a removal are concurrent, the addition wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Members {
    #[cfg_attr(feature = "serde", serde(with = "crate::serial::tree"))]
    changes: BTreeMap<NodeId, Vec<Change>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
struct Change {
    /// The message that made the change; `None` for an initial member.
    by: Option<Dot<Origin>>,
    admits: bool,
}

impl Members {
    pub(super) fn initial(founders: &[NodeId]) -> Self {
        let founder = |node: &NodeId| (*node, Vec::from([Change { by: None, admits: true }]));
        Self { changes: founders.iter().map(founder).collect() }
    }

    /// Whether the node is a member.
    pub fn contains(&self, node: NodeId) -> bool {
        self.changes.get(&node).is_some_and(|changes| any_admits(changes))
    }

    /// Whether the node is a member, or has been removed.
    pub(super) fn knows(&self, node: NodeId) -> bool {
        self.changes.contains_key(&node)
    }

    /// Whether no change has been applied.
    pub(super) fn are_initial(&self) -> bool {
        self.changes.values().flatten().all(|change| change.by.is_none())
    }

    /// The members, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = NodeId> {
        self.changes.iter().filter(|(_, changes)| any_admits(changes)).map(|(node, _)| *node)
    }

    /// Applies a delivered message, if it is a membership change.
    pub(super) fn apply(&mut self, entry: &Entry) {
        let (node, admits) = match &entry.payload {
            Content::Payload(_) => return,
            Content::Admit(node) => (*node, true),
            Content::Remove(node) => (*node, false),
        };

        // The new change replaces those that it causally follows, and the initial membership.
        let changes = self.changes.entry(node).or_default();
        let follows = |dot: &Dot<Origin>| entry.after.contains(dot) || dot.actor == entry.dot.actor;
        changes.retain(|change| change.by.as_ref().is_some_and(|by| !follows(by)));
        changes.push(Change { by: Some(entry.dot), admits });
        changes.sort();
    }
}

fn any_admits(changes: &[Change]) -> bool {
    changes.iter().any(|change| change.admits)
}
