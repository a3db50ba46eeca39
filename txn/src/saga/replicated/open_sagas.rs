//! A copy of the log's sagas, from which any node builds an executor.

use alloc::{collections::BTreeMap, vec::Vec};

use quorate_machine::{NodeId, Seed, Time};

use super::{entry::Retried, log::Log};
use crate::saga::{Config, Executor, Image, RecoverError, executor::Status};

/// A copy of the open sagas, which can be examined while the log goes on.
#[derive(Clone, Debug)]
pub struct OpenSagas {
    image: Image,
    nodes: BTreeMap<u64, NodeId>,
    retried: BTreeMap<(u64, u32), Retried>,
}

impl Log {
    /// Copies the open sagas.
    pub fn open_sagas(&self) -> OpenSagas {
        let image = Image { sagas: self.image.sagas.clone(), ..Image::default() };
        OpenSagas { image, nodes: self.nodes.clone(), retried: self.retried.clone() }
    }

    /// Copies all that a new owner needs.
    pub(super) fn for_owner(&self) -> OpenSagas {
        OpenSagas { image: self.image.clone(), nodes: self.nodes.clone(), retried: BTreeMap::new() }
    }
}

impl OpenSagas {
    /// Their states, oldest first. A call shows the attempts that have failed under the current owner.
    ///
    /// # Errors
    /// If one of them does not fit the plans of `config`.
    pub fn list(mut self, config: Config) -> Result<Vec<Status>, RecoverError> {
        let mut retried = core::mem::take(&mut self.retried);
        let executor = self.into_executor(config, &Seed::from_parts(0, 0), Time::ZERO)?;

        let mut sagas: Vec<_> = executor.list().collect();
        for call in sagas.iter_mut().flat_map(|saga| &mut saga.calls) {
            if let Some(retried) = retried.remove(&(call.key.saga.number, call.key.step)) {
                call.attempts = retried.attempts;
                call.is_stuck = retried.is_stuck;
                call.last_error = Some(retried.error);
            }
        }
        Ok(sagas)
    }

    /// Each saga keeps its idempotency keys, and new ones get `config.id`.
    pub(super) fn into_executor(
        self,
        config: Config,
        seed: &Seed,
        now: Time,
    ) -> Result<Executor, RecoverError> {
        let owner = config.id;
        let node_of = |number| self.nodes.get(&number).copied().unwrap_or(owner);
        let mut executor = Executor::recover_with_nodes(config, self.image, seed, now, node_of)?;

        // The owner's id makes the keys unique, and the log records it for each saga.
        executor.first_number = 1;
        executor.is_id_recorded = true;
        Ok(executor)
    }
}
