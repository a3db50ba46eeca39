//! Detects that requests fetch messages which are only late.
//!
//! If digests overtake a queue, a late original passes for the response to its own request, so the next request
//! follows immediately. Each message is then sent two or three times, and the queue never drains. The sign of
//! that is a duplicate long after its original. Those of probes and of the network usually follow closely.

use alloc::collections::VecDeque;

use quorate_machine::NodeId;

use super::{entry::Origin, loss::IDLE_TICKS_MAX, state::Broadcast};
use crate::Dot;

/// A time in which an origin has sent no new message that was not requested.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Repair {
    /// How many of the origin's messages were delivered at each of the last ticks, oldest first.
    delivered: VecDeque<u64>,
}

impl Repair {
    /// How many were delivered [`IDLE_TICKS_MAX`] ticks ago, if the repair has lasted that long.
    fn delivered_long_ago(&self) -> Option<u64> {
        let is_full = self.delivered.len() > IDLE_TICKS_MAX as usize;
        if is_full { self.delivered.front().copied() } else { None }
    }
}

impl Broadcast {
    /// Advances the repairs by a tick, and ends those that have made no progress.
    pub(super) fn advance_repairs(&mut self) {
        for (origin, mut repair) in core::mem::take(&mut self.repairs) {
            let delivered = self.buffer.delivered().get(&origin);
            if let Some(long_ago) = repair.delivered_long_ago() {
                if long_ago == delivered {
                    continue;
                }
                repair.delivered.pop_front();
            }

            repair.delivered.push_back(delivered);
            self.repairs.insert(origin, repair);
        }
    }

    /// Pauses new requests for a peer's messages if this duplicate is late. A stale copy from the network has the
    /// same effect, so the next pause needs another long repair.
    pub(super) fn note_duplicate(&mut self, from: NodeId, dot: Dot<Origin>) {
        let Some(repair) = self.repairs.get(&dot.actor) else { return };
        let is_late = repair.delivered_long_ago().is_some_and(|delivered| dot.counter.get() <= delivered);
        if is_late && dot.actor.node == from {
            self.repairs.remove(&dot.actor);
            self.note_overtaken(from);
        }
    }
}
