//! Changes, queries and replies whose bytes by position decode as other values.

use std::cell::Cell;

use quorate_shards::{
    Encoding, Error, Layout, Part, SnapshotReader, SnapshotWriter, StateMachine, Unreadable, machine::Command,
};
use serde::{Deserialize, Serialize, Serializer};

use crate::{
    encoding::ByPosition,
    lab::{Cluster, started_lab},
};

/// `Deposit` is decoded as `Withdraw`, because serde counts the skipped variant only when it encodes.
#[derive(Serialize, Deserialize)]
enum Payment {
    Open,
    Note(#[serde(serialize_with = "counted")] String),
    #[serde(skip)]
    _LocalOnly,
    Deposit,
    Withdraw,
}

thread_local! {
    static ENCODINGS: Cell<usize> = const { Cell::new(0) };
}

fn counted<S: Serializer>(text: &str, to: S) -> Result<S::Ok, S::Error> {
    ENCODINGS.set(ENCODINGS.get() + 1);
    to.serialize_str(text)
}

#[derive(Clone, Default)]
struct Till;

impl StateMachine for Till {
    type Command = (u64, Payment);
    type Reply = Payment;

    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, _: Self::Command) -> Payment {
        Payment::Deposit
    }

    fn snapshot(&mut self, _: &mut SnapshotWriter) {}

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

impl Part for Till {
    type Key = u64;
    type Change = Payment;
    type Query = Payment;
    type Answer = Payment;

    fn read(&self, _: &u64, _: Payment) -> Payment {
        Payment::Deposit
    }
}

fn start() -> Cluster {
    let mut cluster = Cluster::unstarted(1, |settings| settings.layout = Layout::Hash(1));
    cluster.lab = started_lab(1, |id| cluster.config::<Till>(id));
    cluster
}

#[test]
fn a_deposit_is_not_sent_as_a_withdrawal() {
    for command in [Command::write::<Till>(1, Payment::Deposit), Command::read::<Till>(&1, &Payment::Deposit)]
    {
        let result = start().call(1, command);
        assert!(matches!(result, Err(Error::Invalid(_))), "{result:?}");
    }
}

#[test]
fn a_deposit_is_not_returned_as_a_withdrawal() {
    for command in [Command::write::<Till>(1, Payment::Open), Command::read::<Till>(&1, &Payment::Open)] {
        let result = start().call(1, command);
        assert!(matches!(result, Err(Error::NoReply(_))), "{result:?}");
    }
}

#[test]
fn a_change_of_another_version_stops_the_node_with_advice() {
    let mut cluster = start();

    let no_payment = || Command::write::<ByPosition<u64>>(1, 50);
    assert_eq!(cluster.call(1, no_payment()), Err(Error::Unknown));
    assert_eq!(cluster.call(1, no_payment()), Err(Error::Stopped));
    let why = &cluster.broken[0];
    assert!(why.contains("a change in the log") && why.contains("Restart"), "{why}");
}

#[test]
fn a_change_of_any_length_is_serialized_three_times() {
    let mut cluster = start();
    for length in [1, 1_000] {
        ENCODINGS.set(0);
        let result = cluster.call(1, Command::write::<Till>(1, Payment::Note("x".repeat(length))));

        assert!(matches!(result, Err(Error::NoReply(_))), "it was applied: {result:?}");
        assert_eq!(ENCODINGS.get(), 3, "with {length} bytes");
    }
}
