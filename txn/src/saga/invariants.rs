//! What debug builds check after each step: the counts of the slots, limits, queues and stages equal their recounts,
//! each call is in its queue or has a timer, and no call waits while it could run. So an idle node has nothing in use.

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    call::State,
    executor::Executor,
    open::{AfterSync, Open, Shared},
    slots::Queue,
};

/// No more items than this are scanned, so that the cost of a step does not grow with the backlog.
const SCAN_MAX: usize = 96;

impl Executor {
    pub(super) fn check_invariants(&self) {
        let Shared { slots, agenda, .. } = &self.shared;
        assert!(!self.open.is_empty() || slots.taken() + slots.waiting == 0, "an idle node has calls");
        if !self.is_small() {
            return;
        }

        self.check_slots();
        self.check_queues();
        for saga in self.open.values() {
            saga.check_progress(&self.shared);
            if let Some(id) = &saga.id {
                assert_eq!(self.ids.open(id), Some(saga.name.number), "the saga of the id {id:?}");
            }
        }

        let first_due = self.open.values().filter_map(|saga| *saga.due).min();
        assert_eq!(agenda.deadline(), first_due, "the agenda and the timers of the sagas");
    }

    fn is_small(&self) -> bool {
        let Shared { slots, after_sync, .. } = &self.shared;
        let items =
            self.plans.len() + self.open.len() + after_sync.len() + slots.queues.len() + slots.waiting;
        let steps = self.open.values().map(|saga| saga.steps.len() + saga.compiled.limits.len());
        items <= SCAN_MAX && items + steps.sum::<usize>() <= SCAN_MAX
    }

    /// For each step name, the running calls and the limits.
    fn recount(&self) -> BTreeMap<&'static str, Queue> {
        let mut recount = BTreeMap::<_, Queue>::new();
        for saga in self.open.values() {
            for (step, progress) in saga.steps.iter().enumerate() {
                let Some(call) = &progress.call else { continue };
                let queue = recount.entry(saga.name_of(step)).or_default();
                queue.taken += usize::from(matches!(call.state, State::Running(_)));
                queue.slow += usize::from(matches!(call.state, State::Slow(_)));
            }
        }

        let fixed = self.plans.values().filter(|compiled| compiled.plan.is_fixed());
        for compiled in fixed.chain(self.open.values().map(|saga| &saga.compiled)) {
            for (name, limit) in &compiled.limits {
                *recount.entry(name).or_default().limits.entry(*limit).or_default() += 1;
            }
        }
        recount
    }

    fn check_slots(&self) {
        let Shared { slots, config, .. } = &self.shared;
        let mut recount = self.recount();
        let mut taken = 0;
        for (name, queue) in &slots.queues {
            let expected = recount.remove(name).unwrap_or_default();
            assert_eq!((queue.taken, queue.slow), (expected.taken, expected.slow), "the calls of {name}");
            assert_eq!(queue.limits, expected.limits, "the limits of {name}");
            taken += queue.taken;

            if !queue.waiting.is_empty() && slots.taken() < config.running_max {
                let is_at_limit = queue.limits.keys().any(|limit| queue.taken + queue.slow >= *limit);
                assert!(is_at_limit, "a call of {name} waits although it could run");
            }
        }

        assert_eq!(slots.taken(), taken, "the slots and their recount");
        for (name, rest) in recount {
            assert!(rest.taken + rest.slow == 0 && rest.limits.is_empty(), "the queue of {name} is lost");
        }
    }

    fn check_queues(&self) {
        let slots = &self.shared.slots;
        let mut entries = Vec::new();
        for (name, queue) in &slots.queues {
            assert!(queue.waiting.iter().is_sorted_by_key(|call| call.arrival), "{name} is out of order");
            entries.extend(queue.waiting.iter().map(|call| call.saga));
        }
        assert_eq!(slots.waiting, entries.len(), "the queued calls and their recount");

        let mut abandoned = entries.len();
        for (number, saga) in &self.open {
            let queued = entries.iter().filter(|entry| *entry == number).count();
            assert_eq!(saga.queued, queued, "the queued calls of {}", saga.name);
            abandoned -= queued;
        }
        assert_eq!(slots.abandoned, abandoned, "the abandoned calls and their recount");
    }
}

impl Open {
    fn check_progress(&self, shared: &Shared) {
        let number = self.name.number;
        let unsynced = shared.after_sync.iter().filter(|unsynced| unsynced.number == number);
        let mut awaited =
            unsynced.filter(|unsynced| !matches!(unsynced.action, AfterSync::Repeat(_))).count();
        for (step, progress) in self.steps.iter().enumerate() {
            let Some(call) = &progress.call else { continue };
            let can_go_on = match call.state {
                State::Blocked => continue,
                State::Queued => {
                    let queue = &shared.slots.queues[self.name_of(step)];
                    queue.waiting.iter().any(|entry| entry.saga == number && entry.step == step)
                }
                State::Running(at) | State::Slow(at) | State::Pending(at) | State::Backoff(at) => {
                    self.due.is_some_and(|due| due <= at)
                }
            };
            assert!(can_go_on, "step {step} of {} has no queue entry or timer: {call:?}", self.name);
            assert_eq!(call.undo, self.outstanding == 0, "the direction of step {step} of {}", self.name);
            awaited += 1;
        }

        assert!(awaited > 0, "{} waits for neither a call nor a record", self.name);
        if self.outstanding > 0 || (self.has_started() && !self.is_compensating) {
            assert_eq!(self.outstanding, awaited, "what the stage of {} waits for", self.name);
        }
    }
}
