//! Clients start each order twice, on different nodes, while the leader is killed, paused and wiped. Each order must
//! have one saga, and each of its calls one idempotency key.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{self, Sender},
    },
    thread,
};

use quorate_service::{
    Config, Node,
    sagas::{Act, Error, Job, Key, NotDone, SagaLog, Sagas, Script, Settings, Worker},
};
use quorate_sim::depth::is_full;

use super::{
    client::Client,
    cluster::{NODES, create, kill_leader, replace_disk, start},
    node::{answer_operator, listen},
    wait_for_additions,
};

const CLIENTS: usize = 9;

pub(crate) fn each_order_has_one_saga() {
    // This many orders end before each fault, and during it.
    let (rounds, orders) = if is_full() { (3, 60) } else { (1, 10) };
    let mut cluster = create("orders");
    let next_order = AtomicU64::new(1);

    thread::scope(|scope| {
        let (ended_sender, ended) = mpsc::channel();
        for client in 0..CLIENTS {
            let folder = cluster.directory().to_owned();
            let ended = ended_sender.clone();
            let next_order = &next_order;
            scope.spawn(move || place_orders(&folder, client % NODES + 1, next_order, &ended));
        }
        drop(ended_sender);

        for _ in 0..rounds {
            wait_for_additions(&ended, orders);
            let killed = kill_leader(&mut cluster);
            wait_for_additions(&ended, orders);
            start(&mut cluster, killed);

            // Each client soon waits for the paused node, so another one waits for the next leader.
            #[cfg(unix)]
            {
                wait_for_additions(&ended, orders);
                let paused = super::cluster::leader(&cluster);
                let mut client = Client::new(cluster.directory(), paused % NODES + 1);
                cluster[paused].signal("STOP");
                for _ in 0..orders {
                    place_order(&mut client, next_order.fetch_add(1, Ordering::Relaxed));
                }
                cluster[paused].signal("CONT");
            }

            wait_for_additions(&ended, orders);
            let wiped = kill_leader(&mut cluster);
            cluster.wipe(wiped);
            wait_for_additions(&ended, orders);
            start(&mut cluster, wiped);
            replace_disk(&cluster, wiped);
        }
    });

    check_calls(&fs::read_to_string(calls_file(cluster.directory())).unwrap(), next_order.into_inner() - 1);
}

/// Places orders until the receiver is gone.
fn place_orders(folder: &Path, node: usize, next_order: &AtomicU64, ended: &Sender<()>) {
    let mut client = Client::new(folder, node);
    let mut other = Client::new(folder, node % NODES + 1);
    loop {
        let order = next_order.fetch_add(1, Ordering::Relaxed);
        let numbers = thread::scope(|scope| {
            let second = scope.spawn(|| place_order(&mut other, order));
            [place_order(&mut client, order), second.join().unwrap()]
        });
        assert_eq!(numbers[0], numbers[1], "order {order} has two outcomes");

        if ended.send(()).is_err() {
            return;
        }
    }
}

/// Returns the number of the order's saga, or 0 if it was compensated.
fn place_order(client: &mut Client, order: u64) -> i64 {
    let number = client.ask_until_known(&format!("order {order}"));
    assert_eq!(number == 0, is_declined(order), "the outcome of order {order}");
    number
}

fn check_calls(lines: &str, orders: u64) {
    let mut keys = BTreeMap::<u64, BTreeSet<Key>>::new();
    for line in lines.lines() {
        let (order, key) = line.split_once(' ').unwrap();
        keys.entry(order.parse().unwrap()).or_default().insert(key.parse().unwrap());
    }
    assert!(keys.keys().copied().eq(1..=orders), "an order has no calls");

    let mut sagas = BTreeSet::new();
    for (order, keys) in &keys {
        let saga = keys.first().unwrap().saga;
        let key = |step, undo| Key { saga, step, undo };
        let last = if is_declined(*order) { key(0, true) } else { key(2, false) };
        assert_eq!(*keys, BTreeSet::from([key(0, false), key(1, false), last]), "the calls of order {order}");
        assert!(sagas.insert(saga), "two orders have the keys of {saga}");
    }

    let owners: BTreeSet<_> = sagas.iter().map(|saga| saga.node).collect();
    println!(
        "{orders} orders under {} owners: {} calls with {} keys",
        owners.len(),
        lines.lines().count(),
        3 * orders
    );
    assert!(owners.len() > 1, "there was no failover");
}

const fn is_declined(order: u64) -> bool {
    order.is_multiple_of(5)
}

/// All nodes append their calls to this file.
fn calls_file(folder: &Path) -> PathBuf {
    folder.join("calls")
}

fn record<T>(mut calls: &File, job: &Job<u64, T>) {
    calls.write_all(format!("{} {}\n", job.input, job.call_key).as_bytes()).unwrap();
}

async fn call<T>(calls: Arc<File>, job: Job<u64, T>) -> Result<(), NotDone> {
    record(&calls, &job);
    Ok(())
}

async fn charge(calls: Arc<File>, job: Job<u64>) -> Result<u64, NotDone> {
    record(&calls, &job);
    if is_declined(job.input) {
        Err(NotDone::Refused("declined".into()))
    } else {
        Ok(job.call_key.saga.number)
    }
}

/// The program of a node.
pub(super) fn run(mut config: Config, id: u64, folder: &Path) {
    // Small enough that restarted nodes find snapshots.
    config.replica.snapshot_log_bytes_min = 20_000;
    let node = Node::start(config, SagaLog::default()).unwrap();

    let script = Script::json("order")
        .stage([Act::undoable("reserve", call::<()>, call)])
        .stage([Act::pivot("charge", charge)])
        .stage([Act::surely("ship", call::<()>)]);
    let calls = File::options().create(true).append(true).open(calls_file(folder)).unwrap();
    let workers = [Worker::new(&script, Arc::new(calls))];

    // The operator's requests must not wait for the sagas, which wait for the cluster.
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_time().build().unwrap();
    let sagas = std::sync::OnceLock::new();
    thread::scope(|scope| {
        scope.spawn(|| {
            let started = runtime.block_on(Sagas::start(node.clone(), Settings::default(), workers));
            sagas.set(started.unwrap()).unwrap();
        });

        listen(&node, id, folder, &|words| {
            let ["order", order] = words else { return answer_operator(&node, id, words) };
            let sagas = sagas.get().ok_or(quorate_service::Error::Stopped)?;
            match runtime.block_on(sagas.run(&script, order, &order.parse().unwrap())) {
                Ok(Ok(results)) => Ok(script.result::<u64>(&results, "charge").unwrap().try_into().unwrap()),
                Ok(Err(_)) => Ok(0),
                Err(Error::Node(error)) => Err(error),
                Err(error) => panic!("{error}"),
            }
        });
    });
}
