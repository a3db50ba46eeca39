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
use quorate_machine::NodeId;

use super::{
    Membership, Status,
    addresses::{forgotten_placeholder, seed_placeholder},
};
use crate::{context::Context, timer::Timer};

/// Each range of ranks is this many times as long as the one before.
const GROWTH: usize = 4;

impl Membership {
    /// Pings some lost addresses. It first forgets the nodes that have been gone for long, and returns them.
    #[must_use]
    pub(crate) fn on_heal_due(&mut self, cx: &mut Context<'_>) -> Vec<NodeId> {
        cx.timers.add(cx.now + cx.config.heal_every, Timer::Heal);
        let forgotten = self.forget_old(cx);
        self.reconnect(cx);
        forgotten
    }

    /// Pings one seed address and a sample of the lost addresses.
    pub(super) fn reconnect(&mut self, cx: &mut Context<'_>) {
        let seeds = self.addresses.seeds();
        let nth = cx.random_index(seeds.len());
        if let Some(address) = seeds.get(nth).cloned() {
            self.reconnect_to(cx, seed_placeholder(nth), address);
        }

        let down = self.down_by_recency();
        let lost = down.len() + self.addresses.forgotten().len();
        let mut first = 0;
        let mut length = 1;
        while first < lost {
            let rank = first + cx.random_index(length.min(lost - first));
            self.ping_lost(cx, &down, rank);
            first += length;
            length = length.saturating_mul(GROWTH);
        }
    }

    /// The dead nodes, most recent first. Nodes that have left cannot be behind a partition.
    fn down_by_recency(&self) -> Vec<NodeId> {
        let is_down = |id: NodeId| self.table.get(id).is_some_and(|row| row.status == Status::Down);
        let mut down: Vec<_> = self.departed.iter().filter(|&(id, _)| is_down(id)).collect();
        down.sort_by_key(|&(_, since)| Reverse(since));
        down.into_iter().map(|(id, _)| id).collect()
    }

    /// The addresses of forgotten nodes rank after the nodes that are down.
    fn ping_lost(&mut self, cx: &mut Context<'_>, down: &[NodeId], rank: usize) {
        if let Some(row) = down.get(rank).and_then(|id| self.table.get(*id)) {
            self.reconnect_to(cx, row.id, row.address.clone());
            return;
        }

        let nth = rank.saturating_sub(down.len());
        if let Some(address) = self.addresses.forgotten().iter().rev().nth(nth).cloned() {
            self.reconnect_to(cx, forgotten_placeholder(nth), address);
        }
    }

    /// Writes raise this node's version, which would revive it at a member whose responses it cannot receive.
    /// So a publisher sends its initial version. If the response arrives, later messages have the current
    /// one.
    pub(super) fn reconnect_to(&mut self, cx: &mut Context<'_>, id: NodeId, address: Bytes) {
        let mut own = self.own_update();
        if own.keys > 0 && own.status.is_live() && !self.is_address_of_member(&address) {
            own.version.number = 0;
            own.keys = 0;
        }
        self.ping_at(cx, id, address, own);
    }

    pub(super) fn is_address_of_member(&self, address: &Bytes) -> bool {
        self.table.rows().iter().any(|row| row.address == *address && row.status.is_live())
    }
}
