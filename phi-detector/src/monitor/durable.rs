//! Durability and recovery of the node's generation.

use quorate_machine::{Aside, Durable, OutboxOf, Seed, Ticket, Time};
use thiserror::Error;

use super::{
    config::{Config, ConfigError},
    record::{Image, Record, RecordError},
    state::{GenerationState, Monitor, Storage},
};
use crate::Model;

/// Why a node cannot start.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A record cannot follow the previous ones.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The counter of generations is exhausted.
    #[error("there is no generation after {}", u64::MAX)]
    NoMoreLives,
}

impl<M: Model> Durable for Monitor<M> {
    type Config = Config<M>;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Ok(image.absorb(record)?)
    }

    fn recover(config: Config<M>, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        let generation = if image.generation == 0 {
            // After a lost disk, the wall-clock time is above the generation that the peers know.
            seed.unix_nanos().max(1)
        } else {
            image.generation.checked_add(1).ok_or(RecoverError::NoMoreLives)?
        };
        let storage = Storage::Disk { recorded: image.generation };
        Ok(Self::create(config, generation, storage, now)?)
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        if self.recorded > 0 {
            record(Record::Born { generation: self.recorded });
        }
    }
}

impl<M: Model> Monitor<M> {
    /// Persists the generation of this start, if that has not happened yet. No heartbeat is sent before it is
    /// durable.
    pub(super) fn begin(&mut self, now: Time, out: &mut OutboxOf<Self>) -> bool {
        let GenerationState::Unrecorded { has_disk, .. } = self.generation_state else { return false };
        if has_disk {
            self.recorded = self.generation;
            let ticket = out.persist(Record::Born { generation: self.generation });
            self.generation_state = GenerationState::Issued(Aside::new(ticket));
        } else {
            self.generation_state = GenerationState::Durable;
        }

        if self.may_send() {
            self.start_heartbeats(now);
        }
        true
    }

    pub(super) fn on_persisted(&mut self, now: Time, upto: Ticket, out: &OutboxOf<Self>) {
        let GenerationState::Issued(ticket) = &self.generation_state else { return };
        if **ticket > upto || !out.has_issued(upto) {
            return;
        }

        self.generation_state = GenerationState::Durable;
        self.start_heartbeats(now);
    }

    /// Whether heartbeats may be sent.
    pub(super) fn may_send(&self) -> bool {
        matches!(self.generation_state, GenerationState::Durable)
    }
}
