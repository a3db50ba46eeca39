//! Holding a broadcast back from members that lag.
//!
//! A receiver treats a broadcast as a duplicate if it has received one that is more than [`Received::WINDOW`]
//! numbers ahead. So while a subrange has not acknowledged broadcast 1, the origin sends it those up to 64, and
//! holds back 65 and later ones. The other subranges get them immediately.

use alloc::vec::Vec;

use super::InFlight;
use crate::{
    broadcast::{BroadcastId, Broadcasts, Received, tree},
    context::Context,
    membership::Membership,
};

impl Broadcasts {
    /// Sends the broadcasts that an acknowledgement has brought into the window of its subrange.
    pub(super) fn release_held(&mut self, cx: &mut Context<'_>, membership: &Membership, acked: BroadcastId) {
        for broadcast_id in self.in_flight.held_within_window(acked, self.window.next_number()) {
            let lagging = self.in_flight.lagging_subranges(broadcast_id);
            let Some(delivery) = self.in_flight.deliveries.get_mut(&broadcast_id) else { continue };
            let (held, released): (Vec<_>, Vec<_>) =
                delivery.held.iter().partition(|subrange| subrange.overlaps_any(&lagging));
            delivery.held = held;

            for delegation in tree::pick_delegates(cx, membership.table(), &released) {
                delivery.send(cx, membership, delegation.delegate, delegation.subrange);
            }
        }
    }
}

impl InFlight {
    /// The subranges that must not get this broadcast yet, because they would then discard an earlier one.
    pub(super) fn lagging_subranges(&self, broadcast_id: BroadcastId) -> Vec<BroadcastId> {
        let end = (broadcast_id.number + 1).saturating_sub(Received::WINDOW);
        let mut lagging = Vec::new();
        for (_, delivery) in self.of_origin(broadcast_id, 0..end) {
            lagging.extend_from_slice(&delivery.unacked);
            lagging.extend_from_slice(delivery.confirmation.remaining());
        }
        lagging
    }

    /// The broadcasts that are held back from a subrange, although they are within a window of the oldest one
    /// that it lacks.
    fn held_within_window(&self, subrange: BroadcastId, next_number: u64) -> Vec<BroadcastId> {
        let mut started = self.of_origin(subrange, 0..next_number);
        let oldest = started.find(|(_, delivery)| subrange.overlaps_any(&delivery.unacked));
        let Some((oldest, _)) = oldest else { return Vec::new() };

        let window = self.of_origin(subrange, oldest.number..oldest.number + Received::WINDOW);
        let held = window.filter(|(_, delivery)| subrange.overlaps_any(&delivery.held));
        held.map(|(broadcast_id, _)| *broadcast_id).collect()
    }
}
