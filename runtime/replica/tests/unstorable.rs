//! A state that cannot be stored: the node keeps serving and keeps its log, and names the value.
#![allow(clippy::disallowed_types, reason = "users store hash tables")]

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{Index, Role};
use quorate_replica::{
    Broken, Command, Config, Event, Failure, RaftConfig, SnapshotReader, SnapshotWriter, StateMachine,
    Unreadable, ValuePath, write_state,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::lab::{Lab, Node, ReadNumber, Register, config, started_lab};

const SECOND: Duration = Duration::from_secs(1);

/// It cannot be read back if a label is called `name`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct User {
    name: String,
    #[serde(flatten)]
    labels: BTreeMap<String, u64>,
}

impl User {
    pub(crate) fn with_label(key: &str) -> Self {
        Self { name: String::new(), labels: [(key.to_owned(), 1)].into() }
    }
}

/// A command gives user 7 this one label.
#[derive(Default, Serialize, Deserialize)]
struct Users {
    users: BTreeMap<u64, User>,
    commands: u64,
}

impl StateMachine for Users {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, label: String) {
        self.users.insert(7, User::with_label(&label));
        self.commands += 1;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        assert!(!self.users.values().any(|user| user.labels.contains_key("panic")), "a bug");
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        from.read_into(self)
    }
}

type Cluster = quorate_machine::Lab<Node<Users>>;
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn member(id: NodeId, log_bytes_max: usize) -> (Config, Users) {
    let raft = RaftConfig { log_bytes_max, ..RaftConfig::new(id, Voters::majority(IDS).unwrap()) };
    (Config { snapshot_log_bytes_min: 500, ..Config::new(raft) }, Users::default())
}

fn cluster() -> Cluster {
    let mut lab = started_lab(0, &IDS, |id| member(id, 4_000));
    lab.run(5 * SECOND);
    lab
}

fn call(lab: &mut Cluster, id: NodeId, command: Command<String, ReadNumber<Users>>) -> Result<(), Failure> {
    let tag = lab.submit(id, command);
    loop {
        match lab.next_event(10 * SECOND).unwrap() {
            (_, Event::Broken(why)) => panic!("{why}"),
            (node, Event::Failed { tag: ended, failure }) if (node, ended) == (id, tag) => {
                return Err(failure);
            }
            (node, event) if node == id && event.tag() == Some(tag) => return Ok(()),
            _ => {}
        }
    }
}

fn label(lab: &mut Cluster, id: NodeId, label: &str) -> Result<(), Failure> {
    call(lab, id, Command::Write(label.to_owned()))
}

/// Writes the label `name` until that fails. Returns the failure, and how many writes have succeeded.
fn fill(lab: &mut Cluster, id: NodeId) -> (Failure, u64) {
    (0..1_000).find_map(|written| Some((label(lab, id, "name").err()?, written))).unwrap()
}

#[test]
pub(crate) fn a_node_retries_with_a_backoff_until_a_command_removes_the_value() {
    let mut lab = cluster();
    for _ in 0..20 {
        label(&mut lab, IDS[0], "name").unwrap();
    }
    lab.run(60 * SECOND);

    let is_attempt = |(id, event): &(_, _)| *id == IDS[0] && matches!(event, Event::SnapshotFailed { .. });
    let attempts = lab.take_events().into_iter().filter(is_attempt).count();
    assert!((5..=10).contains(&attempts), "{attempts}");
    for id in IDS {
        let why = lab.node(id).unwrap().snapshot_error().unwrap();
        assert_eq!(why.path().unwrap().as_str(), "users.7");
        assert!(why.to_string().contains("duplicate field `name`"), "{why}");
        assert_eq!(lab.node(id).unwrap().raft().status().first, Index(1));
    }

    label(&mut lab, IDS[0], "colour").unwrap();
    lab.run(20 * SECOND);
    for node in IDS.map(|id| lab.node(id).unwrap()) {
        assert_eq!(node.snapshot_error(), None);
        assert_eq!(node.raft().status().snapshot.index, node.applied());
    }
}

