use core::time::Duration;

use quorate_machine::{OutboxOf, Time};

use super::{event::Event, pause::OwnTime, peers::Peer, state::Monitor};
use crate::Model;

impl<M: Model> Monitor<M> {
    /// Checks the overdue peers, and reports all levels that have been reached, in the order in which they
    /// were. Returns whether it has checked a peer.
    pub(super) fn fire(&mut self, now: Time, out: &mut OutboxOf<Self>) -> bool {
        let mut budget = self.moves_max();
        let mut reported = 0;
        let mut has_checked = false;
        while reported < self.config.fires_max {
            let Some(number) = self.expired(now, &mut budget) else { return has_checked };
            let awaits_check = self.peers.get(number).is_some_and(Peer::awaits_check);
            if !awaits_check && !self.clock.is_in_grace() {
                self.reach(number, out);
                reported += 1;
                continue;
            }

            // A check moves a timer.
            let Some(left) = budget.checked_sub(1) else { return has_checked };
            budget = left;
            self.check(number);
            has_checked = true;
        }

        self.settle();
        has_checked
    }

    /// The peer with the first timer, if that has expired.
    fn expired(&mut self, now: Time, budget: &mut usize) -> Option<u32> {
        let peers = &self.peers;
        let (at, number) = self.timers.settle(budget, |number| peers.get(number).and_then(Peer::timer))?;
        let at = self.clock.expiry(OwnTime(at))?;
        (at <= now).then_some(number)
    }

    /// Moves a peer to its next level.
    fn reach(&mut self, number: u32, out: &mut OutboxOf<Self>) {
        let Some(id) = self.peers.id(number) else { return };
        let Some((peer, _)) = self.peers.get_mut(number) else { return };
        let Some(threshold) = self.config.levels.get(usize::from(peer.level)) else { return };
        let silence = Duration::from_nanos(self.config.model.timeout(&peer.stats, threshold));
        out.emit(Event::Reached { peer: id, level: peer.level, silence });
        self.counts.reached += 1;

        peer.level += 1;
        peer.schedule(&self.config, self.stall);
        match peer.timer() {
            Some(at) => self.timers.set(number, at),
            None => self.timers.remove(number),
        }
    }
}
