//! `OnLeader` writes only records that it can read back. Any other would stop every node permanently.
#![allow(clippy::disallowed_types, reason = "the order of a hash table changes when it is read back")]

use core::{convert::Infallible, fmt::Debug, hash::Hasher, time::Duration};
use std::collections::HashMap;

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Seed, Time};
use quorate_quorum::Voters;
use quorate_raft::{Entry, Image, Payload, Term};
use quorate_replica::{
    Encoding,
    on_leader::{Command, Config, Event, OnLeader, RecordError},
};
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

use crate::lab::{founded_image, started_lab_storing};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const SECOND: Duration = Duration::from_secs(1);

/// A node that compacts after each record.
pub(crate) fn config<M: Durable>(id: NodeId, voters: &[NodeId], machine: M::Config) -> Config<M> {
    let raft = quorate_raft::Config::new(id, Voters::majority(voters.iter().copied()).unwrap());
    Config { raft, machine, tag_of: |_| None, records_max: 1 }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reason {
    Done,
    Failed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Details {
    amount: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Record {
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
    Nested(Option<()>),
    OneWay(OneWay),
}

/// Only positions can store it with a number, because it is written under another name.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OneWay {
    #[serde(rename(serialize = "written"))]
    read: Option<u8>,
}

/// Writes each command as a record, and emits an event when it is durable.
pub(crate) struct Writer {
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

    fn recover(checkpoint: Record, (): (), _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { checkpoint })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        record(self.checkpoint.clone());
    }
}

pub(crate) type WriterLab = Lab<OnLeader<Writer>>;

/// Waits for an instance, and returns its node.
pub(crate) fn await_instance(lab: &mut WriterLab) -> NodeId {
    match lab.next_event(10 * SECOND) {
        Some((leader, Event::Runs(true))) => leader,
        other => panic!("the cluster does not start: {other:?}"),
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Durable,
    InstanceRestarted,
    Pending,
}

pub(crate) fn write(lab: &mut WriterLab, leader: NodeId, record: Record) -> Fate {
    lab.submit(leader, Command::Machine(record));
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
    write_and_restart_in(Encoding::Positions, record, checkpoint)
}

fn write_and_restart_in(encoding: Encoding, record: Record, checkpoint: &Record) -> Outcome {
    let config = |id| config(id, &IDS, checkpoint.clone());
    let mut lab = started_lab_storing(encoding, 0, &IDS, config);
    let leader = await_instance(&mut lab);
    let fate = write(&mut lab, leader, record);
    let error = lab.node(leader).unwrap().last_record_error();
    assert_eq!(write(&mut lab, leader, Record::Plain), Fate::Durable);

    for id in IDS {
        lab.start(id, config(id)).unwrap();
    }
    let leader = await_instance(&mut lab);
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

#[test]
pub(crate) fn a_new_cluster_stores_what_positions_cannot() {
    let flat = Record::Flat { details: Details { amount: 1 } };
    let table = Record::Table((0..50).map(|key| (key, Reason::Done)).collect());
    for record in
        [flat, table, Record::Note { text: None }, Record::Ratio(f64::NAN), Record::Nested(Some(()))]
    {
        let Outcome { fate, error } = write_and_restart_in(Encoding::Names, record.clone(), &record);
        assert_eq!(fate, Fate::Durable, "{record:?}");
        assert_eq!(error, None);
    }
}

#[test]
pub(crate) fn only_a_cluster_with_positions_stores_a_one_way_name() {
    let one_way = Record::OneWay(OneWay { read: Some(1) });
    assert_eq!(write_and_restart(one_way.clone(), &one_way).error, None);

    let in_step = write_and_restart_in(Encoding::Names, one_way.clone(), &Record::Plain);
    assert_eq!(in_step.fate, Fate::InstanceRestarted);
    assert!(in_step.error.unwrap().to_string().contains("another value"));

    let in_checkpoint = write_and_restart_in(Encoding::Names, Record::Plain, &one_way);
    assert!(
        matches!(in_checkpoint.error, Some(RecordError::InCheckpoint { .. })),
        "{:?}",
        in_checkpoint.error
    );
}

/// Writes each command as a record, and keeps them all.
struct List<R> {
    records: Vec<R>,
    /// Whether its checkpoints have each record twice, which `absorb` rejects.
    is_faulty: bool,
}

impl<R: Clone> Machine for List<R> {
    type Message = ();
    type Command = R;
    type Record = R;
    type Event = ();

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        if let Input::Submit { command, .. } = input {
            self.records.push(command.clone());
            out.note(command);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl<R: Clone + PartialEq> Durable for List<R> {
    type Config = bool;
    type Image = Vec<R>;
    type Error = &'static str;

    fn absorb(image: &mut Vec<R>, record: R) -> Result<(), &'static str> {
        if image.contains(&record) {
            return Err("the record is a duplicate");
        }
        image.push(record);
        Ok(())
    }

    fn recover(is_faulty: bool, records: Vec<R>, _: Seed, _: Time) -> Result<Self, &'static str> {
        Ok(Self { records, is_faulty })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(R)) {
        for kept in &self.records {
            record(kept.clone());
            if self.is_faulty {
                record(kept.clone());
            }
        }
    }
}

/// Writes the records, and checks that a restart keeps them all. Returns the error that the node has reported.
fn keep_across_a_restart<R>(records: &[R], is_faulty: bool) -> Option<RecordError>
where
    R: Clone + Debug + PartialEq + Serialize + DeserializeOwned,
{
    keep_across_a_restart_in(Encoding::Positions, records, is_faulty)
}

fn keep_across_a_restart_in<R>(encoding: Encoding, records: &[R], is_faulty: bool) -> Option<RecordError>
where
    R: Clone + Debug + PartialEq + Serialize + DeserializeOwned,
{
    let config = |id| config(id, &IDS[..1], is_faulty);
    let mut lab: Lab<OnLeader<List<R>>> = started_lab_storing(encoding, 0, &IDS[..1], config);
    lab.run(5 * SECOND);
    for record in records {
        lab.submit(IDS[0], Command::Machine(record.clone()));
    }
    lab.run(SECOND);

    let node = lab.node(IDS[0]).unwrap();
    let error = node.last_record_error();
    let status = node.raft().status();
    assert_eq!(status.snapshot.index == status.committed, error.is_none(), "{error:?} with {status:?}");

    lab.start(IDS[0], config(IDS[0])).unwrap();
    lab.run(5 * SECOND);
    assert_eq!(lab.node(IDS[0]).unwrap().image(), records);
    error
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Job {
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "none_if_missing")]
    priority: Option<u8>,
}

#[allow(clippy::unnecessary_wraps, reason = "serde requires this signature")]
fn none_if_missing<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u8>, D::Error> {
    Ok(Option::deserialize(from).unwrap_or_default())
}

#[test]
fn a_snapshot_keeps_complete_records() {
    let jobs = [1, 2, 3, 4].map(|id| Job { id, priority: Some(9) });
    assert_eq!(keep_across_a_restart(&jobs, false), None);
}

#[test]
fn an_omitted_last_field_is_not_read_from_the_next_record() {
    let jobs = [1, 2, 3, 4].map(|id| Job { id, priority: None });
    let error = keep_across_a_restart(&jobs, false);
    assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{error:?}");
}

/// These bytes are also two other records, so it is not enough to count the records.
#[test]
pub(crate) fn the_records_of_a_snapshot_keep_their_boundaries() {
    let jobs = [Job { id: 7, priority: None }, Job { id: 1, priority: Some(9) }];
    let error = keep_across_a_restart(&jobs, false);
    assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{error:?}");
}

#[test]
pub(crate) fn a_record_without_bytes_is_not_lost_in_a_snapshot() {
    let error = keep_across_a_restart(&[()], false);
    assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{error:?}");
}

#[test]
pub(crate) fn a_checkpoint_that_cannot_be_replayed_does_not_replace_the_log() {
    let error = keep_across_a_restart(&[1_u8, 2], true);
    assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{error:?}");
}

#[test]
pub(crate) fn a_checkpoint_with_names_is_replayed_before_it_replaces_the_log() {
    assert_eq!(keep_across_a_restart_in(Encoding::Names, &[1_u8, 2], false), None);

    let error = keep_across_a_restart_in(Encoding::Names, &[1_u8, 2], true);
    assert!(matches!(error, Some(RecordError::InCheckpoint { .. })), "{error:?}");
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    amount: u32,
}

/// The next version of [`Order`], with a new first field and another integer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LaterOrder {
    locker: Option<u8>,
    amount: i64,
}

/// Starts the only node from this disk, and writes these records.
fn run_list<R>(disk: Image, records_max: u64, records: &[R]) -> Lab<OnLeader<List<R>>>
where
    R: Clone + Debug + PartialEq + Serialize + DeserializeOwned,
{
    let mut lab = Lab::new();
    lab.replace_disk(IDS[0], disk);
    let mut raft = quorate_raft::Config::new(IDS[0], Voters::majority([IDS[0]]).unwrap());
    raft.batch_entries_max = 1;
    lab.start(IDS[0], Config { raft, machine: false, tag_of: |()| None, records_max }).unwrap();
    lab.run(5 * SECOND);

    for record in records {
        lab.submit(IDS[0], Command::Machine(record.clone()));
    }
    lab.run(SECOND);
    lab
}

fn disk_of<M: Durable<Image = Image>>(lab: &Lab<M>) -> Image {
    lab.disk(IDS[0]).unwrap().clone()
}

#[test]
pub(crate) fn a_rollback_works_until_a_new_field_is_set() {
    // The records are in a snapshot, or in the log.
    for records_max in [1, 100] {
        let first = run_list(founded_image(IDS[0], [IDS[0]]), records_max, &[Order { amount: 98 }]);
        let upgraded = run_list(disk_of(&first), records_max, &[LaterOrder { locker: None, amount: 7 }]);
        let rolled_back = run_list::<Order>(disk_of(&upgraded), records_max, &[]);
        assert_eq!(*rolled_back.node(IDS[0]).unwrap().image(), [98, 7].map(|amount| Order { amount }));

        let with_locker = LaterOrder { locker: Some(4), amount: 7 };
        let upgraded = run_list(disk_of(&rolled_back), records_max, &[with_locker]);
        let mut stopped = run_list::<Order>(disk_of(&upgraded), records_max, &[]);
        assert!(stopped.take_events().contains(&(IDS[0], Event::Broken)));
        let why = stopped.node(IDS[0]).unwrap().read_error().unwrap().to_string();
        assert!(why.contains("the field \"locker\""), "{why}");
    }
}

/// The node is elected before it has replayed its log, so it takes the cluster for a new one.
#[test]
pub(crate) fn a_cluster_with_an_id_keeps_the_encoding_of_its_first_instance() {
    let begin_on_node_1 = Payload::Data(vec![0, 1].into());
    let entries =
        [Payload::Noop, Payload::Noop, begin_on_node_1].map(|payload| Entry { term: Term(1), payload });
    let disk = Image { term: Term(1), entries: entries.into(), ..founded_image(IDS[0], [IDS[0]]) };

    let lab = run_list(disk, 100, &[OneWay { read: Some(1) }]);
    assert_eq!(*lab.node(IDS[0]).unwrap().image(), [OneWay { read: Some(1) }]);
}
