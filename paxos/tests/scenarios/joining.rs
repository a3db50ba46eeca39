//! A joining node knows only its contacts. No node may treat these as the initial voters.

use quorate_machine::{Durable, NodeId};
use quorate_paxos::{
    identity::Envelope,
    log::{Body, Chunk, Command, Epoch, Index, Log, LogId, Message, Record, Role},
    synod::Ballot,
};
use quorate_subjects::paxos::log::{image_with_id_zero, unnamed};

use super::{
    lab::{ELECTION, Lab, both, id, others, voters},
    outcome,
};

fn epoch(ids: &[u64]) -> Epoch {
    Epoch { since: Index::ZERO, voters: unnamed(voters(ids)) }
}

/// Of three initial members, node 1 is cut off while the others commit an entry. Returns that entry.
fn with_a_lagging_member() -> (Lab, LogId) {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.elect();
    lab.pass(ELECTION);
    lab.net.lose(|from, to, _| from == id(1) || to == id(1));
    lab.pass(4 * ELECTION);
    lab.propose_and_pass(id(2), "a", ELECTION);
    let last = lab.status(id(2)).last;
    assert_eq!(last.index, Index(1));
    (lab, last)
}

/// Restarts a node without a network, and lets it try to commit.
fn decides_alone(lab: &mut Lab, node: NodeId) -> bool {
    lab.net.lose(move |from, to, _| from == node || to == node);
    lab.restart(node);
    let tag = lab.propose_and_pass(node, "other", 4 * ELECTION);
    outcome(lab, node, tag) == Some("proposed")
}

/// Adds a snapshot that names `contacts` to a node's disk, as an older release wrote it.
fn store(lab: &mut Lab, node: NodeId, last: LogId, contacts: &[u64], is_checkpoint: bool) {
    let mut image = lab.net.disk(node).expect("a disk").clone();
    if is_checkpoint {
        image.snapshot = None;
    }
    let snapshot = Record::Snapshot { last, epoch: epoch(contacts), parts: 1, base: last, keep: false };
    for record in [Record::Part { part: 0, bytes: "a".into() }, snapshot] {
        Log::absorb(&mut image, record).expect("a record that fits");
    }
    lab.net.replace_disk(node, image);
}

/// An older release sends the contacts of a joining node as the voters. Here the only contact is the receiver.
#[test]
pub fn the_contacts_in_a_received_snapshot_are_not_the_voters() {
    for node in [1, 5].map(id) {
        let (mut lab, last) = with_a_lagging_member();
        lab.join(id(5), &[1]);
        let body = Body::Part(Box::new(Chunk {
            last,
            epoch: epoch(&[node.0]),
            part: 0,
            parts: 1,
            bytes: "a".into(),
        }));
        let message = Message {
            envelope: Envelope::ZERO,
            epoch: Index::ZERO,
            ballot: Ballot::ZERO,
            committed: last.index,
            body,
        };
        lab.net.send(id(4), node, message);
        lab.pass(ELECTION);
        let stored = lab.net.disk(node).and_then(|image| image.snapshot.clone()).expect("a snapshot");
        assert_eq!(stored.last, last);
        assert!(!decides_alone(&mut lab, node), "{node}");
        assert_ne!(stored.epoch, epoch(&[node.0]));
    }
}

#[test]
pub fn the_contacts_in_a_stored_snapshot_are_not_the_voters() {
    // In the third case, the WAL does not show which list is right.
    let initial = voters(&[1, 2, 3]);
    for (contacts, is_checkpoint, expected) in [
        (&[1][..], false, &initial),
        (&[1, 2, 3, 5], false, &initial),
        (&[1], true, &both(&[1], &[1, 2, 3])),
        (&[2, 3], true, &initial),
    ] {
        let (mut lab, last) = with_a_lagging_member();
        store(&mut lab, id(1), last, contacts, is_checkpoint);
        assert!(!decides_alone(&mut lab, id(1)), "{contacts:?}");
        assert_eq!(lab.log(id(1)).voters(), expected, "{contacts:?}");
    }
}

#[test]
pub fn a_stored_snapshot_makes_no_joining_node_a_voter() {
    for contacts in [&[5][..], &[2, 3, 5]] {
        let (mut lab, last) = with_a_lagging_member();
        lab.join(id(5), &[1]);
        store(&mut lab, id(5), last, contacts, true);
        assert!(!decides_alone(&mut lab, id(5)), "{contacts:?}");
        assert_eq!(lab.status(id(5)).role, Role::Follower, "{contacts:?}");
    }
}

