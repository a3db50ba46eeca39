//! A runner that is given a timeout, and partial messages.

use std::{
    hash::Hasher,
    path::Path,
    task::Poll,
    time::{Duration, Instant},
};

use quorate_journal::{
    Durable, Folder, InputOf, Limits, Machine, NodeId, OutboxOf, Output, Runner, Seed, Tag, Time,
};
use quorate_raft::{Command, Event};

use crate::runner::{identity, open};

const PEER: NodeId = NodeId(2);

/// Responds to a partial message with a keepalive, and does nothing else.
struct Keepalive {
    deadline: Option<Time>,
}

impl Machine for Keepalive {
    type Message = &'static str;
    type Command = ();
    type Record = ();
    type Event = ();

    fn step(&mut self, _: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {}

    fn receive_partial(&mut self, _: Time, from: NodeId, out: &mut OutboxOf<Self>) {
        out.send(from, "keepalive");
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Keepalive {
    type Config = Option<Time>;
    type Image = ();
    type Error = std::convert::Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Self::Error> {
        Ok(())
    }

    fn recover(deadline: Option<Time>, (): (), _: Seed, _: Time) -> Result<Self, Self::Error> {
        Ok(Self { deadline })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

fn keepalive(data: &Path, deadline: Option<Time>) -> Runner<Keepalive> {
    Runner::open(Folder::open(data, identity()).unwrap(), deadline, Limits::default()).unwrap()
}

#[test]
fn a_partial_message_reaches_the_machine_even_with_a_timeout_of_zero() {
    let temporary = tempfile::tempdir().unwrap();
    let mut node = keepalive(temporary.path(), None);

    node.inbox().receive_partial(PEER).unwrap();
    let output = Output::Send { to: PEER, message: "keepalive" };
    assert_eq!(node.next_output_timeout(Duration::ZERO).unwrap(), Poll::Ready(Some(output)));
    assert_eq!(node.next_output_timeout(Duration::ZERO).unwrap(), Poll::Pending);
}

#[test]
fn a_timeout_ends_the_wait_and_differs_from_a_stop() {
    let timeout = Duration::from_millis(20);
    for deadline in [None, Some(Time::ZERO), Some(Time::MAX)] {
        let temporary = tempfile::tempdir().unwrap();
        let mut node = keepalive(temporary.path(), deadline);

        // An input without an output does not end the wait.
        node.submit(Tag(1), ());
        let began = Instant::now();
        assert_eq!(node.next_output_timeout(timeout).unwrap(), Poll::Pending);
        assert!(began.elapsed() >= timeout);

        node.inbox().stop().unwrap();
        assert_eq!(node.next_output_timeout(Duration::MAX).unwrap(), Poll::Ready(None));
        assert_eq!(node.next_output_timeout(Duration::ZERO).unwrap(), Poll::Ready(None));
        assert!(node.inbox().receive_partial(PEER).is_err());
    }
}

/// Each record fills the queue of the journal, so that the runner also gives up its waits for the disk.
#[test]
fn a_runner_that_never_waits_completes_its_writes() {
    let temporary = tempfile::tempdir().unwrap();
    let mut limits = Limits::default();
    limits.queue_bytes_max = 1;
    let mut node = open(temporary.path(), &limits);

    for tag in (1..=5).map(Tag) {
        node.submit(tag, Command::Propose("a".into()));
        let outcome = loop {
            match node.next_output_timeout(Duration::ZERO).unwrap() {
                Poll::Ready(Some(Output::Emit(event))) if event.tag() == Some(tag) => break event,
                Poll::Ready(None) => panic!("the runner has stopped"),
                Poll::Ready(Some(_)) | Poll::Pending => std::thread::yield_now(),
            }
        };
        assert!(matches!(outcome, Event::Proposed { .. }), "{outcome:?}");
    }
}
