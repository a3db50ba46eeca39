//! The addresses through which this node can find the group again, apart from those in the member table.
//!
//! A driver sends to ids. So a message to such an address goes to a *placeholder*, one of the highest ids.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::NodeId;

use super::Status;
use crate::context::Context;

/// This id and all higher ones are placeholders for addresses whose node is not known yet.
pub(crate) const FIRST_PLACEHOLDER: NodeId = NodeId(u64::MAX - 63);
/// How many seed addresses, and how many addresses of forgotten nodes, are kept.
pub(super) const ADDRESSES_MAX: usize = 32;

/// The placeholder for the `nth` seed address.
pub(super) const fn seed_placeholder(nth: usize) -> NodeId {
    NodeId(FIRST_PLACEHOLDER.0 + nth as u64)
}

/// The placeholder for the `nth` address of a forgotten node.
pub(super) const fn forgotten_placeholder(nth: usize) -> NodeId {
    seed_placeholder(ADDRESSES_MAX + nth)
}

/// Two lists without duplicates, each with the most recent address last.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Addresses {
    /// The addresses of `Join` commands.
    seeds: Vec<Bytes>,
    /// The addresses of dead nodes that have no row.
    forgotten: Vec<Bytes>,
}

impl Addresses {
    pub(super) fn seeds(&self) -> &[Bytes] {
        &self.seeds
    }

    pub(super) fn forgotten(&self) -> &[Bytes] {
        &self.forgotten
    }

    pub(super) fn add_seed(&mut self, cx: &mut Context<'_>, address: &Bytes) {
        remember(cx, &mut self.seeds, address);
    }

    /// Keeps the address of a dead node, which may only be behind a partition. A node that has left is not.
    pub(super) fn add_forgotten(&mut self, cx: &mut Context<'_>, status: Status, address: &Bytes) {
        if status == Status::Down {
            remember(cx, &mut self.forgotten, address);
        }
    }
}

/// Appends an address as the most recent one. If the list is full, a random entry is evicted.
fn remember(cx: &mut Context<'_>, addresses: &mut Vec<Bytes>, address: &Bytes) {
    addresses.retain(|known| known != address);
    if addresses.len() == ADDRESSES_MAX {
        addresses.remove(cx.random_index(ADDRESSES_MAX));
    }
    addresses.push(address.clone());
}
