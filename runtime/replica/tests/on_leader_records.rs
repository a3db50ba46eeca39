//! `OnLeader` writes only records that it can read back. Any other would stop every node permanently.
#![allow(clippy::disallowed_types, reason = "the order of a hash table changes when it is read back")]

use core::{convert::Infallible, hash::Hasher, time::Duration};
use std::collections::HashMap;

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Time};
use quorate_quorum::Voters;
use quorate_replica::on_leader::{Config, Event, OnLeader, RecordError};
use serde::{Deserialize, Serialize};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Reason {
    Done,
    Failed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Details {
    amount: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Record {
    Plain,
    Table(HashMap<u32, Reason>),
    Ratio(f64),
    Flat {
        #[serde(flatten)]
        details: Details,
    },
    Note {
        #[serde(skip_serializing_if = "Option::is_none")]
        text: Option<String>,
    },
    /// Without `first`, the bytes of `second` can be read as both fields.
    Shifted {
        #[serde(skip_serializing_if = "Option::is_none")]
        first: Option<()>,
        second: Option<u8>,
    },
    /// The text is only for people who read the log.
    Ended {
        #[serde(skip_deserializing)]
        text: String,
    },
}

/// Writes each command as a record, and emits an event when it is durable.
struct Writer {
    /// The only record of its checkpoints.
    checkpoint: Record,
}

impl Machine for Writer {
    type Message = ();
    type Command = Record;
    type Record = Record;
    type Event = ();

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { command, .. } => {
                let _ticket = out.persist(command);
            }
            Input::Persisted(_) => out.emit(()),
            Input::Receive { .. } | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Writer {
    type Config = Record;
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), _: Record) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover(checkpoint: Record, (): (), _: u64, _: Time) -> Result<Self, Infallible> {
        Ok(Self { checkpoint })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        record(self.checkpoint.clone());
    }
}

type WriterLab = Lab<OnLeader<Writer>>;

/// Starts or restarts all nodes, and returns the one that runs the instance. They compact after each record.
fn start(lab: &mut WriterLab, checkpoint: &Record) -> NodeId {
    for id in IDS {
        let raft = quorate_raft::Config::new(id, Voters::majority(IDS).unwrap());
        lab.start(id, Config { raft, machine: checkpoint.clone(), tag_of: |()| None, records_max: 1 })
            .unwrap();
    }

    match lab.next_event(10 * SECOND) {
        Some((leader, Event::Runs(true))) => leader,
        other => panic!("the cluster does not start: {other:?}"),
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Fate {
    Durable,
    InstanceRestarted,
    Pending,
}

fn write(lab: &mut WriterLab, leader: NodeId, record: Record) -> Fate {
    lab.submit(leader, record);
    lab.run(SECOND);

    let events = lab.take_events();
    if events.iter().any(|(_, event)| matches!(event, Event::Machine(()))) {
        Fate::Durable
    } else if events.iter().any(|(_, event)| matches!(event, Event::Runs(true))) {
        Fate::InstanceRestarted
    } else {
        Fate::Pending
    }
}

struct Outcome {
    fate: Fate,
    error: Option<RecordError>,
}

/// Writes a record. Whatever its outcome, the cluster must keep working, before and after a restart.
fn write_and_restart(record: Record, checkpoint: &Record) -> Outcome {
    let mut lab = WriterLab::new();
    let leader = start(&mut lab, checkpoint);
    let fate = write(&mut lab, leader, record);
    let error = lab.node(leader).unwrap().last_record_error();
    assert_eq!(write(&mut lab, leader, Record::Plain), Fate::Durable);

    let leader = start(&mut lab, checkpoint);
    assert_eq!(write(&mut lab, leader, Record::Plain), Fate::Durable);
    Outcome { fate, error }
}

fn unreadable_records() -> [Record; 3] {
    [
        Record::Flat { details: Details { amount: 1 } },
        Record::Note { text: None },
        Record::Shifted { first: None, second: Some(0) },
    ]
}

#[test]
pub(crate) fn an_unreadable_record_restarts_the_instance_and_is_reported() {
    for record in unreadable_records() {
        let Outcome { fate, error } = write_and_restart(record.clone(), &Record::Plain);
        assert_eq!(fate, Fate::InstanceRestarted, "{record:?}");
        assert!(matches!(error, Some(RecordError::InStep { .. })), "{record:?}: {error:?}");
        assert!(error.unwrap().to_string().contains("on_leader_records::Record"));
    }
}

#[test]
pub(crate) fn an_unreadable_checkpoint_postpones_the_compaction_and_is_reported() {
    let partly_read = Record::Ended { text: "done".into() };
    for checkpoint in unreadable_records().into_iter().chain([partly_read]) {
        let Outcome { fate, error } = write_and_restart(Record::Plain, &checkpoint);
        assert_eq!(fate, Fate::Durable, "{checkpoint:?}");
        assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{checkpoint:?}: {error:?}");
    }
}

#[test]
fn unusual_records_that_can_be_read_back_are_written() {
    let table = (0..50).map(|key| (key, if key % 3 == 0 { Reason::Done } else { Reason::Failed }));
    for record in
        [Record::Table(table.collect()), Record::Ratio(f64::NAN), Record::Note { text: Some("x".into()) }]
    {
        let Outcome { fate, error } = write_and_restart(record.clone(), &record);
        assert_eq!(fate, Fate::Durable, "{record:?}");
        assert_eq!(error, None);
    }

    let Outcome { fate, error } = write_and_restart(Record::Ended { text: "done".into() }, &Record::Plain);
    assert_eq!(fate, Fate::Durable);
    assert_eq!(error, None);
}
