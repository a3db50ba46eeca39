//! A state that cannot be stored stops no node, and the remedies of its errors work.

use std::collections::BTreeMap;

use quorate_service::{
    Backup, BackupError, Config, Error, Node, Persistent, Replicated, SnapshotError, SnapshotReader,
    SnapshotWriter, StateMachine, block_on,
};
use quorate_sim::harness::eventually;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{
    common::{Site, stop_all},
    kinds::{start_database, start_node},
    lists::{Disk, Table},
    logged::{logged, wait_for_line},
};

const LOG_BYTES: usize = 100_000;
const REMEDY: &str = "restart each node with a larger `log_bytes_max`, and then remove the value";

/// It cannot be read back if a label is called `name`.
#[derive(Clone, Default, Serialize, Deserialize)]
struct User {
    name: String,
    #[serde(flatten)]
    labels: BTreeMap<String, String>,
}

#[derive(Clone, Serialize, Deserialize)]
enum Command {
    Label { user: String, key: String, value: String },
    Remove { user: String },
}

#[derive(Default, Serialize, Deserialize)]
struct Users {
    users: BTreeMap<String, User>,
    /// Whether this is the program for a rescue, whose `snapshot` removes the value.
    #[serde(skip)]
    repairs: bool,
}

impl StateMachine for Users {
    type Command = Command;
    type Reply = ();

    fn apply(&mut self, command: Command) {
        match command {
            Command::Label { user, key, value } => {
                self.users.entry(user).or_default().labels.insert(key, value);
            }
            Command::Remove { user } => {
                self.users.remove(&user);
            }
        }
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if self.repairs {
            self.users.remove("eve");
        }
        to.write(self);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.users = from.read::<Self>()?.users;
        Ok(())
    }
}

fn label(user: &str, key: &str) -> Command {
    Command::Label { user: user.into(), key: key.into(), value: "x".repeat(5_000) }
}

/// The removal follows a long command, which shows that the log has space again.
fn remove(user: &str) -> [Command; 2] {
    [label("filler", "colour"), Command::Remove { user: user.into() }]
}

fn with_log(mut config: Config, log_bytes_max: usize) -> Config {
    config.replica.raft.log_bytes_max = log_bytes_max;
    config.replica.snapshot_log_bytes_min = 10_000;
    config
}

/// The commands are idempotent, so any failure but a full log is retried.
fn write(node: &Node<Users>, command: &Command) -> Result<(), Error> {
    eventually("an outcome", || match block_on(node.write(command.clone())) {
        outcome @ (Ok(()) | Err(Error::LogFull { .. })) => Some(outcome),
        Err(_) => None,
    })
}

