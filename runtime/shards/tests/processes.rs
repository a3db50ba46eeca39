//! Tests with real processes. This program is also the node. In the main test of this file, nodes are killed while
//! each transfers money from its own account to a shared one.
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a test with processes"
)]

#[path = "../examples/accounts.rs"]
mod accounts;
mod bank;
#[cfg(unix)]
#[path = "processes/minority.rs"]
mod minority;

use std::{path::Path, process::ExitCode, time::Duration};

use quorate_shards::{Config, Layout, Shards, block_on};
use quorate_sim::{
    depth::is_full,
    harness::{Process, child, run_if_child, run_tests, test},
    ports::free_addresses,
};

use crate::bank::Bank;

const FUNDS: i64 = 1_000_000_000;

fn main() -> ExitCode {
    run_if_child("accounts", |arguments| {
        let (id, config) = config(arguments, 16);
        accounts::serve(id, config, id == 1)
    });
    run_if_child("main of accounts", |_| accounts::main());
    run_if_child("one of three", node);
    #[cfg(unix)]
    run_if_child("one of five", minority::node);
    run_tests!([
        test("the_example_rejects_an_unknown_option", the_example_rejects_an_unknown_option),
        test("a_burst_into_the_example_succeeds", a_burst_into_the_example_succeeds),
        test(
            "transfers_stay_durable_and_atomic_when_nodes_are_killed",
            transfers_stay_durable_and_atomic_when_nodes_are_killed
        ),
        #[cfg(unix)]
        test("a_broken_minority_stops_no_healthy_shard", minority::a_broken_minority_stops_no_healthy_shard),
    ])
}

fn start_node(role: &str, id: u64, directory: &Path, addresses: &[String]) -> Process {
    Process::interactive(child(role).arg(id.to_string()).arg(directory.join(id.to_string())).args(addresses))
}

/// The id and the configuration of a node, from the arguments that [`start_node`] gave it.
fn config(arguments: &[&str], shards: u32) -> (u64, Config) {
    let id = arguments[0].parse().unwrap();
    let nodes = (1..).zip(arguments[2..].iter().copied());
    let mut config = Config::new("bank", id, arguments[1], nodes).unwrap();
    config.settings.layout = Layout::Hash(shards);
    config.settings.call_timeout = Duration::from_secs(120);
    (id, config)
}

fn the_example_rejects_an_unknown_option() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = child("main of accounts");
    let output = command.args(["1", "--no-bootstrap"]).current_dir(&directory).output().unwrap();

    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("the only option"), "{output:?}");
    assert!(!directory.path().join("quorate-data").exists());
}

/// Each node runs its lines one after another, on accounts of its own.
fn a_burst_into_the_example_succeeds() {
    const WRITES: usize = 1_000;
    const ACCOUNTS: usize = 30;

    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let nodes = [1, 2, 3].map(|id| start_node("accounts", id, directory.path(), &addresses));
    for node in &nodes {
        assert!(node.line().contains("is running"));
    }

    let writes = (0..WRITES).zip(nodes.iter().cycle());
    for (write, node) in writes.clone() {
        node.send(format!("account-{} 1", write % ACCOUNTS));
    }
    for (write, node) in writes {
        assert_eq!(node.line(), format!("[{}]", write / ACCOUNTS + 1));
    }
}

fn transfers_stay_durable_and_atomic_when_nodes_are_killed() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let start = |slot: usize| start_node("one of three", slot as u64 + 1, directory.path(), &addresses);
    let mut nodes = [0, 1, 2].map(start);
    assert_eq!(nodes[0].ask("new cluster"), "0");
    let mut seen = add_to_all(&nodes[0], FUNDS);

    // The total stays the same, and the shared account only grows.
    let mut check = |node: &Process| {
        for _ in 0..if is_full() { 20 } else { 1 } {
            let balances = add_to_all(node, 0);
            assert_eq!(balances.iter().sum::<i64>(), 4 * FUNDS, "half a transfer");
            assert!(balances[0] >= seen[0], "{balances:?} after {seen:?}");
            seen = balances;
        }
    };
    let rounds: &[&[usize]] =
        if is_full() { &[&[0], &[1], &[0, 1, 2], &[2, 0]] } else { &[&[0], &[0, 1, 2]] };

    for &victims in rounds {
        for slot in victims {
            nodes[*slot].kill();
        }
        if victims.len() == 1 {
            check(&nodes[2]);
        }
        for slot in victims {
            nodes[*slot] = start(*slot);
        }
        for node in &nodes {
            check(node);
        }
    }

    let has_moved = seen[0] > FUNDS || (0..100).any(|_| add_to_all(&nodes[0], 0)[0] > FUNDS);
    assert!(has_moved, "nothing was transferred");
    for node in nodes {
        node.finish();
    }
}

/// Adds an amount to all accounts, and returns their balances.
fn add_to_all(node: &Process, amount: i64) -> Vec<i64> {
    node.ask(&amount.to_string()).split(' ').map(|balance| balance.parse().unwrap()).collect()
}

/// Runs a node that keeps transferring money to account 0. Each line of its input is `new cluster`, or an amount
/// to add to all accounts. It exits at the end of its input.
fn node(arguments: &[&str]) {
    let (id, mut config) = config(arguments, 16);
    config.settings.snapshot_log_bytes_min = 2_000;
    config.host.checkpoint_bytes_min = 20_000;
    let node = Shards::<Bank>::start(config).unwrap();
    let busy = node.clone();
    std::thread::spawn(move || {
        loop {
            let _ = block_on(busy.transact([(id, -1), (0, 1)])); // rejected until there are funds
        }
    });
    for line in std::io::stdin().lines() {
        let line = line.unwrap();
        if line == "new cluster" {
            block_on(node.new_cluster()).unwrap();
            println!("0");
            continue;
        }

        let amount = line.parse().unwrap();
        let balances = block_on(node.transact((0..4).map(|account| (account, amount)))).unwrap();
        println!("{}", balances.iter().map(i64::to_string).collect::<Vec<_>>().join(" "));
    }
}
