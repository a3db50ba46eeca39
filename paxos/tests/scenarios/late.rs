//! Messages that arrive after their sender has crashed, or after the cluster has moved on. All nodes are real,
//! and no message is forged.

use core::time::Duration;

use quorate_paxos::log::{Body, Command, Role};

use super::{
    lab::{ELECTION, Lab, id},
    outcome,
};

/// Long enough for some round trips, and for a heartbeat to announce a commit.
const MOMENT: Duration = Duration::from_millis(100);

/// Voters that keep no compacted entries, and split a snapshot into single bytes. Node 3 has a long election timeout, so it stays a candidate while
/// the others move on.
fn cluster(ids: &[u64]) -> Lab {
    Lab::with(ids, ids, |config| {
        config.log_keep_entries = 0;
        config.snapshot_part_bytes_max = 1;
        if config.id == id(3) {
            config.election_timeout = 6 * ELECTION;
        }
    })
}

/// Connects only these nodes. The first one is elected, since no other wins a pre-vote.
fn elect_among(lab: &mut Lab, ids: &'static [u64]) {
    lab.allow(|from, to, body| {
        ids.contains(&from) && ids.contains(&to) && (from == ids[0] || *body != Body::PreVote)
    });
    assert_eq!(lab.elect(), id(ids[0]));
}

fn commit(lab: &mut Lab, leader: u64, text: &'static str) {
    let tag = lab.propose_and_pass(id(leader), text, MOMENT);
    assert_eq!(outcome(lab, id(leader), tag), Some("proposed"), "{text}");
}

fn is_fetch(body: &Body) -> bool {
    matches!(body, Body::Fetch { .. })
}

#[test]
pub fn a_candidate_appends_no_replaced_entry_to_committed_ones() {
    for compacts in [false, true] {
        for is_request_old in [false, true] {
            let mut lab = adopt_a_replaced_log(compacts, is_request_old);
            lab.allow(|_, _, _| true);
            lab.pass(4 * ELECTION);

            for node in (1..=5).map(id) {
                let case = format!("{node}, compacts: {compacts}, old request: {is_request_old}");
                assert_eq!(lab.state(node), "achosen", "{case}");
            }
        }
    }
}

/// Node 3 is about to adopt the log of node 1 when it learns that a higher ballot has committed another entry.
/// It gets that log from the start if its request is old, and otherwise from its new commit index on.
fn adopt_a_replaced_log(compacts: bool, is_request_old: bool) -> Lab {
    let mut lab = cluster(&[1, 2, 3, 4, 5]);
    elect_among(&mut lab, &[1, 2, 4, 5]);
    commit(&mut lab, 1, "a");

    // Node 1 is cut off with two entries. The pre-vote shows node 3 that it is behind node 2.
    lab.allow(|from, to, body| {
        matches!((from, to, body), (3, 2 | 4, Body::PreVote) | (2 | 4, 3, Body::PreVoted { .. }))
    });
    lab.propose(id(1), "never chosen");
    lab.propose(id(1), "never chosen either");
    let request_to_2 = lab.intercept(3, 2, is_fetch);

    // Nodes 1 and 4 promise, and node 1 has the longer log.
    lab.allow(|from, to, body| {
        matches!((from, to, body), (3, 1 | 4, Body::Prepare) | (1 | 4, 3, Body::Promised { .. }))
    });
    let request_to_1 = lab.intercept(3, 1, is_fetch);

    elect_among(&mut lab, &[5, 2, 4]);
    commit(&mut lab, 5, "chosen");
    if compacts {
        lab.compact(id(2), lab.state(id(2)));
        lab.pass(MOMENT);
    }

    lab.allow(|from, to, body| matches!((from, to, body), (2, 3, Body::Fetched { .. } | Body::Part(_))));
    lab.net.send(id(3), id(2), request_to_2);
    lab.pass(MOMENT);
    assert_eq!(lab.state(id(3)), "achosen");
    assert_eq!(lab.status(id(3)).role, Role::Candidate);

    lab.allow(move |from, to, body| match (from, to) {
        (3, 1) => !is_request_old || !is_fetch(body),
        (1, 3) => true,
        _ => false,
    });
    if is_request_old {
        lab.net.send(id(3), id(1), request_to_1);
    }
    lab.pass(2 * MOMENT);
    lab
}

