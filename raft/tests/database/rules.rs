//! Rules of the recipe that a cluster rarely needs, on one replica without Raft's messages.

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_raft::{
    Body, Builder, Bytes, ClusterId, Entry, Envelope, Event, Index, LogId, Message, NodeId, Payload,
    RaftNode, Seed, Term, Time, WalId,
};
use quorate_subjects::raft::founded_image;

use super::{
    model::{Database, Fetch, State, Transfer},
    recipe::Replica,
};

const LEADER: NodeId = NodeId(2);

struct Follower {
    replica: Replica<Database>,
    raft: RaftNode,
    /// The fetches that the recipe has started, in order.
    transfers: Vec<Rc<Cell<Transfer>>>,
}

impl Follower {
    fn new() -> Self {
        let builder = Builder::new(NodeId(1), [(NodeId(1), ""), (LEADER, "")]).unwrap();
        let started = Replica::start(
            Database::default(),
            builder,
            founded_image(NodeId(1), 2),
            Seed::from_parts(7, 0),
            Time::ZERO,
        );
        let (replica, raft) = started.unwrap();
        Self { replica, raft, transfers: Vec::new() }
    }

    fn envelope(&self) -> Envelope {
        let identity = self.raft.identity();
        Envelope { cluster: identity.cluster, from: identity.initial[1].wal, to: identity.own.wal }
    }

    fn admits_snapshot(&mut self, index: u64) -> bool {
        self.admits_snapshot_in(self.envelope(), index)
    }

    fn admits_snapshot_in(&mut self, envelope: Envelope, index: u64) -> bool {
        let last = LogId { term: Term(1), index: Index(index) };
        let body = Body::Snapshot { last, part: 0, parts: 2, bytes: Bytes::new(), round: 0 };
        let start_fetch = || {
            let transfer = Rc::new(Cell::new(Transfer::new(LEADER, Time::ZERO, Duration::from_secs(1))));
            self.transfers.push(Rc::clone(&transfer));
            Fetch(transfer)
        };
        self.replica.admits(&self.raft, &Message { envelope, term: Term(1), body }, start_fetch).unwrap()
    }

    fn complete_fetch(&self, index: u64) {
        let transfer = self.transfers.last().unwrap();
        let checkpoint = Some(state_at(index));
        transfer.set(Transfer { checkpoint, left: Duration::ZERO, ..transfer.get() });
    }

    fn deliver(&mut self, first: u64, last: u64) {
        let entry = |index| Entry { term: Term(1), payload: Payload::Data(proposal(index)) };
        let event = Event::Committed { first: Index(first), entries: (first..=last).map(entry).collect() };
        self.replica.handle(&self.raft, Time::ZERO, &event).unwrap();
    }
}

fn proposal(index: u64) -> Bytes {
    Bytes::copy_from_slice(&index.to_le_bytes())
}

fn state_at(index: u64) -> State {
    let mut state = State { applied: Index(index), hash: 0 };
    for index in 1..=index {
        state.add(&proposal(index));
    }
    state
}

#[test]
fn the_database_is_synced_before_raft_gets_a_snapshot() {
    let mut follower = Follower::new();
    follower.deliver(1, 5);
    assert_eq!(follower.replica.database.synced, State::default());

    assert!(follower.admits_snapshot(5));
    assert_eq!(follower.replica.database.synced, state_at(5));
}

/// Its source may have lost its disk since it sent the snapshot.
#[test]
fn a_checkpoint_that_is_too_old_is_discarded() {
    let mut follower = Follower::new();
    follower.deliver(1, 5);
    assert!(!follower.admits_snapshot(9));
    follower.complete_fetch(3);

    assert!(!follower.admits_snapshot(9));
    assert_eq!(follower.replica.database.state, state_at(5));
    assert_eq!(follower.transfers.len(), 2);
}

#[test]
fn a_fetch_ends_when_the_log_has_reached_its_snapshot() {
    let mut follower = Follower::new();
    assert!(!follower.admits_snapshot(9));
    follower.deliver(1, 8);
    assert_eq!(Rc::strong_count(&follower.transfers[0]), 2);

    follower.deliver(9, 9);
    assert_eq!(Rc::strong_count(&follower.transfers[0]), 1);
}

#[test]
fn the_part_of_a_batch_that_a_checkpoint_has_is_skipped() {
    let mut follower = Follower::new();
    assert!(!follower.admits_snapshot(9));
    follower.complete_fetch(12);
    assert!(follower.admits_snapshot(9));

    follower.deliver(10, 11);
    follower.deliver(12, 15);
    assert_eq!(follower.replica.database.state, state_at(15));
}

#[test]
fn a_snapshot_for_another_wal_or_cluster_starts_no_fetch() {
    let mut follower = Follower::new();
    let own = follower.envelope();
    for envelope in [Envelope { to: WalId(1), ..own }, Envelope { cluster: ClusterId(1), ..own }] {
        follower.admits_snapshot_in(envelope, 9);
    }
    assert_eq!(follower.transfers.len(), 0);
}
