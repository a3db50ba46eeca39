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
        let name = name.as_bytes().get(..u8::MAX.into()).unwrap_or(name.as_bytes());
        Self { name, founders, others: Mutex::default() }
    }

    pub(crate) const fn name(&self) -> &'static [u8] {
        self.name
    }

    /// Notes a new peer with another protocol. Returns whether the remaining initial members are no majority.
    pub(crate) fn is_outvoted_with(&self, peer: NodeId) -> bool {
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        self.founders.contains(&peer) && {
            others.insert(peer);
            others.len() * 2 >= self.founders.len()
        }
    }
}
