//! The guarantees of the callers' ids, which hold across restarts. They follow from the events and the true time alone.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_txn::saga::executor::{Failure, Outcome, SagaId};

#[derive(Debug, Default)]
pub(super) struct IdOracle {
    /// The latest saga of each id.
    owners: BTreeMap<String, Owner>,
    /// The id of each saga.
    ids: BTreeMap<SagaId, String>,
    /// The shortest time for which any process so far had to remember an outcome.
    retention: Option<Duration>,
}

#[derive(Debug)]
struct Owner {
    saga: SagaId,
    /// Its first outcome, and the time of that.
    end: Option<(Outcome, Duration)>,
}

impl IdOracle {
    pub(super) fn allow_retention(&mut self, retention: Duration) {
        self.retention = Some(self.retention.map_or(retention, |before| before.min(retention)));
    }

    /// An id gets another saga only after its outcome has been remembered for long enough.
    pub(super) fn on_started(&mut self, id: &str, saga: SagaId, now: Duration) {
        assert_eq!(self.ids.entry(saga).or_insert_with(|| id.to_owned()), id, "{saga} has two ids");

        if let Some(owner) = self.owners.get(id) {
            if owner.saga == saga {
                return;
            }

            let Some((_, ended_at)) = owner.end else {
                panic!("{id} has the open sagas {} and {saga}", owner.saga)
            };
            assert!(owner.saga < saga, "{id} returns to {saga}");
            assert!(now.checked_sub(ended_at) >= self.retention, "{id} is forgotten too early");
        }
        self.owners.insert(id.to_owned(), Owner { saga, end: None });
    }

    /// No restart changes the outcome, or loses its reason.
    pub(super) fn on_ended(&mut self, id: &str, saga: SagaId, outcome: &Outcome, now: Duration) {
        // A crash can precede `Started` although the saga is durable.
        self.on_started(id, saga, now);
        assert_ne!(*outcome, Err(Failure::Unrecorded), "the reason of {id} is lost");

        let owner = self.owners.get_mut(id).expect("the id has a saga");
        let (first, _) = owner.end.get_or_insert_with(|| (outcome.clone(), now));
        assert_eq!(first, outcome, "{id} has two outcomes");
    }
}
