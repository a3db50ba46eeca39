//! A detached state that lags far behind its node.

use core::mem;

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time};
use quorate_quorum::Voters;
use quorate_raft::{Body, Entries, Entry, Envelope, Index, LogId, Message, Payload, Role, Term};
use quorate_replica::{
    Config, Encoding, Event, Failure, Seen, SnapshotReader, SnapshotWriter, StateMachine, Unreadable,
    detached::{self, Applier, Command, Detached},
};

use crate::lab::{ReadNumber, config, image_without_id};

/// Counts the texts that were written. A restore takes two calls, of which the first changes nothing.
#[derive(Default)]
struct Count(u64);

impl StateMachine for Count {
    type Command = String;
    type Reply = u64;
    const ENCODING: Encoding = Encoding::Positions;

    fn apply(&mut self, _: String) -> u64 {
        self.0 += 1;
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.put_part(self.0.to_le_bytes().to_vec().into());
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), Unreadable> {
        if from.is_new() {
            from.to_be_continued();
            return Ok(());
        }
        self.0 = u64::from_le_bytes(from.take(8)?.as_slice().try_into()?);
        Ok(())
    }
}

type Node = Detached<Count, ReadNumber<Count>>;

/// A node whose applier works only when the test lets it.
struct LaggingNode {
    node: Node,
    applier: Applier<Count, ReadNumber<Count>>,
    /// How many jobs the applier was given.
    jobs: usize,
    out: OutboxOf<Node>,
    now: Time,
    sent: Vec<Body>,
    /// The events for callers.
    events: Vec<Event<u64, u64>>,
}

impl LaggingNode {
    fn start(config: Config) -> Self {
        let applier = Applier::new(Count::default(), &config);
        let node = Node::recover(config, image_without_id(), Seed::from_parts(1, 0), Time::ZERO).unwrap();
        let out = OutboxOf::<Node>::new();
        let now = Time::ZERO;
        Self { node, applier, jobs: 0, out, now, sent: Vec::new(), events: Vec::new() }
    }

    /// Passes an input to the node, then confirms its writes and fires its timers.
    fn step(&mut self, input: InputOf<Node>) {
        self.feed(input);
        for _ in 0..5 {
            self.feed(Input::Persisted(self.out.issued()));
            self.now = self.now.next();
            self.feed(Input::Wake);
        }
    }

    fn feed(&mut self, input: InputOf<Node>) {
        self.node.step(self.now, input, &mut self.out);
        for effect in self.out.drain() {
            match effect {
                Effect::Emit(detached::Event::Work(job)) => {
                    self.jobs += 1;
                    self.applier.push(job);
                }
                Effect::Emit(detached::Event::Tell(Event::Role { .. })) | Effect::Persist { .. } => {}
                Effect::Emit(detached::Event::Tell(event)) => self.events.push(event),
                Effect::Send { message, .. } => self.sent.push(message.body),
            }
        }
    }

    fn submit(&mut self, tag: u64, command: quorate_replica::Command<String, ReadNumber<Count>>) {
        self.step(Input::Submit { tag: Tag(tag), command: Command::Ask(command) });
    }

    /// Receives a message of the leader.
    fn receive(&mut self, body: Body) {
        self.step(Input::Receive {
            from: NodeId(3),
            message: Message { envelope: Envelope::ZERO, term: Term(1), body },
        });
    }

    /// Runs the applier until it has no work left.
    fn catch_up(&mut self) {
        loop {
            if let Some(done) = self.applier.work(self.now) {
                self.step(Input::Submit { tag: Tag(0), command: Command::Done(done) });
            } else if let Some(at) = self.applier.deadline() {
                self.now = self.now.max(at);
            } else {
                return;
            }
        }
    }
}

const fn log_id(index: u64) -> LogId {
    LogId { term: Term(1), index: Index(index) }
}

