//! Detects that requests fetch messages which are only late.
//!
//! If digests overtake a queue, a late original passes for the response to its own request, so the next request
//! follows immediately. Each message is then sent two or three times, and the queue never drains. The sign of
//! that is a duplicate long after its original. Those of probes and of the network usually follow closely.

use alloc::collections::{BTreeMap, VecDeque};

use quorate_machine::NodeId;

use super::{entry::Origin, loss::IDLE_TICKS_MAX, state::Broadcast};
use crate::{Dot, VClock};

/// A time in which an origin has sent no new message that was not requested.
#[derive(Clone, Debug, Default, Hash)]
struct Repair {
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

/// The origins whose new messages all arrive while they are requested.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Repairs {
    by_origin: BTreeMap<Origin, Repair>,
}

impl Repairs {
    /// Starts a repair, unless the origin has one.
    pub(super) fn start(&mut self, origin: Origin) {
        self.by_origin.entry(origin).or_default();
    }

    pub(super) fn end(&mut self, origin: Origin) {
        self.by_origin.remove(&origin);
    }

    pub(super) fn clear(&mut self) {
        self.by_origin.clear();
    }

    /// Advances the repairs by a tick, and ends those that have made no progress.
    pub(super) fn advance(&mut self, delivered: &VClock<Origin>) {
        for (origin, mut repair) in core::mem::take(&mut self.by_origin) {
            let delivered = delivered.get(&origin);
            if let Some(long_ago) = repair.delivered_long_ago() {
                if long_ago == delivered {
                    continue;
                }
                repair.delivered.pop_front();
            }

            repair.delivered.push_back(delivered);
            self.by_origin.insert(origin, repair);
        }
    }

    /// Whether this message was delivered long ago, and its origin's repair has lasted since then.
    fn is_late(&self, dot: Dot<Origin>) -> bool {
        let Some(repair) = self.by_origin.get(&dot.actor) else { return false };
        repair.delivered_long_ago().is_some_and(|delivered| dot.counter.get() <= delivered)
    }
}

impl Broadcast {
    /// Pauses new requests for a peer's messages if this duplicate is late. A stale copy from the network has the
    /// same effect, so the next pause needs another long repair.
    pub(super) fn note_duplicate(&mut self, from: NodeId, dot: Dot<Origin>) {
        if self.repairs.is_late(dot) && dot.actor.node == from {
            self.repairs.end(dot.actor);
            self.losses.note_overtaken(from);
        }
    }
}