#[test]
pub(crate) fn callers_get_the_path_and_do_not_wait_for_the_backoff() {
    let mut lab = cluster();
    label(&mut lab, IDS[0], "name").unwrap();
    for command in [Command::Compact, Command::Snapshot] {
        let failure = call(&mut lab, IDS[0], command).unwrap_err();
        assert!(matches!(failure, Failure::Unstorable { path } if path.as_str() == "users.7"), "{failure}");
    }
    assert_eq!(lab.node(IDS[0]).unwrap().outstanding(), 0);

    label(&mut lab, IDS[0], "colour").unwrap();
    assert_eq!(call(&mut lab, IDS[0], Command::Compact), Ok(()));
}

#[test]
pub(crate) fn a_full_log_names_the_path_and_a_remedy_that_works() {
    let mut lab = cluster();
    let (_, written) = fill(&mut lab, IDS[0]);
    for id in IDS {
        let failure = label(&mut lab, id, "colour").unwrap_err();
        assert!(
            matches!(failure, Failure::LogFull { path } if path.as_str() == "users.7"),
            "{id}: {failure}"
        );
        assert_eq!(call(&mut lab, id, Command::Read(ReadNumber(|users| users.commands))), Ok(()));
    }

    for id in IDS {
        lab.start(id, member(id, 8_000)).unwrap();
        lab.run(5 * SECOND);
    }
    label(&mut lab, IDS[0], "colour").unwrap();
    lab.run(20 * SECOND);
    for node in IDS.map(|id| lab.node(id).unwrap()) {
        assert_eq!((node.state().commands, node.snapshot_error()), (written + 1, None));
        assert!(node.raft().status().snapshot.index.0 > written);
    }
}

#[test]
fn an_overloaded_node_whose_log_is_not_full_is_only_busy() {
    // Raft rejects the writes of the leader, and the throttle those of the follower.
    let limits: [fn(&mut RaftConfig); 2] = [
        |raft| raft.outstanding_max = 2,
        |raft| {
            raft.proposal_bytes_max = 100;
            raft.snapshot_part_bytes_max = 100;
            raft.batch_bytes_max = 1_024;
            raft.inflight_bytes_max = 1_024;
        },
    ];
    for (limit, role) in limits.into_iter().zip([Role::Leader, Role::Follower]) {
        let mut lab: Cluster = started_lab(0, &IDS, |id| {
            let (mut config, users) = member(id, 16_000);
            limit(&mut config.raft);
            (config, users)
        });
        lab.run(5 * SECOND);
        let id = IDS.into_iter().find(|id| lab.node(*id).unwrap().role() == role).unwrap();
        while lab.node(id).unwrap().raft().status().log_bytes < 9_000 {
            label(&mut lab, id, "name").unwrap();
        }

        lab.lose(move |from, _, _| from == id);
        for _ in 0..200 {
            lab.submit(id, Command::Write("name".to_owned()));
        }
        lab.run(10 * SECOND);

        let mut failures = Vec::new();
        for (_, event) in lab.take_events() {
            if let Event::Failed { failure, .. } = event {
                failures.push(failure);
            }
        }
        assert!(!failures.iter().any(|it| matches!(it, Failure::LogFull { .. })), "{role:?}: {failures:?}");
        assert!(failures.contains(&Failure::Busy), "{role:?}: {failures:?}");
    }
}

#[test]
pub(crate) fn a_log_that_fills_after_the_removal_does_not_wait_for_the_backoff() {
    let mut lab = cluster();
    let leader = IDS.into_iter().find(|id| lab.node(*id).unwrap().role() == Role::Leader).unwrap();
    for _ in 0..20 {
        label(&mut lab, leader, "name").unwrap();
    }
    lab.run(20 * SECOND);

    let mut failures = 0;
    for _ in 0..100 {
        failures += usize::from(label(&mut lab, leader, "colour").is_err());
        lab.run(SECOND / 100);
    }
    assert_eq!(failures, 1, "only the write that finds the log full fails");
    assert_eq!(lab.node(leader).unwrap().snapshot_error(), None);
}

