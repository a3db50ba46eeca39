//! The background work of disks: syncs, acknowledgements, checkpoints.

use core::time::Duration;

use quorate_machine::{Durable, Ticket};

use crate::{
    contract,
    recording::Happening,
    report::Verdict,
    subject::Subject,
    world::{ScheduledEvent, World},
};

/// The longest delay of a repeated acknowledgement.
const REPEAT_DELAY_MAX: Duration = Duration::from_millis(100);

impl<S: Subject> World<'_, S> {
    /// Completes the node's sync, and starts the next one if more records wait.
    pub(crate) fn on_synced(&mut self, index: usize) -> Result<(), Verdict> {
        self.counters.syncs += 1;
        let node = &mut self.nodes[index];
        let acknowledged = match node.disk.end_sync() {
            Ok(acknowledged) => acknowledged,
            Err(error) => return Err(self.fold_failure(index, &error)),
        };
        let id = node.id;
        self.recorder.add(self.now, || Happening::Synced { node: id, upto: acknowledged });
        if node.disk.start_sync() {
            let synced = self.now + node.sync_duration(&self.plan.disk.sync, self.now);
            self.queue.push(synced, ScheduledEvent::Synced { node: index, incarnation: node.incarnation });
        }

        self.acknowledge(index, acknowledged);
        Ok(())
    }

    /// Schedules the acknowledgement of a durable ticket, and sometimes a duplicate of it.
    fn acknowledge(&mut self, index: usize, ticket: Option<Ticket>) {
        let Some(ticket) = ticket else { return };
        let node = &mut self.nodes[index];
        let incarnation = node.incarnation;
        let acknowledged_at = self.now + node.draw(&self.plan.disk.tell);
        self.queue.push(acknowledged_at, ScheduledEvent::Persisted { node: index, incarnation, ticket });
        if node.rng.chance(self.plan.disk.repeat) {
            let repeated_at = acknowledged_at + node.rng.span(Duration::ZERO..REPEAT_DELAY_MAX);
            self.queue.push(repeated_at, ScheduledEvent::Persisted { node: index, incarnation, ticket });
        }
    }

    /// Starts to write a checkpoint if one is due, after checking that it equals the records that it
    /// replaces.
    pub(crate) fn take_checkpoint(&mut self, index: usize) -> Result<(), Verdict> {
        let node = &mut self.nodes[index];
        if !node.disk.wants_checkpoint(self.plan.disk.checkpoint_every) {
            return Ok(());
        }

        let Some(machine) = &node.machine else { return Ok(()) };
        self.counters.checkpoints += 1;

        self.in_machine = true;
        let checkpoint = fold_of_checkpoint(machine);
        self.in_machine = false;

        let (from_checkpoint, from_records) = match (checkpoint, node.disk.fold_of_all()) {
            (Ok(from_checkpoint), Ok(from_records)) => (from_checkpoint, from_records),
            (Err(error), _) | (_, Err(error)) => return Err(self.fold_failure(index, &error)),
        };
        if !self.subject.are_equivalent(&from_checkpoint, &from_records) {
            return Err(self.breached(contract::checkpoint_differs(self.nodes[index].id)));
        }

        let write_time = self.bandwidth.disk.time_for(|| {
            let mut bytes = 0;
            machine.checkpoint(&mut |record| bytes += self.subject.record_bytes(&record));
            bytes
        });

        node.disk.start_checkpoint(from_checkpoint, node.out.issued());
        let done = self.now.max(node.hung_until) + write_time + node.draw(&self.plan.disk.checkpoint);
        self.queue.push(done, ScheduledEvent::Checkpointed { node: index, incarnation: node.incarnation });
        Ok(())
    }

    pub(crate) fn on_checkpointed(&mut self, index: usize) -> Result<(), Verdict> {
        self.counters.checkpoints_done += 1;
        let node = self.nodes[index].id;
        match self.nodes[index].disk.end_checkpoint() {
            Ok(acknowledged) => {
                self.recorder.add(self.now, || Happening::Checkpointed { node, upto: acknowledged });
                self.acknowledge(index, acknowledged);
                Ok(())
            }
            Err(error) => Err(self.fold_failure(index, &error)),
        }
    }
}

/// Applies (*folds*) the records of a machine's checkpoint to an empty image.
pub(crate) fn fold_of_checkpoint<M: Durable>(machine: &M) -> Result<M::Image, M::Error> {
    let mut image = M::Image::default();
    let mut result = Ok(());
    machine.checkpoint(&mut |record| {
        if result.is_ok() {
            result = M::absorb(&mut image, record);
        }
    });
    result.map(|()| image)
}
