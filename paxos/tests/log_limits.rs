//! Nodes whose `log_bytes_max` is lower than that of their peers, and sizes beyond all limits.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use core::time::Duration;

use quorate_paxos::{
    Bytes, Lab, NodeId, Voters,
    log::{Body, Command, Config, Epoch, Event, Index, Log, LogId, Refusal, Role, Snapshot},
};

const SECOND: Duration = Duration::from_secs(1);
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(id: NodeId, log_bytes_max: usize) -> Config {
    Config { log_bytes_max, batch_entries_max: 4, ..Config::new(id, Voters::majority(IDS).unwrap()) }
}

/// A cluster with one committed entry, its leader, and the followers.
fn cluster() -> (Lab<Log>, NodeId, Vec<NodeId>) {
    let mut lab = Lab::<Log>::new();
    for id in IDS {
        lab.start(id, config(id, 1_000_000)).unwrap();
    }
    lab.submit(IDS[0], Command::Propose("x".into()));
    lab.run(2 * SECOND);

    let leader = lab.node(IDS[0]).unwrap().status().leader.unwrap();
    (lab, leader, IDS.into_iter().filter(|id| *id != leader).collect())
}

fn propose_100_kb(lab: &mut Lab<Log>, leader: NodeId) {
    for _ in 0..100 {
        lab.submit(leader, Command::Propose(vec![7; 1_000].into()));
    }
}

fn compact(lab: &mut Lab<Log>, id: NodeId) {
    let upto = lab.node(id).unwrap().status().delivered;
    lab.submit(id, Command::Compact { upto, parts: vec!["state".into()] });
}

/// The node with the short log must adopt the tail as a candidate, or vote for it as a follower.
#[test]
pub(crate) fn a_new_leader_commits_a_tail_that_exceeds_the_limit_of_a_voter() {
    for role in [Role::Leader, Role::Follower] {
        let (mut lab, leader, followers) = cluster();
        for id in &followers {
            lab.crash(*id);
        }
        propose_100_kb(&mut lab, leader);
        lab.run(2 * SECOND);

        let short = followers[0];
        let next_leader = if role == Role::Leader { short } else { leader };
        lab.lose(move |from, _, message| from != next_leader && message.body == Body::Ask);
        lab.start(short, config(short, 10_000)).unwrap();
        lab.run(3 * SECOND);
        assert!(lab.node(short).unwrap().entries().count() < 30, "a compaction can still free space");
        assert!(lab.node(short).unwrap().should_compact());

        compact(&mut lab, short);
        lab.run(3 * SECOND);
        let status = lab.node(short).unwrap().status();
        assert!(status.delivered > Index(100), "only {} is delivered", status.delivered);
        assert_eq!(status.role, role);
    }
}

/// The leader can commit what the follower has voted for, so the follower can wait for that.
#[test]
pub(crate) fn uncommitted_entries_of_the_current_ballot_do_not_exceed_a_followers_limit() {
    let (mut lab, leader, followers) = cluster();
    let short = followers[0];
    lab.crash(short);
    lab.start(short, config(short, 10_000)).unwrap();
    lab.run(SECOND / 5);
    compact(&mut lab, short);
    lab.run(SECOND / 5);

    lab.lose(move |_, to, _| to == leader);
    propose_100_kb(&mut lab, leader);
    lab.run(SECOND / 10);
    let entries = lab.node(short).unwrap().entries().count();
    assert!((10..30).contains(&entries), "{entries} entries");
}

/// Clones of one buffer, whose total size does not fit into a `usize` of 32 bits.
fn four_gibibytes() -> Vec<Bytes> {
    vec![Bytes::from(vec![7; 256 << 10]); 16_384]
}

#[test]
fn a_list_of_four_gibibytes_is_too_large() {
    let (mut lab, leader, _) = cluster();
    lab.take_events();

    lab.submit(leader, Command::ProposeAll(four_gibibytes()));
    let refused = lab.next_event(SECOND);
    let is_too_large = matches!(refused, Some((_, Event::Refused { refusal: Refusal::TooLarge { .. }, .. })));
    assert!(is_too_large, "the list was not rejected for its size");
}

#[test]
fn the_size_of_a_snapshot_does_not_wrap_around() {
    let epoch = Epoch { since: Index::ZERO, voters: Voters::majority(IDS).unwrap().into() };
    let snapshot = Snapshot::new(LogId::ZERO, epoch, four_gibibytes());
    assert!(snapshot.bytes() >= u32::MAX as usize, "{snapshot:?}");
}
