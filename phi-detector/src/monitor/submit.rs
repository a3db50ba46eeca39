//! Commands from the local caller.

use core::time::Duration;

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    event::{Command, Duty, Event, Refusal},
    state::Monitor,
};
use crate::Model;

impl<M: Model> Monitor<M> {
    pub(super) fn on_command(&mut self, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        let done = match command {
            Command::Watch { peer, duty } => self.watch(now, peer, duty),
            Command::Forget { peer } => self.forget(peer),
            Command::Heartbeat { peer, stamp } => self.on_heartbeat(peer, stamp, out),
            Command::Paused { span } => self.paused(now, span),
        };
        out.emit(match done {
            Ok(()) => Event::Done { tag },
            Err(refusal) => Event::Refused { tag, command, refusal },
        });
    }

    fn watch(&mut self, now: Time, peer: NodeId, duty: Duty) -> Result<(), Refusal> {
        if peer == self.config.id {
            return Err(Refusal::Own);
        }

        let own = self.clock.own_now();
        let number = match self.peers.number(peer) {
            Some(number) => number,
            None if self.peers.len() >= self.config.peers_max => {
                return Err(Refusal::TooMany { max: self.config.peers_max });
            }
            None => {
                let max = self.config.peers_max;
                let number = self.peers.insert(peer, &self.config.model, own);
                self.timers.reserve(self.peers.entries());
                number.ok_or(Refusal::TooMany { max })?
            }
        };

        self.set_duty(now, number, Some(duty));
        Ok(())
    }

    /// Changes the duty of a peer.
    fn set_duty(&mut self, now: Time, number: u32, duty: Option<Duty>) {
        let Some((peer, _)) = self.peers.get_mut(number) else { return };
        let before = core::mem::replace(&mut peer.duty, duty);
        if peer.expects_heartbeats() != before.is_some_and(Duty::expects_heartbeats) {
            // The monitor starts or stops expecting heartbeats.
            let old_timer = peer.timer_at();
            self.extras.remove(number);
            self.peers.renew(number, &self.config.model, self.clock.own_now());
            if let Some((peer, _)) = self.peers.get_mut(number) {
                peer.schedule(&self.config, self.stall);
            }
            self.reschedule(number, old_timer);
        }

        let sends = duty.is_some_and(Duty::beats);
        let was_sending = before.is_some_and(Duty::beats);
        match &mut self.beats {
            Some(schedule) if sends && !was_sending => schedule.add(now, number),
            Some(schedule) if was_sending && !sends => schedule.remove(number),
            Some(_) | None => {}
        }
    }

    fn forget(&mut self, peer: NodeId) -> Result<(), Refusal> {
        let number = self.peers.number(peer).ok_or(Refusal::NotWatched { peer })?;
        self.set_duty(Time::ZERO, number, None);
        self.timers.remove(number);
        self.peers.remove(peer);
        self.settle();
        Ok(())
    }

    fn paused(&mut self, now: Time, span: Duration) -> Result<(), Refusal> {
        let max = self.clock.awake(now);
        let undetected = self.clock.undetected(now, span);
        if undetected > max {
            return Err(Refusal::TooLong { span, max });
        }

        // The backlog of a short pause takes only a short time to read.
        let grace = self.config.stall.map_or(Duration::ZERO, |stall| stall.min(span));
        self.clock.pause(now, undetected, grace);
        Ok(())
    }
}
