//! Values that 0.2.0 cannot read stay out of logs, snapshots and streams until all members have reported 0.3. A member
//! whose reports are lost stands for one of 0.2.0.

use std::{collections::BTreeMap, convert::Infallible, fmt::Debug, time::Duration};

use quorate_machine::{Durable, Lab, NodeId, Seed, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Body, ClusterId, Image, Index, LogId, RaftNode, Term};
use quorate_replica::{
    Command, Config, Event, Failure, Request, Response, Role, Sessions, SnapshotReader, SnapshotWriter,
    StateMachine, Unreadable,
    checks::first_records,
    detached::{self, Detached},
    on_leader::{self, RecordError},
    persistent::{
        Applier, Batch, Metadata, Owner, Persistent, PersistentStateMachine, Replies, Rows, bootstrap,
        initialize,
    },
    write_state,
};
use serde::{Deserialize, Serialize};

use crate::{
    lab::{Node, NodeEvent, founded_image},
    on_leader_records::{Fate, Record, WriterLab, await_instance, write},
    persistent::{ALL, SECOND},
};

const OLD: NodeId = ALL[2];
const REMEDY: &str = "finish the upgrade";

type Value = Option<Option<u8>>;

const MARKED: Value = Some(None);

/// Only the first command is marked itself. The others make a marked state or reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Edit {
    Set(Value),
    Mark,
    Reply,
}

#[derive(Debug, Default)]
struct Cell {
    value: Value,
    metadata: BTreeMap<u32, Vec<u8>>,
}

impl Cell {
    fn edit(&mut self, edit: &Edit) -> Value {
        match edit {
            Edit::Set(value) => self.value = *value,
            Edit::Mark => self.value = MARKED,
            Edit::Reply => return MARKED,
        }
        None
    }
}

impl StateMachine for Cell {
    type Command = Edit;
    type Reply = Value;

    fn apply(&mut self, edit: Edit) -> Value {
        self.edit(&edit)
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.value);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(&mut self.value)
    }
}

fn config(id: NodeId) -> Config {
    let raft = quorate_raft::Config::new(id, Voters::majority(ALL).unwrap());
    Config::new(quorate_raft::Config { log_keep_entries: 0, ..raft })
}

/// A lab with the disks of a cluster that 0.2.0 has created.
fn created_by_last_release<M: Durable<Image = Image>>() -> Lab<M> {
    let mut lab = Lab::new();
    for id in ALL {
        let mut image = founded_image(id, ALL);
        let identity = image.identity.as_mut().unwrap();
        identity.cluster = ClusterId::of(&identity.initial);
        lab.replace_disk(id, image);
    }
    lab
}

/// The old node neither reports nor leads.
const fn is_lost(from: NodeId, message: &quorate_raft::Message) -> bool {
    from.0 == OLD.0 && matches!(message.body, Body::Hello(_) | Body::PreVote { .. })
}

fn start_all<S: StateMachine>(lab: &mut Lab<Node<S>>, state: fn() -> S) {
    for id in ALL {
        lab.start(id, (config(id), state())).unwrap();
    }
}

/// A cluster with an old node, and its leader.
fn mixed<S: StateMachine>(state: fn() -> S) -> (Lab<Node<S>>, NodeId) {
    let mut lab: Lab<Node<S>> = created_by_last_release();
    lab.lose(|from, _, message| is_lost(from, message));
    start_all(&mut lab, state);
    lab.run(3 * SECOND);

    let leader = ALL.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    (lab, leader)
}

fn upgrade<S: StateMachine>(lab: &mut Lab<Node<S>>) {
    lab.lose(|_, _, _| false);
    lab.run(3 * SECOND);
    assert!(ALL.iter().all(|id| lab.node(*id).unwrap().is_upgraded()));
}

fn outcome<S: StateMachine>(lab: &mut Lab<Node<S>>, tag: Tag) -> NodeEvent<S> {
    let mut events = std::iter::from_fn(|| lab.next_event(10 * SECOND));
    events.find(|(_, event)| event.tag() == Some(tag)).unwrap().1
}

fn apply<S: StateMachine<Reply: Debug>>(
    lab: &mut Lab<Node<S>>,
    id: NodeId,
    command: S::Command,
) -> Result<S::Reply, Failure> {
    let tag = lab.submit(id, Command::Write(command));
    match outcome(lab, tag) {
        Event::Applied { reply, .. } => Ok(reply),
        Event::Failed { failure, .. } => Err(failure),
        other => panic!("{other:?}"),
    }
}

