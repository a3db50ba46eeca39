//! The example `multi_raft`, with nodes that are killed under writes.

use std::{collections::BTreeSet, fs, path::Path, process::Stdio};

use quorate_sim::{
    harness::{Process, child},
    ports::free_addresses,
};
use redb::{Database, ReadableTable as _, TableDefinition};

use crate::multi_raft;

const GROUPS: usize = 4;
/// How many additions are typed at once, to all groups together.
const BURST: usize = 80;

/// Runs a node with short logs, so that it compacts them, and needs snapshots after a restart.
pub(crate) fn run_node(arguments: &[&str]) {
    multi_raft::run(arguments, |config| config.log_bytes_max = 3_000).unwrap();
}

pub(crate) fn no_acknowledged_write_is_lost(kills: u32) {
    let directory = tempfile::tempdir().unwrap();
    let cluster = Cluster { directory: directory.path(), addresses: free_addresses() };
    let mut nodes = [0, 1, 2].map(|place| cluster.start("new", place));
    let mut counters = Counters::default();
    for node in &nodes {
        counters.check(node);
    }

    // Each node leads some of the groups. One is killed while another one writes.
    for victim in (0..3).cycle().take(kills as usize) {
        let writer = (victim + 1) % 3;
        type_burst(&nodes[writer]);
        counters.count(&nodes[writer].line());
        nodes[victim].kill();
        counters.count_replies(&nodes[writer], BURST - 1);

        counters.check(&nodes[writer]);
        type_burst(&nodes[writer]);
        counters.count_replies(&nodes[writer], BURST);
        nodes[victim] = cluster.start("start", victim);
        counters.check(&nodes[victim]);
    }

    // After a kill of all nodes, only the databases have the writes.
    type_burst(&nodes[0]);
    counters.count_replies(&nodes[0], BURST / 2);
    for node in &mut nodes {
        node.kill();
    }
    for counter in &mut counters.0 {
        counter.at_most += BURST as u64;
    }
    let mut nodes = [0, 1, 2].map(|place| cluster.start("start", place));
    for node in &nodes {
        counters.check(node);
    }

    // A node loses its database. Its sequence numbers begin again, and the logs still have the earlier ones.
    for _ in 0..2 {
        nodes[0].kill();
        fs::remove_dir_all(directory.path().join("1")).unwrap();
        nodes[0] = cluster.start("start", 0);
        nodes[0].send("add 0 1");
        counters.count_replies(&nodes[0], 1);
        counters.check(&nodes[0]);
    }

    // The database stays small only if checkpoints delete records.
    while counters.0[0].at_least < 100 {
        type_burst(&nodes[1]);
        counters.count_replies(&nodes[1], BURST);
        counters.check(&nodes[1]);
    }
    let [_first, second, _third] = nodes;
    second.finish();
    assert!(
        !has_first_entry(&directory.path().join("2/raft.redb")),
        "no checkpoint has replaced the records"
    );
}

/// A node that used the records of another one would have forgotten its own votes.
pub(crate) fn a_database_belongs_to_one_node() {
    let directory = tempfile::tempdir().unwrap();
    let [first, second] = free_addresses();
    let members = format!("1={first} 2={second}");
    run_alone(directory.path(), &format!("new data 1 4 {members}")).finish();

    for other in [format!("2 4 {members}"), format!("1 5 {members}"), format!("1 4 1={first}")] {
        let error = rejection(directory.path(), &format!("start data {other}"));
        assert!(error.contains("belongs to node 1 of [1, 2], with 4 groups"), "{error}");
    }
    run_alone(directory.path(), &format!("start data 1 4 {members}")).finish();
}

