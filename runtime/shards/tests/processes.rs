//! Tests with real processes. This program is also the node. In the test of this file, nodes are killed while
//! each transfers money from its own account to a shared one.
#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a test with processes"
)]

mod bank;
#[cfg(unix)]
#[path = "processes/minority.rs"]
mod minority;

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, ExitCode, Stdio},
    time::Duration,
};

use libtest_mimic::{Arguments, Trial};
use quorate_shards::{Config, Layout, Shards, block_on};
use quorate_sim::{depth::is_full, ports::free_addresses};

use crate::bank::Bank;

const FUNDS: i64 = 1_000_000_000;

fn main() -> ExitCode {
    if let [_, role, id, data, addresses @ ..] = &std::env::args().collect::<Vec<_>>()[..] {
        if role == "--node" {
            node(id.parse().unwrap(), data, addresses);
            return ExitCode::SUCCESS;
        }
        #[cfg(unix)]
        if role == "--one-of-five" {
            minority::node(id.parse().unwrap(), data, addresses);
            return ExitCode::SUCCESS;
        }
    }
    let trial = |name: &str, test: fn()| {
        Trial::test(name, move || {
            test();
            Ok(())
        })
    };
    let mut tests = vec![
        trial("kills_lose_no_transfer_and_split_none", kills_lose_no_transfer_and_split_none),
        #[cfg(unix)]
        trial("a_broken_minority_stops_no_healthy_shard", minority::a_broken_minority_stops_no_healthy_shard),
    ];
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut tests, Trial::name));
    libtest_mimic::run(&arguments, tests).exit_code()
}

fn kills_lose_no_transfer_and_split_none() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let start = |slot: usize| {
        let (mut command, id) = (Command::new(std::env::current_exe().unwrap()), (slot + 1).to_string());
        command.args(["--node", &id]).arg(folder.path().join(&id)).args(&addresses);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
    };
    let mut nodes = [0, 1, 2].map(start);
    let mut seen = ask(&mut nodes[0], FUNDS);
    let mut check = |node: &mut Child| {
        for _ in 0..if is_full() { 20 } else { 1 } {
            let balances = ask(node, 0);
            assert_eq!(balances.iter().sum::<i64>(), 4 * FUNDS, "half a transfer");
            assert!(balances[0] >= seen[0], "{balances:?} after {seen:?}");
            seen = balances;
        }
    };
    let rounds: &[&[usize]] =
        if is_full() { &[&[0], &[1], &[0, 1, 2], &[2, 0]] } else { &[&[0], &[0, 1, 2]] };
    for &victims in rounds {
        for slot in victims {
            nodes[*slot].kill().unwrap();
            nodes[*slot].wait().unwrap();
        }
        if victims.len() == 1 {
            check(&mut nodes[2]);
        }
        for slot in victims {
            nodes[*slot] = start(*slot);
        }
        nodes.iter_mut().for_each(&mut check);
    }
    let has_moved = seen[0] > FUNDS || (0..100).any(|_| ask(&mut nodes[0], 0)[0] > FUNDS);
    assert!(has_moved, "nothing was transferred");
    for mut node in nodes {
        assert!(node.wait().unwrap().success());
    }
}

/// Adds an amount to all accounts, and returns their balances.
fn ask(node: &mut Child, amount: i64) -> Vec<i64> {
    writeln!(node.stdin.as_mut().unwrap(), "{amount}").unwrap();
    let line = BufReader::new(node.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    line.split(' ').map(|balance| balance.parse().unwrap()).collect()
}

/// Ends with its input, so also if the test fails.
fn node(id: u64, data: &str, addresses: &[String]) {
    let mut config = Config::new("bank", id, data, (1..).zip(addresses.iter().map(String::as_str))).unwrap();
    config.settings.layout = Layout::Hash(16);
    config.settings.call_timeout = Duration::from_secs(120);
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
        let amount = line.unwrap().parse().unwrap();
        let balances = block_on(node.transact((0..4).map(|account| (account, amount)))).unwrap();
        println!("{}", balances.iter().map(i64::to_string).collect::<Vec<_>>().join(" "));
    }
}
