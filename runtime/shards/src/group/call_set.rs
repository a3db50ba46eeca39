use std::collections::BTreeMap;

use quorate_machine::NodeId;

use crate::{id::CallId, queue_map::QueueMap};

/// A set of calls. It has a queue for each node, since the calls of one node mostly come and go in order.
#[derive(Clone, Default)]
pub(super) struct CallSet {
    /// No queue is empty.
    by_node: BTreeMap<NodeId, QueueMap<CallId, ()>>,
    len: usize,
}

impl CallSet {
    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn contains(&self, call: CallId) -> bool {
        self.by_node.get(&call.node).is_some_and(|calls| calls.get(call).is_some())
    }

    /// Returns whether the call is new.
    pub(super) fn insert(&mut self, call: CallId) -> bool {
        let is_new = self.by_node.entry(call.node).or_default().insert(call, ());
        self.len += usize::from(is_new);
        is_new
    }

    pub(super) fn remove(&mut self, call: CallId) {
        let Some(calls) = self.by_node.get_mut(&call.node) else { return };
        self.len -= usize::from(calls.remove(call).is_some());
        if calls.is_empty() {
            self.by_node.remove(&call.node);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &CallId> {
        self.by_node.values().flat_map(QueueMap::iter).map(|(call, ())| call)
    }
}
