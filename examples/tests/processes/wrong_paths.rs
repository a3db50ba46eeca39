//! A node that is started with a wrong path acknowledges nothing, and correcting the path is the whole repair.

use std::{process::Command, time::Duration};

use quorate_raft::Waiting;
use quorate_sim::{
    harness::{Process, child, eventually},
    ports::free_addresses,
};

use crate::members::free_address;

/// A write, a read, and what that returns before and after the write.
struct Commands {
    write: &'static str,
    read: &'static str,
    before: &'static str,
    after: &'static str,
}

pub(crate) fn discovery_loses_no_write() {
    let addresses = [(); 3].map(|()| free_address());
    let commands = Commands { write: "put key new", read: "get key", before: "not set", after: r#""new""# };
    assert_no_write_is_lost(&commands, |id, path, is_new| {
        let mut command = child("discovery");
        command.args([&id.to_string(), &addresses[id - 1], path]).args(is_new.then_some("--bootstrap"));
        command.arg("--seeds").args(&addresses);
        command
    });
}

pub(crate) fn raft_sqlite_loses_no_write() {
    let addresses = free_addresses::<3>();
    let commands =
        Commands { write: "put key new", read: "get key", before: "key is not set", after: "key = new" };
    assert_no_write_is_lost(&commands, |id, path, is_new| {
        let address = &addresses[id - 1];
        let mut command = child("fetches");
        command.args([address, mode(is_new), path, &id.to_string(), address, &addresses.join(",")]);
        command
    });
}

pub(crate) fn multi_raft_loses_no_write() {
    let addresses = free_addresses::<3>();
    let commands = Commands { write: "add 0 5", read: "get 0", before: "0: 0", after: "0: 5" };
    assert_no_write_is_lost(&commands, |id, path, is_new| {
        let mut command = child("groups");
        command.args([mode(is_new), path, &id.to_string(), "1"]);
        command.args((1..).zip(&addresses).map(|(id, address)| format!("{id}={address}")));
        command
    });
}

const fn mode(is_new: bool) -> &'static str {
    if is_new { "new" } else { "start" }
}

fn is_failure(response: &str) -> bool {
    ["error", "rejected", "unknown"].iter().any(|word| response.contains(word))
}

fn assert_no_write_is_lost(commands: &Commands, command: impl Fn(usize, &str, bool) -> Command) {
    let directory = tempfile::tempdir().unwrap();
    let start = |id, path: &str, is_new| Process::server(command(id, path, is_new).current_dir(&directory)).0;
    let read =
        |node: &Process| eventually("a read", || Some(node.ask(commands.read)).filter(|it| !is_failure(it)));

    let [one, two, three] = [1, 2, 3].map(|id| start(id, &id.to_string(), id == 1));
    for node in [&one, &two, &three] {
        assert_eq!(read(node), commands.before);

        // Only `discovery` knows this command. It adds its voters one by one.
        let is_settled =
            |response: String| is_failure(&response) || response.starts_with("voters [n1, n2, n3], leader");
        eventually("three voters", || is_settled(node.ask("members")).then_some(()));
    }

    drop(three);
    let three = start(3, "wrong", false);
    three.wait_for(&Waiting::Replacement.to_string());

    // With the wrong directory in its majority, node 1 would acknowledge this well within the time.
    drop(two);
    one.send(commands.write);
    let response = one.line_within(Duration::from_secs(3));
    assert!(response.as_deref().is_none_or(is_failure), "{response:?}");

    drop((one, three));
    let [two, three] = [2, 3].map(|id| start(id, &id.to_string(), false));
    assert_eq!(read(&two), commands.before);
    eventually("a write", || {
        (read(&three) != commands.before || !is_failure(&three.ask(commands.write))).then_some(())
    });
    assert_eq!(read(&two), commands.after);
}
