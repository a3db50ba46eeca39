//! No suspicion lasts forever, however poor the local health is.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_gossip::Config;
use quorate_machine::{NodeId, Time};

use super::{Check, Members, Step};

/// An overdue suspicion may outlast this many probe timeouts: one for each final ping, and one because a message that
/// precedes a wake can move the timer just beyond it.
const TIMEOUTS_MAX: u32 = 3;

/// The longest timeout in a group of this size, given the minimum of a small group. It is six times the minimum
/// without confirmations, and poor local health can triple that.
pub(in crate::gossip) fn suspicion_max(min: Duration, nodes: usize) -> Duration {
    let quarters = 4.max(5 * nodes.ilog2() / 4);
    min * quarters / 4 * 6 * 3
}

/// A suspicion that has outlasted the longest timeout.
#[derive(Clone, Copy, Debug)]
struct Overdue {
    /// When it began.
    since: Time,
    /// How many probe timeouts have begun since it became overdue.
    timeouts: u32,
    /// When the last of them ends.
    next_at: Time,
}

#[derive(Clone, Debug)]
pub(super) struct Suspicions {
    min: Duration,
    probe_every: Duration,
    probe_timeout: Duration,
    /// The size of the largest group that the process has been in.
    nodes_max: usize,
    overdue: BTreeMap<NodeId, Overdue>,
}

impl Suspicions {
    pub(super) const fn new(config: &Config, min: Duration) -> Self {
        Self {
            min,
            probe_every: config.probe_every,
            probe_timeout: config.probe_timeout,
            nodes_max: 1,
            overdue: BTreeMap::new(),
        }
    }

    /// Checks a step after which the process still runs. It counts wakes, because the process may be frozen.
    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        self.nodes_max = self.nodes_max.max(members.count() + 1);
        if !step.is_wake() {
            return Ok(());
        }

        // The process examines an extended suspicion once per probe interval.
        let limit = suspicion_max(self.min, self.nodes_max) + self.probe_every;
        for (id, since) in members.suspected_since() {
            if step.now < since + limit {
                // It may have been overdue in a smaller group.
                self.overdue.remove(&id);
                continue;
            }

            let first = Overdue { since, timeouts: 0, next_at: step.now };
            let overdue =
                self.overdue.get(&id).copied().filter(|known| known.since == since).unwrap_or(first);
            if step.now < overdue.next_at {
                continue;
            }

            ensure!(overdue.timeouts < TIMEOUTS_MAX, "it has suspected {id} for {:?}", step.now.since(since));
            let next =
                Overdue { since, timeouts: overdue.timeouts + 1, next_at: step.now + self.probe_timeout };
            self.overdue.insert(id, next);
        }
        Ok(())
    }
}
