//! Recounts the slots of the node and the calls of each name, from the states of the model's calls.

use std::collections::BTreeMap;

use quorate_txn::saga::executor::Run;

use super::{
    super::marks,
    Model,
    call::{Call, State},
    saga::Phase,
};

/// The calls of the steps with one name.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    slots: usize,
    /// It includes the calls that run without a slot.
    running: usize,
    /// The input since which its oldest queued call has waited.
    queued_since: Option<u64>,
}

fn slots_taken(usages: &BTreeMap<&str, Usage>) -> usize {
    usages.values().map(|usage| usage.slots).sum()
}

impl Model {
    fn usages(&self) -> BTreeMap<&'static str, Usage> {
        let mut usages = BTreeMap::<_, Usage>::new();
        for saga in self.sagas.values() {
            for (step, call) in &saga.calls {
                let usage = usages.entry(saga.steps[*step].name).or_default();
                usage.slots += usize::from(matches!(call.state, State::InSlot { .. }));
                usage.running += usize::from(call.is_running());
                if let State::Queued { since } = call.state {
                    usage.queued_since = Some(usage.queued_since.map_or(since, |other| other.min(since)));
                }
            }
        }
        usages
    }

    /// The lowest limit that a fixed plan or an open saga has for this name.
    fn limit(&self, name: &str) -> usize {
        let mut limits = Vec::new();
        for design in self.designs.iter().filter(|design| design.is_fixed()) {
            limits.extend(design.act(name).and_then(|act| act.settings.running_max));
        }
        for saga in self.sagas.values().filter(|saga| saga.phase != Phase::Ended) {
            let steps = saga.steps.iter().filter(|step| step.name == name);
            limits.extend(steps.filter_map(|step| step.settings.running_max));
        }
        limits.into_iter().min().unwrap_or(usize::MAX)
    }

    pub(super) fn check_run(&mut self, run: &Run) {
        let key = run.key;
        let Some(&call) = self.call(key) else { panic!("{key} is called, but it is not open") };
        let is_due = matches!(call.state, State::Queued { .. } | State::BackoffOrQueued { .. });
        assert!(is_due, "{key} is called at {:?}, but it is {call:?}", self.cx.now);

        let usages = self.usages();
        assert!(slots_taken(&usages) < self.cx.config.running_max, "{key} exceeds the slots: {usages:?}");
        assert!(usages[run.step].running < self.limit(run.step), "{key} exceeds its limit: {usages:?}");
        self.check_fairness(run, &call, &usages);

        let saga = self.sagas.get_mut(&key.saga.number).expect("the call is open");
        saga.on_run(run, &mut self.cx);
    }

    /// Of the calls that have waited, one of the name with the fewest slots runs first. Among those, new actions run
    /// in order of age. A retry or a compensation may have the earlier place of its step.
    fn check_fairness(&mut self, run: &Run, call: &Call, usages: &BTreeMap<&str, Usage>) {
        let State::Queued { since } = call.state else { return };
        if since == self.cx.inputs {
            return;
        }

        let own = usages[run.step];
        let is_new_action = !call.undo && !call.may_have_run();
        if is_new_action {
            assert_eq!(own.queued_since, Some(since), "{} overtakes a call of its name", run.key);
        }

        for (name, other) in usages {
            if other.queued_since.is_some() && other.running < self.limit(name) {
                assert!(own.slots <= other.slots, "{} takes the slot of {name}: {usages:?}", run.key);
                if own.slots < other.slots {
                    self.cx.mark(marks::SHARED_FAIRLY);
                } else if is_new_action {
                    assert!(Some(since) <= other.queued_since, "{} overtakes a call of {name}", run.key);
                }
            }
        }
    }

    pub(super) fn check_no_call_waits_needlessly(&mut self) {
        let usages = self.usages();
        if slots_taken(&usages) >= self.cx.config.running_max {
            return;
        }

        for (name, usage) in &usages {
            if usage.queued_since.is_some() {
                assert!(usage.running >= self.limit(name), "a call of {name} waits needlessly: {usages:?}");
                self.cx.mark(marks::LIMITED);
            }
        }
    }
}
