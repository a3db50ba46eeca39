#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_raft::{Builder, Command, Event, RaftNode};
use tokio::sync::mpsc;

use crate::{
    client::{COMMAND_BYTES, Client, IN_FLIGHT_BYTES_MAX},
    driver::{App, drive},
    wal::Wal,
};

/// A WAL that always wants a checkpoint.
struct Disk<R>(Arc<std::sync::Mutex<Vec<R>>>);

impl<R: Send + 'static> Wal<R> for Disk<R> {
    fn append(&mut self, record: R) -> io::Result<()> {
        self.0.lock().unwrap().push(record);
        Ok(())
    }
    fn replace(&mut self, records: Vec<R>) -> io::Result<()> {
        *self.0.lock().unwrap() = records;
        Ok(())
    }
    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
    fn is_long(&self) -> bool {
        true
    }
}

fn runtime() -> tokio::runtime::Builder {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time();
    builder
}

mod sagas {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use quorate_txn::saga::executor::{Command, Config, Event, Executor, Image, Plan, Report, Step};

    use super::*;

    /// Completes each step, and crashes when it gets the outcome.
    struct Crashing(Vec<Command>);

    impl App<Executor> for Crashing {
        fn send(&mut self, _: NodeId, (): ()) {}
        fn handle(&mut self, event: &Event) -> Option<Tag> {
            assert!(!matches!(event, Event::Ended { .. }), "the crash");
            if let Event::Run(run) = event {
                self.0.push(Command::Report { key: run.key, report: Report::Done("ok".into()) });
            }
            None
        }
        fn commands(&mut self, _: &Executor) -> Vec<Command> {
            std::mem::take(&mut self.0)
        }
    }

    #[test]
    fn a_saga_stays_in_the_wal_until_its_outcome_is_handled() {
        let config = Config::new(NodeId(1), vec![Plan::new("trip").stage([Step::undoable("hotel")])]);
        let node = Executor::recover(config, Image::default(), Seed::from_parts(0, 0), Time::ZERO).unwrap();
        let records = Arc::default();
        let app = Crashing(vec![Command::Start { id: None, plan: "trip", input: "ann".into() }]);
        let (_client, requests) = Client::<Executor>::new();
        let driver = drive(node, Disk(Arc::clone(&records)), app, mpsc::channel(1).1, requests);

        let runtime = runtime().build().unwrap();
        assert!(catch_unwind(AssertUnwindSafe(|| runtime.block_on(driver))).is_err());
        drop(runtime); // waits until the disk task has written its queue

        let mut image = Image::default();
        for record in records.lock().unwrap().drain(..) {
            Executor::absorb(&mut image, record).unwrap();
        }
        assert_eq!(image.sagas.len(), 1);
    }
}

mod records_without_tickets {
    use std::{convert::Infallible, hash::Hasher};

    use quorate_machine::{Input, InputOf, Machine, OutboxOf};
    use quorate_sim::harness::TIMEOUT;

    use super::*;

    /// Writes a record without a ticket for each command, and reports each checkpoint.
    struct Notes(mpsc::UnboundedSender<()>);

    impl Machine for Notes {
        type Message = ();
        type Command = ();
        type Record = ();
        type Event = Tag;

        fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
            if let Input::Submit { tag, .. } = input {
                out.note(());
                out.emit(tag);
            }
        }
        fn deadline(&self) -> Option<Time> {
            None
        }
        fn digest(&self, _: &mut dyn Hasher) {}
    }

    impl Durable for Notes {
        type Config = Self;
        type Image = ();
        type Error = Infallible;

        fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
            Ok(())
        }
        fn recover(notes: Self, (): (), _: Seed, _: Time) -> Result<Self, Infallible> {
            Ok(notes)
        }
        fn checkpoint(&self, _: &mut dyn FnMut(())) {
            self.0.send(()).unwrap();
        }
    }

    impl App<Notes> for () {
        fn send(&mut self, _: NodeId, (): ()) {}
        fn handle(&mut self, tag: &Tag) -> Option<Tag> {
            Some(*tag)
        }
        fn commands(&mut self, _: &Notes) -> Vec<()> {
            Vec::new()
        }
    }

    #[tokio::test]
    async fn a_long_wal_gets_one_checkpoint_whenever_it_has_grown() {
        let (sender, mut checkpoints) = mpsc::unbounded_channel();
        let (client, requests) = Client::<Notes>::new();
        let driver =
            tokio::spawn(drive(Notes(sender), Disk(Arc::default()), (), mpsc::channel(1).1, requests));

        for _ in 0..20 {
            client.call((), 0).await.unwrap();
            tokio::time::timeout(TIMEOUT, checkpoints.recv()).await.expect("a checkpoint");
        }
        drop(client);

        let wal = driver.await.unwrap().unwrap();
        assert!(wal.0.lock().unwrap().is_empty());
        assert!(checkpoints.is_empty());
    }
}

/// Shows a Raft node to a closure after each turn.
struct Observer<F>(F);