/// Stores the value, and adds users until the log is full. Returns their number.
fn fill(node: &Node<Users>) -> usize {
    write(node, &label("eve", "name")).unwrap();
    let failure = |user: usize| Some((write(node, &label(&user.to_string(), "colour")).err()?, user));
    let (error, users) = (0..1_000).find_map(failure).unwrap();

    let message = error.to_string();
    assert!(message.contains(r#"the value at "users.eve""#) && message.contains(REMEDY), "{message}");
    users
}

fn count(node: &Node<Users>) -> usize {
    eventually("a read", || block_on(node.read(|state| state.users.len())).ok())
}

fn await_metric<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>, path: &str, value: u8) {
    let line = format!("quorate_state_unstorable{{path=\"{path}\"}} {value}");
    eventually(&line, || block_on(node.metrics()).unwrap().lines().any(|found| found == line).then_some(()));
}

#[test]
fn a_node_serves_and_reports_the_value_until_a_command_removes_it() {
    logged();
    let site = Site::new();
    let node = start_node(site.config(1, &[1]), Users::default()).unwrap();
    await_metric(&node, "", 0);

    let user = "a\"} 0\nquorate_leads";
    write(&node, &label(user, "name")).unwrap();
    let error = block_on(node.compact()).unwrap_err();
    assert!(matches!(error, Error::Unstorable { .. }), "{error}");
    assert_eq!(block_on(node.backup()), Err(error));
    await_metric(&node, "users.a\\\"} 0\u{fffd}quorate_leads", 1);
    wait_for_line(&["ERROR", "0\u{fffd}quorate_leads", "duplicate field `name`", "log_bytes_max"]);

    write(&node, &Command::Remove { user: user.into() }).unwrap();
    await_metric(&node, "", 0);
    block_on(node.backup()).unwrap();
    stop_all([&node]);
}

#[test]
fn the_remedy_for_a_full_log_works_on_a_cluster_with_a_new_follower() {
    const MEMBERS: [u64; 3] = [1, 2, 3];
    let site = Site::new();
    let config = |id, log_bytes_max| with_log(site.config(id, &MEMBERS), log_bytes_max);
    let mut nodes = MEMBERS.map(|id| start_node(config(id, LOG_BYTES), Users::default()).unwrap());

    let users = fill(&nodes[0]);
    for node in &nodes {
        assert!(matches!(write(node, &label("filler", "colour")), Err(Error::LogFull { .. })));
        assert!(count(node) > users);
    }

    for (id, node) in (1..).zip(&mut nodes) {
        stop_all([&*node]);
        *node = Node::start(config(id, 2 * LOG_BYTES), Users::default()).unwrap();
    }

    // It gets the value through the log, and cannot store it either.
    let follower = Node::start(config(4, 2 * LOG_BYTES), Users::default()).unwrap();
    eventually("an addition", || block_on(nodes[0].add(4, site.address(4))).ok());
    await_metric(&follower, "users.eve", 1);

    for command in remove("eve") {
        write(&follower, &command).unwrap();
    }
    for node in nodes.iter().chain([&follower]) {
        await_metric(node, "", 0);
        assert!(count(node) > users);
        block_on(node.compact()).unwrap();
    }
    stop_all(nodes.iter().chain([&follower]));
}

#[test]
fn a_node_starts_if_the_replay_of_a_long_log_ends_in_such_a_state() {
    let site = Site::new();
    let config = |log_bytes_max| with_log(site.config(1, &[1]), log_bytes_max);
    let node = start_node(config(LOG_BYTES), Users::default()).unwrap();
    for user in 0..30 {
        write(&node, &label(&format!("early {user}"), "colour")).unwrap();
    }
    block_on(node.compact()).unwrap();

    // The WAL grows beyond the log in memory, until it is as large as the snapshot.
    for _ in 0..14 {
        write(&node, &label("filler", "colour")).unwrap();
    }
    let users = fill(&node);
    stop_all([&node]);

    let node = Node::start(config(LOG_BYTES + 20_000), Users::default()).unwrap();
    assert_eq!(count(&node), 30 + users + 2);
    await_metric(&node, "users.eve", 1);
    assert!(block_on(node.metrics()).unwrap().contains("\nquorate_snapshots_restored_total 0\n"));

    for command in remove("eve") {
        write(&node, &command).unwrap();
    }
    block_on(node.compact()).unwrap();
    stop_all([&node]);

    let node = Node::start(config(LOG_BYTES), Users::default()).unwrap();
    assert_eq!(count(&node), 30 + users + 1);
    stop_all([&node]);
}

#[test]
fn a_rescue_names_the_value_and_works_once_it_is_removed() {
    let site = Site::new();
    let config = |log_bytes_max| with_log(site.config(1, &[1]), log_bytes_max);
    let node = start_node(config(LOG_BYTES), Users::default()).unwrap();
    let users = fill(&node);
    stop_all([&node]);

    let error = Backup::rescue(&config(LOG_BYTES), Users::default()).unwrap_err();
    assert!(matches!(&error, BackupError::Unstorable(why) if why.path().unwrap().as_str() == "users.eve"));
    assert!(error.to_string().contains("a program whose `snapshot` first removes that value"), "{error}");

    let rescued_users = |state| {
        let mut rescued = Users::default();
        Backup::rescue(&config(LOG_BYTES), state).unwrap().read(&mut rescued).unwrap();
        rescued.users.len()
    };
    assert_eq!(rescued_users(Users { repairs: true, ..Users::default() }), users);

    let node = Node::start(config(2 * LOG_BYTES), Users::default()).unwrap();
    for command in remove("eve") {
        write(&node, &command).unwrap();
    }
    stop_all([&node]);
    assert_eq!(rescued_users(Users::default()), users + 1);
}

/// A number from 10 to 19 is read as the next one.
#[derive(Clone, Serialize, Deserialize)]
struct Row {
    #[serde(deserialize_with = "successor_of_teens")]
    number: u8,
}

fn successor_of_teens<'de, D: serde::Deserializer<'de>>(from: D) -> Result<u8, D::Error> {
    u8::deserialize(from).map(|number| if (10..20).contains(&number) { number + 1 } else { number })
}

#[test]
fn a_row_that_cannot_be_sent_fails_only_streams_and_backups() {
    let site = Site::new();
    let disk = Disk::default();
    let open = |disk| Persistent::new(Table::<Row>::open(disk));
    let node = start_database(site.config(1, &[1]), open(&disk)).unwrap();
    block_on(node.write(Row { number: 1 })).unwrap();
    block_on(node.compact()).unwrap();

    disk.lock().unwrap().rows.push(json!({ "number": 13 }));
    let error = block_on(node.stream_backup()).unwrap().write_to(&mut Vec::new()).unwrap_err();
    assert!(error.to_string().contains(r#"the value at "number""#), "{error}");

    let empty = Disk::default();
    let follower = Node::start_persistent(site.config(2, &[1]), open(&empty)).unwrap();
    eventually("a learner", || block_on(node.add_learner(2, site.address(2))).ok());
    await_metric(&node, "number", 1);
    block_on(node.write(Row { number: 2 })).unwrap();

    disk.lock().unwrap().rows.remove(1);
    eventually("both rows", || {
        block_on(follower.read(|table| table.rows().len())).ok().filter(|rows| *rows == 2)
    });
    await_metric(&node, "", 0);
    stop_all([&follower, &node]);
}
