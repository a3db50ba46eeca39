use std::hash::Hasher;

use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Time};

/// Reports each input. It stores a command, and sets its deadline to that many nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Probe {
    pub(crate) records: Vec<u64>,
    pub(crate) deadline: Option<Time>,
    pub(crate) seed: u64,
    pub(crate) expects_checkpoints: bool,
}

impl Machine for Probe {
    type Message = u64;
    type Command = u64;
    type Record = u64;
    type Event = InputOf<Self>;

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { command, .. } => {
                self.records.push(command);
                self.deadline = Some(Time::from_nanos(command));
                out.persist(command);
            }
            Input::Receive { from, message } => out.send(from, message + 1),
            Input::Wake => self.deadline = None,
            Input::Persisted(_) => {}
        }
        out.emit(input);
    }

    fn receive_partial(&mut self, _: Time, from: NodeId, out: &mut OutboxOf<Self>) {
        out.send(from, 0);
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        for record in &self.records {
            hasher.write_u64(*record);
        }
    }
}

impl Durable for Probe {
    /// Whether it is valid.
    type Config = bool;
    type Image = Vec<u64>;
    type Error = &'static str;

    fn absorb(image: &mut Vec<u64>, record: u64) -> Result<(), &'static str> {
        if record == 0 {
            return Err("corrupt");
        }
        image.push(record);
        Ok(())
    }

    fn recover(is_valid: bool, records: Vec<u64>, seed: Seed, _: Time) -> Result<Self, &'static str> {
        if is_valid { Ok(Self { records, seed: seed.number(), ..Self::default() }) } else { Err("invalid") }
    }

    fn checkpoint(&self, record: &mut dyn FnMut(u64)) {
        self.records.iter().copied().for_each(record);
    }

    fn expect_checkpoints(&mut self) {
        self.expects_checkpoints = true;
    }
}