impl<F: FnMut(&RaftNode)> App<RaftNode> for Observer<F> {
    fn send(&mut self, _: NodeId, _: quorate_raft::Message) {}
    fn handle(&mut self, event: &Event) -> Option<Tag> {
        event.tag()
    }
    fn commands(&mut self, node: &RaftNode) -> Vec<Command> {
        self.0(node);
        Vec::new()
    }
}

fn sole_voter() -> Builder {
    Builder::new(NodeId(1), [(NodeId(1), "")]).unwrap()
}

fn node_of_a_new_cluster() -> RaftNode {
    let mut image = quorate_raft::Image::default();
    for record in sole_voter().bootstrap(quorate_raft::LogId::ZERO, "", Seed::from_parts(7, 0)).unwrap() {
        RaftNode::absorb(&mut image, record).unwrap();
    }
    sole_voter().start(image, Seed::from_parts(8, 0), Time::ZERO).unwrap()
}

#[test]
fn a_replay_does_not_sleep_between_batches() {
    use quorate_raft::{Entry, Image, Index, Payload, Term};
    const BATCHES: u64 = 500;
    static SLEEPS: AtomicU64 = AtomicU64::new(0);

    let entry = Entry { term: Term(1), payload: Payload::Data(vec![0; 1000].into()) };
    let entries = (0..BATCHES).map(|_| entry.clone()).collect();
    let image = Image { term: Term(1), entries, committed: Index(BATCHES), ..Image::default() };
    let node = sole_voter().max_message_bytes(1400).start(image, Seed::from_parts(7, 0), Time::ZERO).unwrap();
    let (client, requests) = Client::<RaftNode>::new();
    let mut client = Some(client);
    let app = Observer(|node: &RaftNode| {
        if node.status().delivered >= Index(BATCHES) {
            drop(client.take());
        }
    });

    let runtime = runtime().on_thread_park(|| _ = SLEEPS.fetch_add(1, SeqCst)).build().unwrap();
    runtime.block_on(drive(node, Disk(Arc::default()), app, mpsc::channel(1).1, requests)).unwrap();
    assert!(SLEEPS.load(SeqCst) < BATCHES / 10, "{SLEEPS:?} sleeps");
}

#[tokio::test]
async fn a_burst_waits_in_front_of_the_state_machine() {
    const PAYLOAD_BYTES: usize = IN_FLIGHT_BYTES_MAX / 8 - COMMAND_BYTES;

    let (client, requests) = Client::<RaftNode>::new();
    let mut calls = tokio::task::JoinSet::new();
    for client in std::iter::repeat_n(Arc::new(client), 50) {
        let command = Command::Propose(vec![0; PAYLOAD_BYTES].into());
        calls.spawn(async move { client.call(command, PAYLOAD_BYTES).await });
    }

    let node = node_of_a_new_cluster();
    let mut in_flight_max = 0;
    let app = Observer(|node: &RaftNode| in_flight_max = node.status().outstanding.max(in_flight_max));
    drive(node, Disk(Arc::default()), app, mpsc::channel(1).1, requests).await.unwrap();

    assert_eq!(in_flight_max, 8);
    for outcome in calls.join_all().await {
        assert!(matches!(outcome, Some(Event::Proposed { .. })), "{outcome:?}");
    }
}

#[tokio::test]
async fn acknowledged_writes_survive_checkpoints_and_power_failures() {
    let mut wals = crate::create_cluster().await.unwrap();
    let mut acknowledged = 0;
    let mut unknown = 0;
    let mut last_count = 0;

    for _ in 0..3 {
        let nodes = crate::start(wals).unwrap();
        for turn in 0..100 {
            match nodes[turn % 3].increment().await {
                Some(Event::Proposed { .. }) => acknowledged += 1,
                Some(Event::Unknown { .. }) => unknown += 1,
                _ => {}
            }

            if let Some(count) = nodes[(turn + 1) % 3].read().await {
                assert!((acknowledged..=acknowledged + unknown).contains(&count));
                last_count = count;
            }
        }
        wals = crate::cut_power(nodes).await.unwrap();
    }

    assert!(last_count > 100, "no read has seen the writes of an earlier start");
    assert!(wals.iter().all(|wal| wal.checkpoint_len > 0));
}

struct FailingDisk;

impl<R> Wal<R> for FailingDisk {
    fn append(&mut self, _: R) -> io::Result<()> {
        Ok(())
    }
    fn replace(&mut self, _: Vec<R>) -> io::Result<()> {
        Ok(())
    }
    fn sync(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::StorageFull.into())
    }
    fn is_long(&self) -> bool {
        false
    }
}

#[tokio::test]
async fn a_failed_sync_stops_the_node_and_acknowledges_nothing() {
    let node = node_of_a_new_cluster();
    let (client, requests) = Client::<RaftNode>::new();
    let driver = drive(node, FailingDisk, Observer(|_: &RaftNode| {}), mpsc::channel(1).1, requests);

    let (stopped, outcome) = tokio::join!(driver, client.call(Command::Propose("x".into()), 1));
    assert_eq!(stopped.err().unwrap().kind(), io::ErrorKind::StorageFull);
    assert!(!matches!(outcome, Some(Event::Proposed { .. })));
}
