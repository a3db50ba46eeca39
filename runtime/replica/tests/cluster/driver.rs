//! A wrapper that does what a driver does besides feeding a state machine: it has its own way to start the
//! state machine, and it may write checkpoints.

use core::{hash::Hasher, ops::Deref};

use quorate_machine::{Durable, InputOf, Machine, OutboxOf, Seed, Time};
use quorate_raft::Image;

use super::options::Options;

/// A state machine whose configuration contains the function that starts it. This lets a simulated cluster
/// prepare a node's state from its image. The options say whether it expects checkpoints.
#[derive(Clone, Debug)]
pub(crate) struct Driven<M>(M);

pub(crate) type Recover<M> = Box<dyn FnOnce(Image, Seed, Time) -> Result<M, <M as Durable>::Error>>;
pub(crate) type Start<M> = (Options, Recover<M>);

impl<M> Deref for Driven<M> {
    type Target = M;

    fn deref(&self) -> &M {
        &self.0
    }
}

impl<M: Machine> Machine for Driven<M> {
    type Message = M::Message;
    type Command = M::Command;
    type Record = M::Record;
    type Event = M::Event;

    fn step(&mut self, now: Time, input: InputOf<M>, out: &mut OutboxOf<M>) {
        self.0.step(now, input, out);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        self.0.digest(hasher);
    }
}

impl<M: Durable<Image = Image>> Durable for Driven<M> {
    type Config = Start<M>;
    type Image = Image;
    type Error = M::Error;

    fn absorb(image: &mut Image, record: M::Record) -> Result<(), M::Error> {
        M::absorb(image, record)
    }

    fn recover((options, recover): Start<M>, image: Image, seed: Seed, now: Time) -> Result<Self, M::Error> {
        let mut machine = recover(image, seed, now)?;
        if options.expects_checkpoints {
            machine.expect_checkpoints();
        }
        Ok(Self(machine))
    }

    fn checkpoint(&self, record: &mut dyn FnMut(M::Record)) {
        self.0.checkpoint(record);
    }
}

/// Whether a checkpoint describes the same node as the records that it replaces. If the node expects
/// checkpoints, the checkpoint may have a later snapshot in place of the entries which that snapshot covers.
pub(crate) fn are_equivalent(checkpoint: &Image, records: &Image) -> bool {
    let covered = checkpoint.base.index.distance_from(records.base.index);
    let later_entries = records.entries.iter().skip(usize::try_from(covered).unwrap_or(usize::MAX));
    let hard_state = |image: &Image| (image.incarnation, image.term, image.vote);
    let snapshot_index = |image: &Image| image.snapshot.as_ref().map(|snapshot| snapshot.last.index);
    hard_state(checkpoint) == hard_state(records)
        && checkpoint.last() == records.last()
        && checkpoint.entries.iter().eq(later_entries)
        && snapshot_index(checkpoint) >= snapshot_index(records)
}