#[test]
pub(crate) fn the_first_command_fails_if_the_initial_state_cannot_be_stored() {
    let mut node = Lab::start(config(), Users { users: [(1, User::with_label("name"))].into(), commands: 0 });
    for _ in 0..2 {
        let events = node.submit(Command::Write("colour".into()));
        let [.., Event::Failed { failure: Failure::Unstorable { path }, .. }] = events[..] else {
            panic!("{events:?}")
        };
        assert_eq!(path.as_str(), "users.1");
    }

    node.restart(config(), Users::default()).write("colour".into());
}

/// The snapshot falls back to positions, which cannot store `flatten` at all.
#[test]
fn a_migrated_cluster_names_the_value_that_names_cannot_store() {
    let mut node = Lab::start_by_position(config(), Users::default());
    node.disk();
    node.write("colour".into());
    node.write("name".into());

    let events = node.submit(Command::Compact);
    let [.., Event::Failed { failure: Failure::Unstorable { path }, .. }] = events[..] else {
        panic!("{events:?}")
    };
    assert_eq!(path.as_str(), "users.7", "{events:?}");
}

#[test]
pub(crate) fn a_panic_in_snapshot_stops_the_node() {
    let mut node = Lab::start(config(), Users::default());
    node.write("panic".into());
    let events = node.submit(Command::Compact);
    assert!(matches!(events[..], [.., Event::Broken(Broken::State(_))]), "{events:?}");
}

/// It is read back as zero.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Lossy {
    #[serde(skip_deserializing)]
    pub(crate) lost: u8,
}

fn path_of(value: impl Serialize + DeserializeOwned) -> ValuePath {
    write_state(&mut Register(value), 1_000).unwrap_err().path().unwrap()
}

#[test]
fn the_path_leads_to_a_value_that_is_rejected_changed_or_too_deep() {
    #[derive(Serialize, Deserialize)]
    enum Shape {
        Wrapped(Option<Lossy>),
        Fields { first: u8, second: (u8, Lossy) },
    }
    #[derive(Serialize, Deserialize)]
    struct Nested(Vec<Self>);

    let lossy = |lost| Lossy { lost };
    assert_eq!(path_of(vec![User::with_label("a"), User::with_label("name")]).as_str(), "[1]");
    assert_eq!(path_of(User::with_label("name")).as_str(), "");
    assert_eq!(path_of(Shape::Wrapped(Some(lossy(1)))).as_str(), "Wrapped.lost");
    assert_eq!(path_of(Shape::Fields { first: 0, second: (0, lossy(1)) }).as_str(), "Fields.second[1].lost");

    assert_eq!(path_of((Some(None::<u8>), lossy(1))).as_str(), "[1].lost");

    let table: HashMap<_, _> = (0..100).map(|key| (key, vec![lossy(0), lossy((key == 42).into())])).collect();
    assert_eq!(path_of(table).as_str(), "42[1].lost");

    let nested = |levels| (0..levels).fold(Nested(Vec::new()), |inner, _| Nested(vec![inner]));
    let path = path_of(BTreeMap::from([('a', nested(100)), ('b', nested(170))]));
    assert!(path.as_str().starts_with("b[0][0]"), "{path}");
}

#[test]
fn a_key_from_a_client_is_bounded_and_escaped() {
    let key = format!("\"}}\\\n\u{1b}{}", "é".repeat(100_000));
    let why = write_state(&mut Register(BTreeMap::from([(key.clone(), User::with_label("name"))])), 1_000);
    let message = why.unwrap_err().to_string();
    assert!(message.len() < 3_000 && !message.contains(char::is_control), "{message}");

    let path = path_of(BTreeMap::from([(key, Lossy { lost: 1 })]));
    assert!(path.as_str().len() < 100 && path.as_str().ends_with("é.lost"), "{path}");
    assert!(path.label().starts_with("\\\"}\\\\\u{fffd}\u{fffd}é"), "{path}");
}
