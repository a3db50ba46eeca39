//! The replicated state: the seat bookings.

use std::collections::BTreeMap;

use quorate_service::{SnapshotError, SnapshotReader, SnapshotWriter, StateMachine};
use serde::{Deserialize, Serialize};

/// The latest version that this program can apply. Read `docs/upgrading.md` before you change a type here.
pub(crate) const VERSION: u32 = 1;
/// Seats are numbered from 1 to this.
const SEATS: u32 = 500;

pub(crate) struct Hall {
    /// The version of the state. Only a command may raise it: until then, a node can be rolled back.
    enabled: u32,
    /// The name for each booked seat.
    pub(crate) booked: BTreeMap<u32, String>,
}

impl Default for Hall {
    fn default() -> Self {
        Self { enabled: 1, booked: BTreeMap::new() }
    }
}

/// Stored in the log, so keep the names of its variants and fields.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    Book { seat: u32, name: String },
    Free { seat: u32 },
}

/// Stored in the sessions, so keep the names of its variants.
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

    /// The version is the second value, because the snapshots of earlier builds have only the bookings.
    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.booked);
        to.write(&self.enabled);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        // An error waits until the version is known, which may explain it.
        let booked = from.read();
        let has_version = from.clone().take(1).is_ok();
        let enabled = if has_version { from.read()? } else { 1 };

        if enabled > VERSION {
            let why =
                format!("the data needs version {enabled} of this program, but this is version {VERSION}");
            return Err(SnapshotError::because(why));
        }

        *self = Self { enabled, booked: booked? };
        Ok(())
    }
}

#[test]
fn reads_a_snapshot_without_a_version() -> Result<(), SnapshotError> {
    let unversioned: &[u8] = b"\x06\0\0\0\0\0\0\0\x01\x07\x03Ann";
    let mut hall = Hall::default();
    hall.restore(&mut SnapshotReader::new(&[unversioned.into()]))?;
    quorate_service::read_back(&mut hall)?;

    assert_eq!(hall.booked, [(7, "Ann".into())].into());
    Ok(())
}

#[test]
fn rejects_a_snapshot_of_a_later_version() {
    let unit: &[u8] = &[0; 8];
    let version_2: &[u8] = b"\x01\0\0\0\0\0\0\0\x02";
    let error =
        Hall::default().restore(&mut SnapshotReader::new(&[unit.into(), version_2.into()])).unwrap_err();
    assert_eq!(error.to_string(), "the data needs version 2 of this program, but this is version 1");
}
