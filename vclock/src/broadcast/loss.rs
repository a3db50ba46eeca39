//! Loss detection: which missing messages are lost, and which are only queued.
//!
//! A sender's digest follows its messages on the link, so those that it names and that have not arrived are
//! lost. Another member's digest proves nothing, because that member's link may just be ahead. It counts
//! only if the sender's link delivers nothing new, or is far behind.
//!
//! On some transports, digests overtake messages. While that happens, the sender's digest proves nothing either.

use alloc::collections::BTreeMap;
use core::{
    hash::{Hash, Hasher},
    num::NonZeroU64,
};

use quorate_machine::NodeId;

use super::{
    entry::{Origin, limit},
    request::RANGE_MIN,
    state::Broadcast,
};
use crate::{Dot, VClock};

/// After this many ticks without progress, a node stops waiting for a peer and asks the others.
pub(super) const IDLE_TICKS_MAX: u32 = 10;
/// By how many ticks a sender's link may lag behind the other members' digests.
const LAG_TICKS_MAX: u32 = 20;

/// A link on which new messages have arrived recently.
#[derive(Clone, Debug, Default, Hash)]
struct ActiveLink {
    /// The ticks since the last new message.
    idle_ticks: u32,
    /// The counter of the peer's latest message that any member was known to have, `lag_ticks` ago.
    awaited: u64,
    lag_ticks: u32,
    /// The counter of the peer's latest message at the last tick, according to its own digests.
    sent: u64,
    /// Whether such a digest has overtaken the last message that arrived without a request. A late
    /// duplicate sets it too.
    is_overtaken: bool,
}

/// Decides at each tick which missing messages count as lost.
#[derive(Clone, Debug, Default)]
pub(super) struct LossDetector {
    /// The messages that any member was known to have at the last tick.
    announced: VClock<Origin>,
    overdue: VClock<Origin>,
    active_links: BTreeMap<NodeId, ActiveLink>,
}

impl LossDetector {
    /// The messages that count as lost if they have not arrived.
    pub(super) fn overdue(&self) -> &VClock<Origin> {
        &self.overdue
    }

    /// Notes that a peer's link is active, and that digests overtake its messages.
    pub(super) fn note_overtaken(&mut self, peer: NodeId) {
        let link = self.active_links.entry(peer).or_default();
        link.idle_ticks = 0;
        link.is_overtaken = true;
    }

    pub(super) fn digest_links(&self, mut hasher: &mut dyn Hasher) {
        self.active_links.hash(&mut hasher);
    }

    pub(super) fn digest_clocks(&self, mut hasher: &mut dyn Hasher) {
        (&self.announced, &self.overdue).hash(&mut hasher);
    }
}

impl Broadcast {
    pub(super) fn note_new_data(&mut self, from: NodeId, dot: Dot<Origin>) {
        if self.requests.is_requested(&dot) {
            self.repairs.start(dot.actor);
            return;
        }

        if dot.actor.node == from {
            self.repairs.end(dot.actor);
        }

        let link = self.losses.active_links.entry(from).or_default();
        link.idle_ticks = 0;
        link.is_overtaken = dot.actor.node == from && dot.counter.get() <= link.sent;
    }

    /// The last message of an origin that may count as lost while its link is active.
    fn last_overdue(&self, origin: Origin, link: &ActiveLink) -> u64 {
        if link.is_overtaken {
            return 0;
        }

        // Nothing has arrived for a whole interval, so the end of a burst is probably lost.
        if link.idle_ticks > 1 {
            return link.sent;
        }

        // This digest may be the first to overtake messages, so only a few beyond the received ones count.
        let first = Dot { actor: origin, counter: NonZeroU64::MIN };
        let last = Dot { actor: origin, counter: NonZeroU64::MAX };
        let latest = self.store.stored().range(first..=last).next_back();
        let stored = latest.map_or(0, |(dot, _)| dot.counter.get());
        let received = stored.max(self.buffer.delivered().get(&origin));
        link.sent.min(received.saturating_add(RANGE_MIN))
    }

    /// Updates `overdue` at a tick. A message gets at least one interval, since a digest may overtake it.
    pub(super) fn detect_losses(&mut self, known: VClock<Origin>) {
        self.losses.overdue.clone_from(&self.losses.announced);
        self.losses.overdue.meet(&known);

        for (peer, mut link) in core::mem::take(&mut self.losses.active_links) {
            link.idle_ticks += 1;
            if link.idle_ticks > IDLE_TICKS_MAX {
                continue;
            }

            let origin = self.origin_of(peer);
            let sent = self.delivered_by(peer, origin);
            link.sent = sent;
            if sent >= link.awaited {
                link.awaited = known.get(&origin);
                link.lag_ticks = 0;
            }
            if link.lag_ticks < LAG_TICKS_MAX {
                link.lag_ticks += 1;
                let last = self.last_overdue(origin, &link);
                limit(&mut self.losses.overdue, origin, last);
            }
            self.losses.active_links.insert(peer, link);
        }

        self.losses.announced = known;
    }
}
