//! What the executor must say about itself between two steps.

use quorate_machine::Machine;
use quorate_txn::saga::executor::{Executor, Key, Status};

use super::{
    Model,
    call::Call,
    saga::{OpenSaga, Phase},
};

impl Model {
    pub(in super::super) fn check_queries(&self, node: &Executor) {
        assert_eq!(node.open(), self.sagas.len(), "the number of open sagas");

        let started: Vec<_> = self.sagas.values().filter(|saga| saga.phase != Phase::Starting).collect();
        let listed: Vec<_> = node.list().collect();
        assert_eq!(listed.len(), started.len(), "the node lists {listed:?}");
        for (saga, status) in started.iter().zip(&listed) {
            assert!(saga.has_status(status), "{status:?} is not the status of {saga:#?}");
        }

        let calls = listed.iter().flat_map(|status| &status.calls);
        let stuck: Vec<Key> = calls.filter(|call| call.is_stuck).map(|call| call.key).collect();
        assert_eq!(node.stuck().collect::<Vec<_>>(), stuck);

        self.check_deadline(node);
        self.check_outcomes(node);
    }

    /// The deadline may be early while sagas are open.
    fn check_deadline(&self, node: &Executor) {
        let deadline = node.deadline();
        if self.cx.inputs == 0 {
            assert_eq!(deadline, Some(self.cx.now), "a new process must be woken immediately");
            return;
        }

        assert!(deadline.is_none() || !self.sagas.is_empty(), "an idle node has a timer");
        let calls = self.sagas.values().flat_map(|saga| saga.calls.values());
        if let Some(latest) = calls.filter_map(Call::deadline).min() {
            assert!(deadline.is_some_and(|at| at <= latest), "the deadline {deadline:?} misses {latest:?}");
        }
    }
}

impl OpenSaga {
    fn has_status(&self, status: &Status) -> bool {
        let has_calls = self.calls.iter().zip(&status.calls).all(|((step, call), listed)| {
            listed.key == self.key(*step, call.undo)
                && listed.step == self.steps[*step].name
                && listed.index == self.steps[*step].index
                && listed.attempts == call.attempts
                && listed.is_stuck == call.is_stuck
                && listed.last_error.as_ref() == self.last_errors.get(step)
        });

        status.saga == self.id
            && status.id == self.caller_id
            && status.plan == self.plan
            && status.input == self.input
            && status.stage == self.stage
            && status.is_compensating == (self.phase != Phase::Running)
            && status.calls.len() == self.calls.len()
            && has_calls
    }
}