/// A node that forgets its promise in a crash can vote for other entries, and then promise the same ballot again.
#[test]
pub fn a_candidate_adopts_only_the_log_that_was_promised() {
    let mut lab = cluster(&[1, 2, 3]);
    elect_among(&mut lab, &[1, 2]);
    commit(&mut lab, 1, "a");
    lab.compact(id(1), lab.state(id(1)));
    lab.allow(|_, _, body| !matches!(body, Body::Part(_)));
    let snapshot = lab.intercept(1, 3, |body| matches!(body, Body::Part(_)));

    // Only node 1 gets the next entry. Node 3 promises node 2 a ballot.
    lab.allow(|from, to, body| matches!((from, to, body), (2, 3, _) | (3, 2, Body::PreVoted { .. })));
    lab.propose(id(1), "never chosen");
    let promise = lab.intercept(3, 2, |body| matches!(body, Body::Promised { .. }));
    lab.net.pause(id(2));

    // Node 3 begins a higher ballot. The snapshot arrives, so it asks for what follows.
    let campaign = |from, to, body: &Body| {
        matches!((from, to, body), (3, 1, _) | (1, 3, Body::PreVoted { .. } | Body::Promised { .. }))
    };
    lab.allow(campaign);
    lab.net.delay_disk(id(1), Duration::MAX);
    lab.intercept(3, 2, |body| *body == Body::Prepare);
    lab.net.send(id(1), id(3), snapshot);
    let response = lab.intercept(1, 3, |body| matches!(body, Body::Fetched { .. }));

    // Node 1 crashes before its promise is on disk, and helps node 2 to commit another entry.
    lab.crash(id(1));
    lab.net.delay_disk(id(1), Duration::ZERO);
    lab.start(id(1));
    lab.allow(|from, to, _| from != 3 && to != 3);
    lab.net.send(id(3), id(2), promise);
    lab.net.resume(id(2));
    commit(&mut lab, 2, "chosen");

    // Node 1 promises again, with its new vote. Then its old response arrives.
    lab.allow(campaign);
    lab.intercept(1, 3, |body| matches!(body, Body::Fetched { .. }));
    lab.net.send(id(1), id(3), response);
    lab.allow(|from, to, _| from != 2 && to != 2);
    lab.pass(2 * MOMENT);

    lab.allow(|_, _, _| true);
    lab.pass(4 * ELECTION);
    for node in (1..=3).map(id) {
        assert_eq!(lab.state(node), "achosen", "{node}");
    }
}

/// Two snapshots of one state can differ, for example in the order of a hash table. A receiver tells them apart only
/// by their sender and their last entry.
#[test]
pub fn a_node_never_mixes_the_chunks_of_two_snapshots() {
    let mut lab = cluster(&[1, 2, 3]);
    elect_among(&mut lab, &[1, 2]);
    commit(&mut lab, 1, "a");
    commit(&mut lab, 1, "b");

    // Node 1 loses power while it writes a snapshot, of which node 3 can have only the first chunk.
    lab.net.delay_disk(id(1), Duration::MAX);
    lab.compact(id(1), "ab");
    lab.allow(|_, _, body| !matches!(body, Body::Part(chunk) if chunk.part == 1));
    lab.pass(2 * MOMENT);
    lab.crash(id(1));
    lab.pass(MOMENT);
    lab.net.delay_disk(id(1), Duration::ZERO);
    lab.start(id(1));

    elect_among(&mut lab, &[1, 2]);
    lab.pass(MOMENT);
    lab.compact(id(1), "ba");
    lab.allow(|_, _, _| true);
    lab.pass(4 * ELECTION);
    assert_eq!(lab.state(id(3)), "ba");
}

#[test]
pub fn a_node_that_is_removed_while_it_writes_a_promise_sends_none() {
    let mut lab = cluster(&[1, 2, 3]);
    lab.allow(|from, to, body| from != 3 && to != 3 && (from == 1 || *body != Body::PreVote));
    let prepare = lab.intercept(1, 3, |body| *body == Body::Prepare);
    assert_eq!(lab.elect(), id(1));
    lab.change_voters(id(1), &[1, 2]);
    lab.pass(ELECTION);

    // The responses to its read tell node 3 of the new epoch.
    lab.net.delay_disk(id(3), Duration::MAX);
    lab.net.send(id(1), id(3), prepare);
    lab.allow(|_, _, body| !matches!(body, Body::Promised { .. }));
    lab.net.submit(id(3), Command::Read);
    lab.pass(ELECTION);
    assert!(!lab.log(id(3)).voters().contains(id(3)));

    lab.net.delay_disk(id(3), Duration::ZERO);
    lab.pass(MOMENT);
    assert_eq!(lab.net.lost(), []);
}