#[test]
pub(crate) fn a_marked_command_is_rejected_until_the_last_member_has_reported() {
    let (mut lab, leader) = mixed(Cell::default);
    for id in ALL {
        // On the first node, this would be the cluster's first command.
        assert_eq!(apply(&mut lab, id, Edit::Set(MARKED)), Err(Failure::UpgradeIncomplete));
        assert_eq!(apply(&mut lab, id, Edit::Set(Some(Some(1)))), Ok(None));
    }
    assert!(Failure::UpgradeIncomplete.to_string().contains(REMEDY));

    let members = lab.node(leader).unwrap().members();
    let missing = members.iter().filter(|member| !member.progress.unwrap().is_upgraded);
    assert!(missing.map(|member| member.id).eq([OLD.0]));

    upgrade(&mut lab);
    assert_eq!(apply(&mut lab, OLD, Edit::Set(MARKED)), Ok(None));
    assert_eq!(lab.node(OLD).unwrap().state().value, MARKED);
}

/// The replacement removes it, and for a moment all members have reported 0.3.
#[test]
pub(crate) fn the_lost_wal_of_the_last_old_member_is_replaced_before_the_upgrade() {
    let (mut lab, leader) = mixed(Cell::default);
    lab.crash(OLD);
    lab.replace_disk(OLD, Image::default());
    lab.start(OLD, (config(OLD), Cell::default())).unwrap();

    let tag = lab.submit(leader, Command::ReplaceVoterWal(OLD, "".into()));
    assert_eq!(outcome(&mut lab, tag), Event::Done { tag });
    lab.run(SECOND);
    assert!(!lab.node(leader).unwrap().is_upgraded());

    upgrade(&mut lab);
}

/// Submits two writes before the cluster exists. One initial member fails as soon as the other two are admitted.
fn assert_first_write_may_be_marked(mut lab: Lab<Node<Cell>>) {
    start_all(&mut lab, Cell::default);
    lab.submit(ALL[0], Command::NewCluster);
    let tags = [MARKED, Some(Some(7))].map(|value| lab.submit(ALL[1], Command::Write(Edit::Set(value))));

    let is_admitted = |node: &Node<Cell>| node.raft().identity().stage == quorate_raft::Stage::Admitted;
    while !ALL[..2].iter().all(|id| is_admitted(lab.node(*id).unwrap())) {
        lab.run(Duration::from_millis(1));
    }
    lab.crash(ALL[2]);

    for tag in tags {
        let event = outcome(&mut lab, tag);
        assert!(matches!(event, Event::Applied { .. }), "{event:?}");
    }
    assert_eq!(lab.node(ALL[1]).unwrap().state().value, Some(Some(7)));
}

#[test]
pub(crate) fn the_first_write_of_a_new_cluster_may_be_marked() {
    assert_first_write_may_be_marked(Lab::new());
}

#[test]
pub(crate) fn the_first_write_of_a_restored_cluster_may_be_marked() {
    let mut lab = Lab::new();
    let parts = write_state(&mut Cell::default(), 1 << 10).unwrap();
    let last = LogId { term: Term(3), index: Index(20) };
    for id in ALL {
        let mut image = Image::default();
        for record in first_records(&config(id).raft, last, parts.clone(), 1, &Seed::from_parts(id.0, 0)) {
            RaftNode::absorb(&mut image, record).unwrap();
        }
        lab.replace_disk(id, image);
    }
    assert_first_write_may_be_marked(lab);
}

#[test]
pub(crate) fn a_marked_state_enters_no_snapshot_before_the_upgrade() {
    let (mut lab, leader) = mixed(Cell::default);
    apply(&mut lab, leader, Edit::Mark).unwrap();
    lab.submit(leader, Command::Compact);
    lab.run(SECOND);
    assert!(format!("{:?}", lab.take_events()).contains(REMEDY));
    assert_eq!(lab.disk(leader).unwrap().snapshot, None);

    start_all(&mut lab, Cell::default);
    upgrade(&mut lab);
    let tag = lab.submit(leader, Command::Compact);
    assert_eq!(outcome(&mut lab, tag), Event::Done { tag });

    start_all(&mut lab, Cell::default);
    assert!(lab.node(leader).unwrap().is_upgraded());
    lab.run(SECOND);
    assert_eq!(lab.node(leader).unwrap().state().value, MARKED);
}

