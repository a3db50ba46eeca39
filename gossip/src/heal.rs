//! Partition healing: a node regularly pings some addresses that it has lost. If one responds, both sides
//! learn each other's members.
//!
//! A node cannot distinguish an unreachable member from a dead one, and in an old group nearly all lost
//! members are dead. So it ranks the addresses, the most recently lost first, and pings one from each of the
//! ranges 0, 1..5, 5..21, and so on. How often an address is tried depends only on how many were lost after
//! it, and the number of pings is logarithmic.

use alloc::vec::Vec;
use core::cmp::Reverse;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Time};

use crate::{
    claim::Status,
    member_table::Row,
    membership::{ADDRESSES_MAX, FIRST_PLACEHOLDER},
    node::Gossip,
    timer::Timer,
};

/// Each range of ranks is this many times as long as the one before.
const GROWTH: usize = 4;

impl Gossip {
    pub(crate) fn on_heal_due(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.timers.add(now + self.config.heal_every, Timer::Heal);
        self.forget_old(now);
        self.reconnect(out);
    }

    /// Pings one seed address and a sample of the lost addresses.
    pub(crate) fn reconnect(&mut self, out: &mut OutboxOf<Self>) {
        let pick = self.pick(self.seed_addresses.len());
        if let Some(address) = self.seed_addresses.get(pick).cloned() {
            self.reconnect_to(NodeId(FIRST_PLACEHOLDER.0 + pick as u64), address, out);
        }

        let down = self.down_by_recency();
        let lost = down.len() + self.forgotten.len();
        let mut first = 0;
        let mut length = 1;
        while first < lost {
            let rank = first + self.pick(length.min(lost - first));
            self.ping_lost(&down, rank, out);
            first += length;
            length = length.saturating_mul(GROWTH);
        }
    }

    /// The dead nodes, most recent first. Nodes that have left cannot be behind a partition.
    fn down_by_recency(&self) -> Vec<NodeId> {
        let is_down = |id: NodeId| self.table.get(id).is_some_and(|row| row.status == Status::Down);
        let mut down: Vec<_> = self.gone.iter().filter(|(id, _)| is_down(**id)).collect();
        down.sort_by_key(|(_, gone)| Reverse(gone.since));
        down.into_iter().map(|(id, _)| *id).collect()
    }

    /// The addresses of forgotten nodes rank after the nodes that are down.
    fn ping_lost(&mut self, down: &[NodeId], rank: usize, out: &mut OutboxOf<Self>) {
        if let Some(row) = down.get(rank).and_then(|id| self.table.get(*id)) {
            self.reconnect_to(row.id, row.address.clone(), out);
            return;
        }

        let nth = rank.saturating_sub(down.len());
        if let Some(address) = self.forgotten.iter().rev().nth(nth).cloned() {
            self.reconnect_to(NodeId(FIRST_PLACEHOLDER.0 + (ADDRESSES_MAX + nth) as u64), address, out);
        }
    }

    /// Writes raise this node's version, which would revive it at a member whose responses it cannot receive.
    /// So a publisher sends its initial version. If the response arrives, later messages have the current
    /// one.
    fn reconnect_to(&mut self, id: NodeId, address: Bytes, out: &mut OutboxOf<Self>) {
        let mut own = self.own();
        let is_live = |row: &Row| row.address == address && row.status.is_live();
        if own.keys > 0 && own.status.is_live() && !self.table.rows().iter().any(is_live) {
            own.version.number = 0;
            own.keys = 0;
        }
        self.ping_at(id, address, own, out);
    }

    /// A random index into a list of this length.
    fn pick(&mut self, length: usize) -> usize {
        usize::try_from(self.rng.below(length as u64)).unwrap_or(0)
    }
}
