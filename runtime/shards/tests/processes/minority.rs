//! Five processes keep serving while one is in a crash loop, one is frozen, and both at the same time.

use std::{
    sync::mpsc::{self, TryRecvError},
    thread,
};

use quorate_shards::{Backup, PartStatus, Shards, Status, block_on};
use quorate_sim::{
    depth::is_full,
    harness::{Process, eventually},
    ports::free_addresses,
};

use crate::{bank::Bank, config, start_node};

/// The test uses the lower half of the accounts. The upper half is for the background load, whose locks may
/// be held for as long as another of its shards is unavailable.
const ACCOUNTS: u64 = 64;
const FUNDS: i64 = 1_000_000;
const FROZEN: u64 = 4;
const CRASHING: u64 = 5;

#[track_caller]
fn ask(node: &Process, request: &str) -> i64 {
    node.ask(request).parse().unwrap()
}

pub(crate) fn a_broken_minority_stops_no_healthy_shard() {
    let data = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<5>();
    let start = |id| start_node("one of five", id, data.path(), &addresses);
    let [one, two, three, frozen, mut crashing] = [1, 2, 3, FROZEN, CRASHING].map(start);
    let healthy = [one, two, three];
    let total = FUNDS * i64::try_from(ACCOUNTS).unwrap();
    ask(&healthy[0], "new cluster");
    assert_eq!(ask(&healthy[0], "fund"), total);

    let mut received = 0;
    // A node exits if any of its calls fails, which fails the test.
    let mut serve = |request| {
        for node in healthy.iter().take(if is_full() { 3 } else { 1 }) {
            received += ask(node, request);
        }
    };

    ask(&crashing, "lead quiescent shards");
    // The quick tier has only the second crash loop.
    if is_full() {
        crashing = during_crash_loop(crashing, &start, || {
            serve("use all shards");
            ask(&healthy[1], "start load");
            assert_eq!(ask(&healthy[2], "sum"), total);
        });
    }

    ask(&frozen, "lead shards");
    ask(&frozen, "start load");
    ask(&crashing, "connect");
    frozen.signal("STOP");
    serve("use all shards");
    assert_eq!(ask(&healthy[2], "sum"), total);

    crashing = during_crash_loop(crashing, &start, || serve("use healthy shards"));

    frozen.signal("CONT");
    assert_eq!(ask(&frozen, "sum"), total);
    assert_eq!(ask(&crashing, "read the first account"), FUNDS + received);
    assert_eq!(ask(&crashing, "sum of a backup"), total);
}

/// Restarts the node again and again while `work` runs. Each run lasts until the node has exchanged
/// heartbeats, so its peers keep seeing it alive.
fn during_crash_loop(
    node: Process,
    start: &(impl Fn(u64) -> Process + Sync),
    work: impl FnOnce(),
) -> Process {
    drop(node);
    thread::scope(|scope| {
        let (working, work_ended) = mpsc::channel::<()>();
        let crashes = scope.spawn(move || {
            for run in 1.. {
                let node = start(CRASHING);
                ask(&node, "connect");
                if run > 2 && work_ended.try_recv() == Err(TryRecvError::Disconnected) {
                    return node;
                }
            }
            unreachable!()
        });
        work();
        drop(working);
        crashes.join().unwrap()
    })
}

/// Answers each line of its input with a number. Exits at the end of the input, and if a call fails.
pub(crate) fn node(arguments: &[&str]) {
    let (id, config) = config(arguments, 10);
    let node = Shards::<Bank>::start(config).unwrap();
    // Adds an amount to each account, and returns the new total.
    let add_to_all = |amount| {
        block_on(node.transact((0..ACCOUNTS).map(|account| (account, amount)))).unwrap().iter().sum()
    };
    let led_shards = |status: &Status| -> Vec<_> {
        status.parts.iter().filter(|shard| shard.leader == Some(id)).cloned().collect()
    };

    for line in std::io::stdin().lines() {
        let answer: i64 = match &*line.unwrap() {
            "new cluster" => block_on(node.new_cluster()).map(|()| 0).unwrap(),
            "fund" => add_to_all(FUNDS),
            "sum" => add_to_all(0),
            "sum of a backup" => sum_of_a_backup(&node),
            "read the first account" => block_on(node.read(0, ())).unwrap(),
            "connect" => {
                wait_for_status(&node, |status| status.nodes.len() == 5 && status.unreachable.len() <= 1)
            }
            "lead shards" => wait_for_status(&node, |status| !led_shards(status).is_empty()),
            "lead quiescent shards" => {
                wait_for_status(&node, |status| led_shards(status).iter().any(|part| part.is_resting))
            }
            "use all shards" => collect(&node, |_| true),
            "use healthy shards" => {
                collect(&node, |part| ![FROZEN, CRASHING].iter().all(|node| part.nodes.contains(node)))
            }
            "start load" => start_load(node.clone()),
            other => unreachable!("{other}"),
        };
        println!("{answer}");
    }
}

/// Waits until the status satisfies the condition. It returns 0 because each request needs a number as its
/// answer.
fn wait_for_status(node: &Shards<Bank>, holds: impl Fn(&Status) -> bool) -> i64 {
    eventually("a status", || holds(&block_on(node.status()).unwrap()).then_some(()));
    0
}

/// Transfers 1 from each of the chosen shards to the first account, and returns how much that was. If the
/// first account's shard is not chosen, the money goes to another one, and this returns 0.
fn collect(node: &Shards<Bank>, is_chosen: impl Fn(&PartStatus) -> bool) -> i64 {
    let parts = block_on(node.status()).unwrap().parts;
    let account_in =
        |part: &PartStatus| (0..ACCOUNTS / 2).find(|account| block_on(node.part_of(*account)) == Ok(part.id));
    let mut accounts: Vec<_> = parts.iter().filter(|part| is_chosen(part)).filter_map(account_in).collect();
    accounts.sort_unstable();
    assert!(accounts.len() >= 4, "{parts:?}");
    for &from in &accounts[1..] {
        block_on(node.transact([(from, -1), (accounts[0], 1)])).unwrap();
    }
    if accounts[0] == 0 { i64::try_from(accounts.len() - 1).unwrap() } else { 0 }
}

fn start_load(node: Shards<Bank>) -> i64 {
    thread::spawn(move || {
        let half = ACCOUNTS / 2;
        for from in (0..half).cycle().take(if is_full() { usize::MAX } else { 32 }) {
            let _ = block_on(node.transact([(half + from, -1), (half + (from + 7) % half, 1)])); // may time out
        }
    });
    0
}

fn sum_of_a_backup(node: &Shards<Bank>) -> i64 {
    let mut file = Vec::new();
    block_on(node.backup(&mut file)).unwrap();
    let mut backup = Backup::read_from(&file[..]).unwrap();
    std::iter::from_fn(|| backup.next_part::<Bank>().unwrap()).flat_map(|shard| shard.0.into_values()).sum()
}
