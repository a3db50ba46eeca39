//! A session whose commands are rejected as `Busy`.

use std::{
    sync::mpsc::{Receiver, Sender, channel},
    thread,
    time::Duration,
};

use quorate_service::{
    Error, Node, Session, Sessions, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine, block_on,
};
use serde::{Deserialize, Serialize};

use crate::{
    common::{Site, stop_all},
    kinds::start_node,
};

const LOG_BYTES: usize = 100_000;
/// The most submissions that fit into two attempts if the session pauses after each rejection.
const SUBMISSIONS_MAX: usize = 13;

/// A command that fits into the log only once. A session clones it for each submission, and each clone is
/// reported to the test.
#[derive(Serialize, Deserialize)]
struct Large {
    text: String,
    #[serde(skip)]
    submitted: Option<Sender<()>>,
}

impl Large {
    fn new() -> (Self, Receiver<()>) {
        let (submitted, submissions) = channel();
        (Self { text: "x".repeat(LOG_BYTES * 2 / 3), submitted: Some(submitted) }, submissions)
    }
}

impl Clone for Large {
    fn clone(&self) -> Self {
        if let Some(submitted) = &self.submitted {
            submitted.send(()).unwrap();
        }
        Self { text: self.text.clone(), submitted: None }
    }
}

/// Waits until a command was submitted this many times, or its write has ended.
fn wait_for_submissions(submissions: &Receiver<()>, count: usize) {
    submissions.iter().nth(count - 1);
}

struct Count(u64);

impl StateMachine for Count {
    type Command = Large;
    type Reply = u64;

    fn apply(&mut self, _: Large) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

/// Node 1 is the leader, and stays so without a quorum.
fn start(site: &Site, id: u64) -> Node<Sessions<Count>> {
    let mut config = site.config(id, &[1]);
    config.replica.raft.election_timeout = Duration::from_secs(100);
    config.replica.raft.disk_timeout = Duration::from_secs(300);
    config.replica.raft.log_bytes_max = LOG_BYTES;
    config.replica.snapshot_log_bytes_min = 10_000;
    config.host.drain_max = Duration::from_millis(100);
    start_node(config, Sessions::new(Count(0))).unwrap()
}

/// A session on the leader of two nodes, whose follower is down.
fn stalled_session(site: &Site) -> Session<Count> {
    // The creation of the cluster waits for an election timeout, so it gets the usual one.
    let founder = start_node(site.config(1, &[1]), Sessions::new(Count(0))).unwrap();
    block_on(founder.read(|_| ())).unwrap();
    block_on(founder.stop()).unwrap();

    let [leader, follower] = [1, 2].map(|id| start(site, id));
    let session = (0..10).find_map(|_| block_on(Session::open(&leader, 1)).ok()).unwrap();
    assert!((0..10).any(|_| block_on(leader.add(2, site.address(2))).is_ok()));

    block_on(follower.stop()).unwrap();
    session
}

#[test]
fn a_session_outlasts_more_rejections_than_it_has_attempts() {
    let site = Site::new();
    let mut session = stalled_session(&site);
    let leader = session.node.clone();
    let attempts_max = usize::try_from(session.attempts_max).unwrap();

    let (command, submissions) = Large::new();
    let writing = thread::spawn(move || block_on(session.write(command)));
    wait_for_submissions(&submissions, attempts_max + 1);

    let follower = start(&site, 2);
    let outcome = writing.join().unwrap();
    stop_all([&leader, &follower]);
    assert_eq!(outcome, Ok(1));
}

#[test]
fn a_write_that_begins_during_a_stall_outlasts_it() {
    let site = Site::new();
    let mut session = Session { attempts_max: 1, ..stalled_session(&site) };
    let leader = session.node.clone();

    let (earlier, _submissions) = Large::new();
    assert_eq!(block_on(session.write(earlier)), Err(Error::Unknown));

    session.attempts_max = 10;
    let (command, submissions) = Large::new();
    let writing = thread::spawn(move || block_on(session.write(command)));
    wait_for_submissions(&submissions, 2);

    let follower = start(&site, 2);
    let outcome = writing.join().unwrap();
    stop_all([&leader, &follower]);
    assert_eq!(outcome, Ok(2));
}

#[test]
fn a_session_pauses_after_each_rejection_and_gives_up_in_the_end() {
    let site = Site::new();
    let mut session = Session { attempts_max: 2, ..stalled_session(&site) };

    let (command, submissions) = Large::new();
    assert_eq!(block_on(session.write(command)), Err(Error::Unknown));
    let count = submissions.iter().count();
    assert!(count <= SUBMISSIONS_MAX, "{count} submissions");

    // This command has had no effect, so the caller learns of the overload.
    let (command, submissions) = Large::new();
    assert_eq!(block_on(session.write(command)), Err(Error::Busy));
    let count = submissions.iter().count();
    assert!((2..=SUBMISSIONS_MAX).contains(&count), "{count} submissions");

    session.attempts_max = 1;
    let (command, submissions) = Large::new();
    assert_eq!(block_on(session.write(command)), Err(Error::Busy));
    assert_eq!(submissions.iter().count(), 1);
    stop_all([&session.node]);
}
