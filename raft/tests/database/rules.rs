//! Rules of the recipe that a cluster rarely needs, on one replica without Raft's messages.

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_raft::{
    Body, Builder, Bytes, ClusterId, Entries, Entry, Envelope, Event, Image, Index, LogId, Message, NodeId,
    Payload, RaftNode, Seed, Term, Time, WalId,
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
        let start_fetch = || {
            let transfer = Rc::new(Cell::new(Transfer::new(LEADER, Time::ZERO, Duration::from_secs(1))));
            self.transfers.push(Rc::clone(&transfer));
            Fetch(transfer)
        };
        self.replica.admits(&self.raft, &snapshot(envelope, index), start_fetch).unwrap()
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

fn snapshot(envelope: Envelope, index: u64) -> Message {
    let last = LogId { term: Term(1), index: Index(index) };
    let body = Body::Snapshot { last, part: 0, parts: 2, bytes: Bytes::new(), round: 0 };
    Message { envelope, term: Term(1), body }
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

/// Another cluster has taken over the address of the leader.
#[test]
fn a_checkpoint_of_another_cluster_stops_the_node_before_raft_gets_the_snapshot() {
    let mut follower = Follower::new();
    assert!(!follower.admits_snapshot(9));
    follower.complete_fetch(12);
    let transfer = &follower.transfers[0];
    transfer.set(Transfer { cluster: Some(ClusterId(1)), ..transfer.get() });

    let message = snapshot(follower.envelope(), 9);
    let admitted = follower.replica.admits(&follower.raft, &message, || unreachable!());
    super::assert_stops(admitted, "the database belongs to cluster");
}

/// A joining node has fetched its database, and has crashed before its WAL recorded the cluster.
#[test]
fn the_cluster_of_a_new_wal_is_compared_once_it_is_known() {
    let follower = Follower::new();
    let own = follower.raft.identity().cluster;
    let builder = Builder::new(NodeId(1), [(LEADER, "")]).unwrap();
    let waiting = builder.clone().start(Image::default(), Seed::from_parts(7, 0), Time::ZERO).unwrap();
    let image = Image { identity: Some(waiting.identity().clone()), ..Image::default() };
    let event = Event::Committed { first: Index(1), entries: Entries::default() };

    for cluster in [own, ClusterId(1)] {
        let database = Database { state: state_at(5), cluster: Some(cluster), ..Database::default() };
        let started =
            Replica::start(database, builder.clone(), image.clone(), Seed::from_parts(8, 0), Time::ZERO);
        let (mut replica, _) = started.unwrap();
        assert_eq!(replica.handle(&follower.raft, Time::ZERO, &event).is_ok(), cluster == own);
    }
}

/// The database may still be returned to its own WAL.
#[test]
fn a_database_that_is_ahead_of_the_log_gets_no_cluster_id() {
    let mut follower = Follower::new();
    follower.replica.database.state = state_at(5);
    follower.deliver(1, 2);
    assert_eq!(follower.replica.database.cluster, None);
}