#[test]
pub(crate) fn a_snapshot_replaces_commands_that_the_state_has_not_applied() {
    let voters = Voters::majority((1..=3).map(NodeId)).unwrap();
    let mut node = LaggingNode::start(Config::new(quorate_raft::Config::new(NodeId(1), voters)));
    let append = |entries, committed| {
        let committed = Index(committed);
        Body::Append { prev: LogId::default(), entries, committed, round: 0 }
    };

    let snapshot = |index: u64| Body::Snapshot {
        last: log_id(index),
        part: 0,
        parts: 1,
        bytes: index.to_le_bytes().to_vec().into(),
        round: 0,
    };

    node.receive(append(Entries::new(), 0));

    // A write is committed, and a later read must see it.
    node.submit(1, quorate_replica::Command::Write("a".to_owned()));
    let Some(Body::Forward { incarnation, sequence, payloads }) = node.sent.pop() else {
        panic!("no proposal")
    };
    let entry = |data| Entry { term: Term(1), payload: Payload::Data(data) };
    node.receive(Body::Forwarded { incarnation, sequence, first: Some(Index(1)) });
    node.receive(append(payloads.iter().cloned().map(entry).collect(), 1));
    node.submit(2, quorate_replica::Command::Read(ReadNumber(|count| count.0)));

    let Some(Body::AskRead { incarnation, sequence }) = node.sent.pop() else { panic!("no read") };
    node.receive(Body::AnsweredRead { incarnation, sequence, index: Index(1) });
    assert_eq!(node.jobs, 2);
    assert_eq!(node.events, []);

    // Before the state has done anything, the leader sends one snapshot after the other.
    for index in [10, 20, 30] {
        node.receive(snapshot(index));
        assert_eq!(node.jobs, 3, "later snapshots replace each other while the first one waits");
    }

    assert!(node.applier.state_with(Seen::default()).is_some());
    assert!(node.applier.work(node.now).is_none(), "the first of two pieces was restored");
    assert!(node.applier.state_with(Seen::default()).is_none(), "a half-restored state must not be readable");

    node.catch_up();
    let lost = Event::Failed { tag: Tag(1), failure: Failure::Unknown };
    assert_eq!(node.events, [lost, Event::Answered { tag: Tag(2), answer: 30 }]);
    assert_eq!(node.jobs, 4);
    assert_eq!(node.applier.state().0, 30);
    assert_eq!(node.node.applied(), Index(30));
}

#[test]
fn writes_are_rejected_while_the_log_is_full_of_commands_that_the_state_has_not_applied() {
    let mut raft = config().raft;
    raft.log_bytes_max = 20_000;
    raft.log_keep_entries = 0;

    let mut node = LaggingNode::start(Config { snapshot_log_bytes_min: 5_000, ..Config::new(raft) });
    while node.node.raft().role() != Role::Leader {
        node.now = node.now.max(node.node.deadline().unwrap());
        node.step(Input::Wake);
    }

    let write = || quorate_replica::Command::Write("x".repeat(1_000));
    let mut submitted = 0;
    while node.events.is_empty() {
        submitted += 1;
        assert!(submitted <= 30, "no write was rejected");
        node.submit(submitted, write());
    }

    // Only the last write was rejected. Its number is its tag.
    let rejected = submitted;

    assert_eq!(mem::take(&mut node.events), [Event::Failed { tag: Tag(rejected), failure: Failure::Busy }]);
    assert!(rejected > 15, "rejected {rejected}");

    node.catch_up();
    let replies = mem::take(&mut node.events).into_iter().map(|event| {
        let Event::Applied { tag, reply, .. } = event else { panic!("{event:?}") };
        (tag, reply)
    });
    assert!(replies.eq((1..rejected).map(|nth| (Tag(nth), nth))));

    // The state was written as a snapshot, so the log has capacity again.
    node.submit(100, write());
    node.catch_up();
    assert!(
        matches!(node.events[..], [Event::Applied { reply, .. }] if reply == rejected),
        "{:?}",
        node.events
    );
}

#[test]
pub(crate) fn the_limit_of_a_driver_does_not_split_a_chunk_of_the_state() {
    let mut node = LaggingNode::start(config());
    node.applier.limit_filled_chunks(3);
    node.now += config().raft.election_timeout * 2;
    node.step(Input::Wake);

    node.submit(1, quorate_replica::Command::Snapshot);
    node.catch_up();
    let Some(Event::Snapshot { parts, .. }) = node.events.last() else { panic!("{:?}", node.events) };
    assert_eq!(parts.len(), 1);
}
