//! Keeps nodes apart whose machines would misread each other's messages.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

use quorate_machine::NodeId;

/// The name of this node's protocol, and the initial members that have another one.
#[derive(Debug)]
pub(crate) struct Protocol {
    name: &'static [u8],
    founders: BTreeSet<NodeId>,
    others: Mutex<BTreeSet<NodeId>>,
}

impl Protocol {
    pub(crate) fn new(name: &'static str, founders: BTreeSet<NodeId>) -> Self {
        // A notice has one byte for the length of the name.
        let length = name.len().min(u8::MAX.into());
        let name = &name.as_bytes()[..length];
        Self { name, founders, others: Mutex::default() }
    }

    pub(crate) const fn name(&self) -> &'static [u8] {
        self.name
    }

    /// Records a new peer with another protocol. Returns whether the remaining initial members are not a
    /// majority.
    pub(crate) fn is_outvoted_with(&self, peer: NodeId) -> bool {
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.founders.contains(&peer) {
            return false;
        }

        others.insert(peer);
        others.len() * 2 >= self.founders.len()
    }
}