#[test]
pub(crate) fn a_snapshot_has_the_marked_reply_of_a_session_only_after_the_upgrade() {
    let state = || Sessions::new(Cell::default());
    let (mut lab, leader) = mixed(state);
    let opened = apply(&mut lab, leader, Request::Open { sessions_max: 1 });
    let Ok(Response::Opened(session)) = opened else { panic!("{opened:?}") };
    let request = Request::Once { session, number: 1, command: Edit::Reply };
    assert_eq!(apply(&mut lab, leader, request.clone()), Ok(Response::Reply(MARKED)));

    let retry_on_snapshot = |lab: &mut Lab<Node<Sessions<Cell>>>| {
        let tag = lab.submit(leader, Command::Snapshot);
        let Event::Snapshot { parts, .. } = outcome(lab, tag) else { panic!("no snapshot") };
        let mut restored = state();
        quorate_replica::read_state(&mut restored, &parts).unwrap();
        restored.apply(request.clone())
    };
    assert_eq!(retry_on_snapshot(&mut lab), Response::Expired);

    upgrade(&mut lab);
    assert_eq!(retry_on_snapshot(&mut lab), Response::Reply(MARKED));
}

#[test]
pub(crate) fn on_leader_stores_a_marked_record_or_checkpoint_only_after_the_upgrade() {
    let mut lab: WriterLab = created_by_last_release();
    lab.lose(
        |from, _, message| matches!(message, on_leader::Message::Log(message) if is_lost(from, message)),
    );
    for id in ALL {
        lab.start(id, crate::on_leader_records::config(id, &ALL, Record::Nested(Some(())))).unwrap();
    }

    let leader = await_instance(&mut lab);
    assert_eq!(write(&mut lab, leader, Record::Nested(Some(()))), Fate::InstanceRestarted);
    let error = lab.node(leader).unwrap().last_record_error().unwrap();
    assert!(matches!(error, RecordError::InStep { cause, .. } if cause.contains(REMEDY)), "{error}");

    assert_eq!(write(&mut lab, leader, Record::Plain), Fate::Durable);
    assert_eq!(lab.disk(leader).unwrap().snapshot, None);
    assert_eq!(lab.node(leader).unwrap().members_to_upgrade(), [OLD]);

    lab.lose(|_, _, _| false);
    lab.run(30 * SECOND);
    assert!(lab.node(leader).unwrap().is_upgraded());
    assert_eq!(write(&mut lab, leader, Record::Nested(Some(()))), Fate::Durable);
    assert!(lab.disk(leader).unwrap().snapshot.is_some());
}

/// The same cell in a database.
#[derive(Default)]
struct Table(Cell);

impl Table {
    fn store(&mut self, metadata: &Metadata) {
        self.0.metadata.extend(metadata.iter().map(|(key, value)| (key, value.to_vec())));
    }
}

