//! Nodes whose wall clocks are an hour ahead or behind, by means of `faults.c`.
#![allow(clippy::disallowed_types, reason = "an absolute expiry is a wall-clock time")]

use std::{
    io::{self, Write as _},
    net::{Shutdown, TcpStream},
    time::{SystemTime, UNIX_EPOCH},
};

use super::faults::compile_library;
use crate::common::{Nodes, TIMEOUT, eventually, quorate};

const HOUR_SECONDS: i64 = 3_600;

fn start_three_nodes() -> Nodes {
    let nodes = Nodes::start_with(3, &["--election-timeout=1s"]);
    compile_library(nodes.cluster.directory());
    nodes
}

/// Restarts a node with a clock that is this far ahead.
fn restart(nodes: &mut Nodes, id: u16, offset_seconds: i64) {
    let directory = nodes.cluster.directory().to_owned();
    nodes.kill(id);
    nodes.restart_with(id, |arguments| {
        let mut command = quorate(arguments);
        // The list in `LD_PRELOAD` cannot have a path with a space.
        command.current_dir(directory).env("LD_PRELOAD", "./faults.so");
        command.env("CLOCK_OFFSET_SECONDS", offset_seconds.to_string());
        command
    });
}

/// Restarts node 3 with a wrong clock, and sends it these requests before it can have received its peers' clocks.
/// Returns whether all have succeeded.
fn send_right_after_a_restart(nodes: &mut Nodes, offset_seconds: i64, requests: &[&str]) -> bool {
    for peer in [1, 2] {
        nodes.running(peer).signal("STOP");
    }
    restart(nodes, 3, offset_seconds);

    let mut clients = Vec::new();
    for request in requests {
        let mut client = TcpStream::connect(("127.0.0.1", nodes.client_port(3))).unwrap();
        client.set_read_timeout(Some(TIMEOUT)).unwrap();
        client.write_all(request.as_bytes()).unwrap();
        client.shutdown(Shutdown::Write).unwrap();
        clients.push(client);
    }

    // This round trip through the event loop lets the requests arrive.
    assert!(nodes.info(3, "raft_role").is_some());
    for peer in [1, 2] {
        nodes.running(peer).signal("CONT");
    }

    let replies: Vec<String> =
        clients.into_iter().map(|client| io::read_to_string(client).unwrap()).collect();
    replies.iter().all(|reply| reply.contains("+OK") && !reply.contains('-'))
}

/// Repeats a command until it gets no error.
fn call(nodes: &Nodes, id: u16, words: &[&str]) -> String {
    eventually("a reply", || nodes.client(id).call(words).filter(|reply| !reply.starts_with('-')))
}

fn lock_for_ten_minutes(nodes: &Nodes, id: u16) {
    assert_eq!(call(nodes, id, &["SET", "lock", "owner", "EX", "600"]), "OK");
}

fn assert_is_locked(nodes: &Nodes, id: u16) {
    assert_eq!(call(nodes, id, &["SET", "lock", "second owner", "NX"]), "(nil)");
}

#[test]
fn a_node_that_starts_with_its_clock_ahead_frees_no_lock() {
    let mut nodes = start_three_nodes();
    lock_for_ten_minutes(&nodes, 1);
    call(&nodes, 1, &["WATCH", "any"]); // from now on, no transaction waits for the versions of the peers

    let requests =
        ["SET a 1\r\n", "MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n", "MULTI\r\nSET a 1\r\nDBSIZE\r\nEXEC\r\n"];
    eventually("the writes", || {
        send_right_after_a_restart(&mut nodes, HOUR_SECONDS, &requests).then_some(())
    });
    assert_is_locked(&nodes, 1);
}

#[test]
fn a_node_that_starts_with_its_clock_behind_moves_no_expiry() {
    let mut nodes = start_three_nodes();
    lock_for_ten_minutes(&nodes, 3);
    call(&nodes, 3, &["SET", "other", "write"]); // with this entry, the node stores that the lock is committed

    let end = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + 600;
    let request = format!("SET key value EXAT {end}\r\n");
    eventually("the write", || {
        send_right_after_a_restart(&mut nodes, -HOUR_SECONDS, &[&request]).then_some(())
    });
    assert_eq!(call(&nodes, 1, &["EXPIRETIME", "key"]), end.to_string());
    assert_is_locked(&nodes, 1);
}

#[test]
fn a_leader_expires_no_key_by_clocks_that_were_corrected() {
    let mut nodes = start_three_nodes();
    for id in nodes.ids() {
        nodes.kill(id);
    }
    for id in nodes.ids() {
        restart(&mut nodes, id, HOUR_SECONDS);
    }

    // A restart corrects a clock without the minute that a backward jump takes.
    let leader = nodes.leader();
    let followers: Vec<u16> = nodes.ids().filter(|id| *id != leader).collect();
    for &follower in &followers {
        restart(&mut nodes, follower, 0);
        call(&nodes, follower, &["DBSIZE"]);
    }
    nodes.running(leader).wait_for("ahead of the cluster's time");

    lock_for_ten_minutes(&nodes, followers[1]);
    call(&nodes, followers[1], &["SET", "other", "write"]);
    assert_is_locked(&nodes, followers[1]);
}
