//! The replicated state: the seat bookings.

use std::collections::BTreeMap;

use quorate_service::{SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};
use serde::{Deserialize, Serialize};

/// Seats are numbered from 1 to this.
const SEATS: u32 = 500;

#[derive(Default)]
pub(crate) struct Hall {
    /// The name for each booked seat.
    pub(crate) booked: BTreeMap<u32, String>,
}

/// Stored in the log: add new commands at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Book { seat: u32, name: String },
    Free { seat: u32 },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reply {
    Done,
    /// The seat is already booked.
    Taken,
    /// The seat is free.
    NotBooked,
    NoSuchSeat,
}

impl StateMachine for Hall {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command) -> Reply {
        match command {
            Command::Book { seat, .. } if !(1..=SEATS).contains(&seat) => Reply::NoSuchSeat,
            Command::Book { seat, .. } if self.booked.contains_key(&seat) => Reply::Taken,
            Command::Book { seat, name } => {
                self.booked.insert(seat, name);
                Reply::Done
            }
            Command::Free { seat } => match self.booked.remove(&seat) {
                Some(_) => Reply::Done,
                None => Reply::NotBooked,
            },
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.booked);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.booked)
    }
}
