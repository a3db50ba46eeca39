//! Reads, commands and snapshots share the state's thread.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::SeqCst},
        mpsc::{Sender, channel},
    },
    task::{Context, Waker},
    thread,
    time::Duration,
};

use quorate_service::{
    Node, Persistent, Replicated, Sessions, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    block_on,
};

use crate::{
    common::cluster,
    kinds::{Counter, InMemory, Kind, retry, start_node},
    tally::Tally,
};

/// Submits a request that cannot complete yet.
fn begin<F: Future>(request: F) -> Pin<Box<F>> {
    let mut request = Box::pin(request);
    assert!(request.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    request
}

/// Blocks the state's thread until the result is dropped.
fn occupy<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>) -> Sender<()> {
    let (enter, entered) = channel();
    let (release, released) = channel();
    let _read = begin(node.read_stale(move |_| {
        enter.send(()).unwrap();
        released.recv()
    }));
    entered.recv().unwrap();
    release
}

fn wait_until_committed<S: Replicated<Command: Send, Reply: Send> + 'static>(node: &Node<S>, index: u64) {
    while block_on(node.status()).unwrap().committed < index {
        thread::yield_now();
    }
}

/// Stands for slow work, such as a scan of the state. No test relies on it to wait for something.
fn take_time() {
    thread::sleep(Duration::from_millis(2));
}

/// There are more writes than reads, so it is not enough to alternate between them.
fn writes_overtake_slow_local_reads<K: Kind>() {
    let folder = tempfile::tempdir().unwrap();
    let node = K::start(cluster(folder.path(), 1).remove(0), &Tally::default()).unwrap();
    let (session, number) = retry(|| K::open_session(&node));
    let before = block_on(node.status()).unwrap().last_index;

    let release = occupy(&node);
    let scan = |state: &K::State| {
        take_time();
        K::counts(state).values().sum::<u64>()
    };

    let mut reads: Vec<_> = (0..100).map(|_| begin(node.read_stale(scan))).collect();
    for nth in 1..=200 {
        drop(begin(K::write(&node, session, number + nth, "name".into())));
    }

    wait_until_committed(&node, before + 200);
    drop(release);

    assert_eq!(block_on(reads.pop().unwrap()), Ok(200));
    block_on(node.stop()).unwrap();
}

#[test]
fn local_reads_do_not_starve_a_state_in_memory() {
    writes_overtake_slow_local_reads::<Sessions<InMemory>>();
}

#[test]
fn local_reads_do_not_starve_a_persistent_state() {
    writes_overtake_slow_local_reads::<Persistent<Tally>>();
}

#[test]
fn abandoned_reads_neither_run_nor_pile_up() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = cluster(folder.path(), 1).remove(0);
    config.replica.commands_max = 8;
    let node = start_node(config, Counter(0)).unwrap();
    let runs = Arc::new(AtomicU32::new(0));
    let count = || {
        let runs = Arc::clone(&runs);
        move |_: &Counter| runs.fetch_add(1, SeqCst)
    };

    let release = occupy(&node);
    for _ in 0..100 {
        drop(begin(node.read_stale(count())));
    }

    let queued = Arc::strong_count(&runs) - 1;
    drop(begin(node.read(count())));
    drop(release);

    retry(|| block_on(node.read(|_| ())).ok());
    block_on(node.read_stale(|_| ())).unwrap();
    assert_eq!(runs.load(SeqCst), 0);
    assert!(queued <= 8, "{queued} reads were queued");

    block_on(node.stop()).unwrap();
}

/// After the first command, a snapshot goes on in slow pieces until `COMMANDS` are applied.
#[derive(Default)]
struct Incremental {
    commands: u64,
    pieces: u64,
}

const COMMANDS: u64 = 300;

impl StateMachine for Incremental {
    type Command = ();
    /// The pieces so far.
    type Reply = u64;

    fn apply(&mut self, (): ()) -> u64 {
        self.commands += 1;
        self.pieces
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        if (1..COMMANDS).contains(&self.commands) {
            take_time();
            self.pieces += 1;
            to.to_be_continued();
        }
    }

    fn restore(&mut self, _: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        Ok(())
    }
}

#[test]
fn an_incremental_snapshot_does_not_starve_commands() {
    let folder = tempfile::tempdir().unwrap();
    let node = start_node(cluster(folder.path(), 1).remove(0), Incremental::default()).unwrap();
    block_on(node.write(())).unwrap();
    let _backup = begin(node.backup());
    while block_on(node.read_stale(|state| state.pieces)) == Ok(0) {}

    let before = block_on(node.status()).unwrap().last_index;

    let release = occupy(&node);
    let writes: Vec<_> = (0..COMMANDS).map(|_| begin(node.write(()))).collect();
    wait_until_committed(&node, before + COMMANDS);
    drop(release);

    let replies: Vec<u64> = writes.into_iter().map(|write| block_on(write).unwrap()).collect();
    let pieces = replies[replies.len() - 1] - replies[0];
    assert!(pieces < COMMANDS / 2, "the commands waited for {pieces} pieces");

    block_on(node.stop()).unwrap();
}
