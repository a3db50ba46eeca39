//! A bound on the messages of an idle cluster.

use alloc::collections::{BTreeMap, VecDeque};
use core::time::Duration;

use quorate_machine::{Effect, NodeId, Time};

use crate::{
    invariant::{Invariant, Step, View},
    run::LIVENESS_CHECKS,
    subject::Subject,
};

/// Creates the liveness invariant `idle traffic`: once the cluster has recovered, each healed node sends each
/// other healed node at most this many `messages` per `heartbeat` interval. It finds endless retransmissions
/// and exchanges, which harm no client.
///
/// The rate is measured over a sixteenth of the liveness phase, with allowance for clock drift. With zero
/// `messages`, the nodes must fall silent.
#[doc(alias("quiescence", "message storm"))]
pub fn idle_traffic<S: Subject>(heartbeat: Duration, messages: u32) -> Box<dyn Invariant<S>> {
    Box::new(IdleTraffic { heartbeat, messages, sent: VecDeque::new() })
}

struct IdleTraffic {
    heartbeat: Duration,
    messages: u32,
    /// The recent messages between healed nodes, oldest first.
    sent: VecDeque<SentMessage>,
}

struct SentMessage {
    at: Time,
    from: NodeId,
    to: NodeId,
}

impl IdleTraffic {
    fn drop_expired(&mut self, now: Time, window: Duration) {
        while self.sent.front().is_some_and(|message| now.since(message.at) > window) {
            self.sent.pop_front();
        }
    }

    fn check(&self, window: Duration, drift_ppm: u32) -> Result<(), String> {
        let on_fastest_clock = window.as_nanos() * (1_000_000 + u128::from(drift_ppm)) / 1_000_000;
        // The window may cut one interval at each end.
        let heartbeats = on_fastest_clock / self.heartbeat.as_nanos().max(1) + 2;
        let max = heartbeats.saturating_mul(self.messages.into());
        let mut links = BTreeMap::new();
        for SentMessage { from, to, .. } in &self.sent {
            *links.entry((*from, *to)).or_insert(0_u128) += 1;
        }

        let busiest = links.into_iter().max_by_key(|(_, count)| *count);
        let Some(((from, to), count)) = busiest else { return Ok(()) };
        if count > max {
            return Err(format!(
                "{from} sent {to} {count} messages in {window:?}, but heartbeats explain {max}"
            ));
        }
        Ok(())
    }
}

impl<S: Subject> Invariant<S> for IdleTraffic {
    fn name(&self) -> &'static str {
        "idle traffic"
    }

    fn after(&mut self, view: &View<'_, S>, step: &Step<'_, S>) -> Result<(), String> {
        if !view.core().contains(step.node) {
            return Ok(());
        }

        self.drop_expired(view.now(), view.plan().liveness / LIVENESS_CHECKS);
        for effect in step.effects {
            match effect {
                Effect::Send { to, .. } if view.core().contains(*to) => {
                    self.sent.push_back(SentMessage { at: view.now(), from: step.node, to: *to });
                }
                Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }

        Ok(())
    }

    fn at_rest(&mut self, view: &View<'_, S>) -> Result<(), String> {
        let window = view.plan().liveness / LIVENESS_CHECKS;
        self.drop_expired(view.now(), window);
        self.check(window, view.plan().clocks.drift_ppm)
    }
}
