//! The limits of step names, which both saga simulations draw, and a count of the running calls to check them.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Clock, Rng, Time};
use quorate_sim::Plan;
use quorate_txn::saga::{Key, Step};

pub(super) const NAME: &str = "step names keep their limits";

/// Whether steps may have limits in this run. In the others, calls compete only for the slots of their node.
pub(super) const fn has_limits(plan: &Plan) -> bool {
    plan.seed % 3 == 1
}

/// The `running_max` of some step names in one plan.
#[derive(Debug, Default)]
pub(super) struct Limits(BTreeMap<&'static str, usize>);

impl Limits {
    /// Gives about half of these names a limit from 1 to `max`.
    pub(super) fn draw(names: &[&'static str], max: u64, rng: &mut Rng) -> Self {
        let mut limits = BTreeMap::new();
        for name in names {
            if rng.below(2) == 0 {
                limits.insert(*name, 1 + usize::try_from(rng.below(max)).unwrap_or(0));
            }
        }
        Self(limits)
    }

    pub(super) fn of(&self, name: &str) -> usize {
        self.0.get(name).copied().unwrap_or(usize::MAX)
    }

    /// Gives a step the limit of this name, if there is one.
    pub(super) fn apply(&self, name: &str, step: Step) -> Step {
        match self.0.get(name) {
            Some(limit) => step.running_max(*limit),
            None => step,
        }
    }
}

/// The calls that a node has made since its start, and that have neither a response nor timed out.
#[derive(Debug)]
pub(super) struct RunningCalls {
    /// A node's time stands still while its clock is behind an earlier reading.
    clock: Clock,
    calls: BTreeMap<Key, Call>,
}

#[derive(Debug)]
struct Call {
    step: &'static str,
    times_out_at: Time,
}

impl RunningCalls {
    pub(super) fn new(now: Time) -> Self {
        Self { clock: Clock::starting(now), calls: BTreeMap::new() }
    }

    pub(super) fn advance(&mut self, local: Time) {
        let now = self.clock.advance(local);
        self.calls.retain(|_, call| call.times_out_at > now);
    }

    pub(super) fn on_response(&mut self, key: Key) {
        self.calls.remove(&key);
    }

    /// Counts a new call, and checks that it does not exceed the limit.
    pub(super) fn on_run(
        &mut self,
        key: Key,
        step: &'static str,
        timeout: Duration,
        limit: usize,
    ) -> Result<(), String> {
        self.calls.insert(key, Call { step, times_out_at: self.clock.latest() + timeout });

        let running = self.calls.values().filter(|call| call.step == step).count();
        if running > limit {
            return Err(format!("with {key}, {running} calls of {step} run, but its limit is {limit}"));
        }
        Ok(())
    }
}
