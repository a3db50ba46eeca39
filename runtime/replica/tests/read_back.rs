//! Commands and snapshots that can be encoded by position, but not decoded again.

use quorate_replica::{
    Command, Encoding, Event, Failure, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, read_back,
};
use serde::{Deserialize, Serialize};

use crate::lab::{ByPosition, Lab, ReadNumber, config};

/// Without a note, only the number is encoded, and the decoder mistakes it for the note.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Noted {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
    number: u64,
}

/// The sum of all commands.
struct Total {
    value: Noted,
    snapshots: Snapshots,
}

#[derive(Clone, Copy)]
enum Snapshots {
    /// They have only the number.
    Decodable,
    /// They have the whole `Noted`, whose note is missing.
    Undecodable,
}

impl Total {
    const fn new(snapshots: Snapshots) -> Self {
        Self { value: Noted { note: None, number: 0 }, snapshots }
    }
}

impl StateMachine for Total {
    type Command = u64;
    type Reply = ();
    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, number: u64) {
        self.value.number += number;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        match self.snapshots {
            Snapshots::Decodable => to.write(&self.value.number),
            Snapshots::Undecodable => to.write(&self.value),
        }
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        match self.snapshots {
            Snapshots::Decodable => from.read_into(&mut self.value.number),
            Snapshots::Undecodable => from.read_into(&mut self.value),
        }
    }
}

/// Such a command would stop all nodes permanently if it reached the log.
#[test]
fn a_command_that_cannot_be_read_is_not_written() {
    struct Last(Noted);
    impl StateMachine for Last {
        type Command = Noted;
        type Reply = ();
        fn apply(&mut self, command: Noted) {
            self.0 = command;
        }
        fn snapshot(&mut self, _: &mut SnapshotWriter) {}
        fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
            Ok(())
        }
    }

    let mut node = Lab::start(config(), ByPosition::new(Last(Noted::default())));
    node.write(Noted { note: Some("x".into()), number: 1 });
    let events = node.submit(Command::Write(Noted { note: None, number: 2 }));
    let [Event::Failed { failure: failure @ Failure::NotReadable { .. }, .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert!(failure.had_no_effect(), "{failure}");
    assert!(failure.to_string().contains("Noted"), "{failure}");

    node.write(Noted { note: Some("y".into()), number: 3 });
    assert_eq!(node.replica().state().state.0.number, 3);
}

/// The log still has everything, so a fixed version of the program can continue.
#[test]
pub(crate) fn nothing_is_removed_from_the_log_for_a_snapshot_that_cannot_be_read() {
    let mut settings = config();
    settings.snapshot_log_bytes_min = 1_000;
    let mut node = Lab::start(settings.clone(), ByPosition::new(Total::new(Snapshots::Undecodable)));
    let written = 100;
    for _ in 0..written {
        node.submit(Command::Write(1));
    }
    let why = node.replica().snapshot_error().unwrap();
    assert!(why.to_string().contains("read back"), "{why}");

    let mut node = node.restart(settings, Total::new(Snapshots::Decodable));
    let events = node.submit(Command::Read(ReadNumber(|state| state.value.number)));
    assert!(matches!(events[..], [Event::Answered { answer, .. }] if answer == written), "{events:?}");
}

#[test]
fn read_back_accepts_only_a_state_that_its_snapshot_restores() {
    assert!(read_back(&mut Total::new(Snapshots::Undecodable)).is_err());
    let mut state = Total::new(Snapshots::Decodable);
    state.apply(5);
    read_back(&mut state).unwrap();
    assert_eq!(state.value.number, 5);
}

/// By position, the node does not limit the depth, because a limit would reject commands that are already in a log.
#[test]
fn a_deeply_nested_command_is_applied_and_replayed() {
    #[derive(Serialize, Deserialize)]
    struct Nested(Option<Box<Self>>);
    struct Depth(u64);
    impl StateMachine for Depth {
        type Command = Nested;
        type Reply = ();
        fn apply(&mut self, command: Nested) {
            self.0 = core::iter::successors(Some(&command), |nested| nested.0.as_deref()).count() as u64;
        }
        fn snapshot(&mut self, to: &mut SnapshotWriter) {
            to.write(&self.0);
        }
        fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
            from.read_into(&mut self.0)
        }
    }

    let mut node = Lab::start_by_position(config(), Depth(0));
    node.write(Nested(None)); // until the node knows its encoding, the limit of names applies
    node.write((1..300).fold(Nested(None), |inner, _| Nested(Some(Box::new(inner)))));
    let events = node.restart(config(), Depth(0)).submit(Command::Read(ReadNumber(|depth| depth.0)));
    assert!(matches!(events[..], [Event::Answered { answer: 300, .. }]), "{events:?}");
}
