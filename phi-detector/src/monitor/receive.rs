use core::time::Duration;

use quorate_machine::{NodeId, OutboxOf};

use super::{
    event::{Event, Refusal},
    peers::Peer,
    state::Monitor,
};
use crate::{Beat, Learned, Model, Sample, Stamp, Threshold, timer_queue::TimerQueue};

impl<M: Model> Monitor<M> {
    /// Records a heartbeat.
    pub(super) fn on_heartbeat(
        &mut self,
        from: NodeId,
        stamp: Option<Stamp>,
        out: &mut OutboxOf<Self>,
    ) -> Result<(), Refusal> {
        let own = self.clock.latest();
        let number = self.peers.number(from).ok_or(Refusal::NotWatched { peer: from })?;
        let (peer, ring) = self.peers.get_mut(number).ok_or(Refusal::NotWatched { peer: from })?;
        if !peer.expects_heartbeats() {
            return Err(Refusal::NotHeard { peer: from });
        }

        let silence_began = peer.last;
        let (beat, silence) = peer.on_heartbeat(own, stamp);
        match beat {
            Beat::Stale => {
                self.counts.stale += 1;
                return Ok(());
            }
            Beat::First => {}
            Beat::Restarted => {
                peer.stats = self.config.model.start(ring);
                let generation = stamp.map_or(0, |stamp| stamp.generation);
                out.emit(Event::Restarted { peer: from, generation });
            }
            Beat::Next { missed } => {
                // The second outage in a row is learned: the peer has become slower.
                let is_outage = self.config.unlearned.is_some_and(|level| peer.level > level);
                peer.skipped_outage = is_outage && !peer.skipped_outage;
                if peer.skipped_outage || !self.clock.no_pause_since(silence_began) {
                    self.counts.unlearned += 1;
                } else {
                    let sample = Sample { interval: silence, missed };
                    match self.config.model.observe(&mut peer.stats, ring, sample) {
                        Learned::AsItIs => {}
                        Learned::Clamped => self.counts.clamped += 1,
                        Learned::Dropped => self.counts.dropped += 1,
                    }
                }
            }
        }
        self.counts.heard += 1;

        // An overdue heartbeat may leave φ above the peer's level.
        let is_still_reached = |level: &u8| {
            let threshold = self.config.levels.get(usize::from(*level));
            threshold.is_some_and(|threshold| self.config.model.horizon(&peer.stats, threshold) == 0)
        };
        if let Some(level) = peer.level.checked_sub(1).filter(|level| !is_still_reached(level)) {
            peer.level = 0;
            out.emit(Event::Trusted { peer: from, level, silence: Duration::from_nanos(silence) });
        }

        let before = peer.due;
        peer.due = due(&self.config.model, &self.config.levels, peer);
        if peer.due < before && before < u64::MAX {
            self.counts.advanced += 1;
        }
        self.reschedule(number, before);
        Ok(())
    }

    /// Call this after the deadline of a peer has changed. Usually it is later, and the timer queue is not
    /// updated unless this peer is its first entry.
    pub(super) fn reschedule(&mut self, number: u32, before: u64) {
        let Some(peer) = self.peers.get(number) else { return };
        if peer.due < before || before == u64::MAX {
            if let Some(due) = peer.due().filter(|due| !self.timers.is_checked_by(number, *due)) {
                self.timers.set(number, due);
            }
        }

        if self.timers.is_unsettled_by(number) {
            self.settle();
        }
    }

    /// The maximum number of timer queue entries that one step corrects or moves. This is enough to move one
    /// entry through all levels.
    pub(super) fn moves_max(&self) -> usize {
        self.config.fires_max.saturating_mul(2 * TimerQueue::LEVELS)
    }

    /// Makes the first entry of the timer queue exact.
    pub(super) fn settle(&mut self) {
        let mut budget = self.moves_max();
        let peers = &self.peers;
        self.timers.settle(&mut budget, |number| peers.get(number).and_then(Peer::due));
    }
}

/// The instant of the peer's next level on the monitor's clock; `u64::MAX` if there is none.
pub(super) fn due<M: Model>(model: &M, levels: &[Threshold], peer: &Peer<M::Stats>) -> u64 {
    if !peer.expects_heartbeats() {
        return u64::MAX;
    }
    let Some(level) = levels.get(usize::from(peer.level)) else { return u64::MAX };
    peer.last.saturating_add(model.horizon(&peer.stats, level))
}