impl PersistentStateMachine for Table {
    type Command = Edit;
    type Reply = Value;
    type Row = Value;
    type Staging = Value;
    type Error = Infallible;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Infallible> {
        Ok(self.0.metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<Edit>) -> Result<Replies<Value>, Infallible> {
        let replies = batch.try_map(|_, edit| Ok::<_, Infallible>(self.0.edit(&edit)))?;
        self.store(replies.metadata());
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Value, Infallible>, Infallible> {
        Ok(Box::new(self.0.value.map(Some).into_iter().map(Ok)))
    }

    fn begin_install(&mut self) -> Result<Value, Infallible> {
        Ok(None)
    }

    fn write_chunk(staging: &mut Value, chunk: Vec<Value>) -> Result<(), Infallible> {
        *staging = chunk[0];
        Ok(())
    }

    fn finish_install(&mut self, staging: Value, metadata: &Metadata) -> Result<(), Infallible> {
        self.0.value = staging;
        self.store(metadata);
        Ok(())
    }
}

type TableQuery = fn(&Table) -> u64;

/// Databases in a cluster that 0.2.0 has created.
struct Tables {
    lab: Lab<Detached<Persistent<Table>, TableQuery>>,
    appliers: BTreeMap<NodeId, Applier<Table, TableQuery>>,
    events: Vec<Event<Value, u64>>,
}

impl Tables {
    /// The old node does not run yet.
    fn new() -> Self {
        let mut tables =
            Self { lab: created_by_last_release(), appliers: BTreeMap::new(), events: Vec::new() };
        tables.start(ALL[0]);
        tables.start(ALL[1]);
        tables.run(3 * SECOND);
        tables
    }

    fn start(&mut self, id: NodeId) {
        let mut config = config(id);
        config.persistent.trailing_log_bytes = 0;
        let owner = Owner::new("test", id, 1);
        let mut table = Persistent::new(Table::default());
        initialize(&mut table, &owner).unwrap();

        let applier = Applier::open(table, config, &owner).unwrap();
        self.lab.start(id, applier.setup()).unwrap();
        self.appliers.insert(id, applier);
    }

    fn run(&mut self, duration: Duration) {
        let end = self.lab.now() + duration;
        while self.lab.now() < end {
            self.lab.run(Duration::from_millis(10));
            for (id, event) in self.lab.take_events() {
                match event {
                    detached::Event::Work(job) => self.appliers.get_mut(&id).unwrap().push(job),
                    detached::Event::Tell(event) => self.events.push(event),
                }
            }

            for (id, applier) in &mut self.appliers {
                while let Some(done) = applier.work(self.lab.now()) {
                    self.lab.submit(*id, detached::Command::Done(done));
                }
            }
        }
    }

    fn ask(&mut self, id: NodeId, command: Command<Edit, TableQuery>) -> Event<Value, u64> {
        let tag = self.lab.submit(id, detached::Command::Ask(command));
        self.run(SECOND);
        self.events.iter().find(|event| event.tag() == Some(tag)).unwrap().clone()
    }

    /// The outcome of the retry of a command with a marked reply.
    fn retry(&mut self) -> Event<Value, u64> {
        let opened = self.ask(ALL[0], Command::OpenSession);
        let Event::SessionOpened { session, .. } = opened else { panic!("{opened:?}") };
        let once = || Command::WriteOnce { session, number: 1, command: Edit::Reply };
        assert!(matches!(self.ask(ALL[0], once()), Event::Applied { reply: MARKED, .. }));
        self.ask(ALL[0], once())
    }
}

#[test]
pub(crate) fn the_first_write_of_a_cluster_that_begins_with_a_database_may_be_marked() {
    let id = ALL[0];
    let config = crate::lab::config();
    let owner = Owner::new("test", id, 1);
    let mut table = Persistent::new(Table::default());
    let mut image = Image::default();
    for record in bootstrap(&mut table, &config, &owner, Seed::from_parts(1, 0)).unwrap() {
        RaftNode::absorb(&mut image, record).unwrap();
    }

    let applier = Applier::open(table, config, &owner).unwrap();
    let mut lab = Lab::new();
    lab.replace_disk(id, image);
    lab.start(id, applier.setup()).unwrap();
    let mut tables = Tables { lab, appliers: [(id, applier)].into(), events: Vec::new() };

    let event = tables.ask(id, Command::Write(Edit::Set(MARKED)));
    assert!(matches!(event, Event::Applied { .. }), "{event:?}");
}

#[test]
pub(crate) fn a_database_stores_a_marked_reply_only_after_the_upgrade() {
    let mut tables = Tables::new();
    assert!(matches!(tables.retry(), Event::Failed { failure: Failure::Expired, .. }));

    tables.start(OLD);
    tables.run(3 * SECOND);
    assert!(matches!(tables.retry(), Event::Applied { reply: MARKED, .. }));
}

#[test]
pub(crate) fn a_stream_has_a_marked_row_only_after_the_upgrade_and_brings_the_version() {
    let mut tables = Tables::new();
    tables.ask(ALL[0], Command::Write(Edit::Mark));
    for id in [ALL[0], ALL[1]] {
        assert!(matches!(tables.ask(id, Command::Compact), Event::Done { .. }));
    }

    // It must not wait for the stream, since the stream waits for its report.
    tables.lab.lose(|from, _, message| from == OLD && format!("{message:?}").contains("Hello"));
    tables.start(OLD);
    tables.run(3 * SECOND);
    assert!(format!("{:?}", tables.events).contains(REMEDY));
    assert_eq!(tables.appliers[&OLD].state().0.value, None);

    tables.lab.lose(|_, _, _| false);
    tables.run(60 * SECOND);
    assert_eq!(tables.appliers[&OLD].state().0.value, MARKED);
    assert!(tables.lab.node(OLD).unwrap().is_upgraded());
}