pub(crate) fn bad_input_gets_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    for (arguments, expected) in [
        (format!("new data one 4 1={address}"), "`one` is not a valid id"),
        (format!("new data 1 many 1={address}"), "`many` is not a valid number of groups"),
        (format!("new data 1 0 1={address}"), "GROUPS must be between 1 and 2000"),
        (format!("new data 1 2001 1={address}"), "GROUPS must be between 1 and 2000"),
        ("new data 1 4 1=9201".to_owned(), "`9201` is not a valid address"),
    ] {
        let error = rejection(directory.path(), &arguments);
        assert!(error.contains(expected), "{error}");
    }

    let node = run_alone(directory.path(), &format!("new data 1 4 1={address}"));
    for line in [&b"add one"[..], b"get \xff"] {
        node.send(line);
        assert!(node.line().starts_with("error: "));
    }
    assert_eq!(node.ask("get 4"), "4: rejected: there is no such group");
}

fn run_alone(directory: &Path, arguments: &str) -> Process {
    Process::server(child("groups").current_dir(directory).args(arguments.split(' '))).0
}

/// What a node prints when it rejects its arguments.
fn rejection(directory: &Path, arguments: &str) -> String {
    let mut command = child("groups");
    command.current_dir(directory).args(arguments.split(' ')).stdin(Stdio::null());

    let output = command.output().unwrap();
    assert!(!output.status.success(), "`{arguments}` is accepted");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Whether group 0 still has a record with its first entry.
fn has_first_entry(path: &Path) -> bool {
    let database = Database::open(path).unwrap();
    let records = TableDefinition::<(u32, u64), &[u8]>::new("records");
    let table = database.begin_read().unwrap().open_table(records).unwrap();

    table.iter().unwrap().map(Result::unwrap).any(|(key, bytes)| {
        let record = postcard::from_bytes(bytes.value()).unwrap();
        key.value().0 == 0 && matches!(record, quorate_raft::Record::Append { first, .. } if first.0 == 1)
    })
}

struct Cluster<'a> {
    directory: &'a Path,
    addresses: [String; 3],
}

impl Cluster<'_> {
    /// Starts the node with the id `place + 1`.
    fn start(&self, mode: &str, place: usize) -> Process {
        let id = (place + 1).to_string();
        let members = (1..).zip(&self.addresses).map(|(id, address)| format!("{id}={address}"));

        let mut command = child("groups");
        command.current_dir(self.directory).args([mode, &id, &id, &GROUPS.to_string()]).args(members);
        Process::server(&mut command).0
    }
}

fn type_burst(node: &Process) {
    for group in (0..GROUPS).cycle().take(BURST) {
        node.send(format!("add {group} 1"));
    }
}

/// What the replies so far imply for each group. Every addition adds 1.
#[derive(Default)]
struct Counters([Counter; GROUPS]);

#[derive(Debug, Default)]
struct Counter {
    at_least: u64,
    at_most: u64,
    /// The value at the last read.
    read: u64,
    results: BTreeSet<u64>,
}

impl Counters {
    fn count_replies(&mut self, node: &Process, replies: usize) {
        for _ in 0..replies {
            self.count(&node.line());
        }
    }

    fn count(&mut self, line: &str) {
        let (group, reply) = line.split_once(": ").unwrap();
        let counter = &mut self.0[group.parse::<usize>().unwrap()];
        if reply.starts_with("rejected") {
            return;
        }

        counter.at_most += 1;
        if reply == "unknown" {
            return;
        }

        counter.at_least += 1;
        if reply != "added" {
            let result = reply.parse().unwrap();
            assert!(result > counter.read, "{line} is the result of an earlier command: {counter:?}");
            assert!(counter.results.insert(result), "{line} was returned twice");
        }
    }

    /// Reads each group on this node, and retries until the group has a leader.
    fn check(&mut self, node: &Process) {
        for (group, counter) in self.0.iter_mut().enumerate() {
            let value = loop {
                let line = node.ask(&format!("get {group}"));
                if let Ok(value) = line.split_once(": ").unwrap().1.parse() {
                    break value;
                }
            };

            let highest = counter.results.last().copied().unwrap_or(0);
            let expected = counter.at_least.max(highest)..=counter.at_most;
            assert!(expected.contains(&value), "group {group} has {value}: {counter:?}");
            counter.at_least = value;
            counter.read = value;
        }
    }
}