#[test]
pub fn a_joining_node_with_a_snapshot_does_not_become_a_voter_by_listing_itself() {
    let (mut lab, last) = with_a_lagging_member();
    lab.join(id(5), &[1]);
    store(&mut lab, id(5), last, &[1], true);
    lab.adjust(id(5), |config| config.voters = voters(&[5]));
    assert!(!decides_alone(&mut lab, id(5)));
}

/// Node 1 has installed a snapshot and node 2 has taken one, which replaces the record of the initial voters.
#[test]
pub fn an_initial_member_with_a_snapshot_ignores_another_list() {
    let (mut lab, last) = with_a_lagging_member();
    for node in [2, 3].map(id) {
        lab.net.submit(node, Command::Compact { upto: last.index, state: "a".into() });
    }
    lab.net.lose(|_, _, _| false);
    lab.pass(4 * ELECTION);
    assert_eq!(lab.status(id(1)).counters.installs, 1);
    for node in [1, 2] {
        for list in [&[node][..], &[3], &[node, 4, 5]] {
            lab.adjust(id(node), |config| config.voters = voters(list));
            assert_eq!(*lab.log(id(node)).voters(), voters(&[1, 2, 3]), "{node} with {list:?}");
        }
    }
}

/// Each of two joining nodes is the other one's contact. They do not form a quorum.
#[test]
pub fn contacts_confirm_no_read() {
    for list in [&[5][..], &[4, 5]] {
        let (mut lab, _) = with_a_lagging_member();
        lab.join(id(4), list);
        lab.join(id(5), &[4]);
        let read = lab.net.submit(id(4), Command::Read);
        lab.pass(11 * ELECTION);
        assert_eq!(outcome(&lab, id(4), read), Some("refused"), "{list:?}");
    }
}

/// A member crashes while it writes its first snapshot. It records the initial voters only after that.
#[test]
pub fn an_interrupted_snapshot_does_not_corrupt_the_wal() {
    let mut lab = Lab::new(1);
    let mut image = image_with_id_zero();
    Log::absorb(&mut image, Record::Part { part: 0, bytes: "a".into() }).expect("the first part");
    lab.net.replace_disk(id(1), image);
    lab.start(id(1));
    lab.elect();
    assert!(decides_alone(&mut lab, id(1)));
}

#[test]
pub fn a_node_that_adds_itself_sends_itself_no_invitation() {
    // Before the first membership change, a joining node would ignore the heartbeat.
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {});
    let first_leader = lab.elect();
    lab.change_voters(first_leader, &[1, 2, 3]);
    lab.pass(5 * ELECTION);
    let leader = lab.elect();
    let follower = others(leader)[0];
    lab.allow(move |_, to, _| to != follower.0);
    let heartbeat = lab.intercept(leader.0, follower.0, |body| matches!(body, Body::Accept { .. }));
    lab.join(id(4), &[leader.0]);
    lab.pass(5 * ELECTION);

    forbid_messages_to_self(&mut lab);
    lab.change_voters(id(4), &[1, 2, 3, 4]);
    lab.net.send(leader, id(4), heartbeat);
    lab.pass(ELECTION / 10);
    assert_eq!(lab.status(id(4)).leader, Some(leader), "the stray heartbeat has arrived");
}

#[test]
pub fn a_leader_that_installs_a_snapshot_does_not_nudge_itself() {
    let mut lab = Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
    lab.crash(id(3));
    let old_leader = lab.elect();
    let source = id(3 - old_leader.0);
    lab.propose_and_pass(old_leader, "a", ELECTION);
    lab.compact(source, "a");
    lab.pass(ELECTION);
    lab.crash(old_leader);

    // Node 3 becomes a candidate, stores its promise, and waits for the snapshot.
    lab.allow(|from, _, body| from == 3 || !matches!(body, Body::PreVote | Body::Part(_)));
    lab.start(id(3));
    for _ in 0..3_000 {
        if lab.status(id(3)).role == Role::Candidate {
            break;
        }
        lab.pass(ELECTION / 100);
    }
    lab.pass(ELECTION / 30);

    lab.net.delay_disk(id(3), ELECTION * 3);
    forbid_messages_to_self(&mut lab);
    assert_eq!(lab.elect(), id(3));

    let status = lab.status(id(3));
    assert!(status.durable < status.snapshot.index, "the installation has ended too early: {status:?}");

    let ballot = status.ballot;
    let body = Body::Fetch { after: Index(1), held: None };
    lab.net.send(
        source,
        id(3),
        Message { envelope: Envelope::ZERO, epoch: Index(2), ballot, committed: Index(2), body },
    );
    lab.pass(ELECTION / 10);
}

fn forbid_messages_to_self(lab: &mut Lab) {
    lab.allow(|from, to, body| {
        assert_ne!(from, to, "a node sends itself {body:?}");
        true
    });
}
