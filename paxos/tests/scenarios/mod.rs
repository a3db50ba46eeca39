//! The log in situations that have broken other implementations of Paxos.
#![expect(
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "the lab panics when a test is wrong, and tests ignore irrelevant variants"
)]

pub mod batches;
pub mod compaction;
pub mod failover;
pub mod images;
pub mod initial_voters;
pub mod joining;
mod lab;
pub mod late;
pub mod membership;
pub mod races;
pub mod reads;
pub mod wals;

use core::{mem::discriminant, time::Duration};

use bytes::Bytes;
use quorate_machine::{NodeId, Rng};
use quorate_paxos::{
    log::{Body, Command, Config, Event, Index, Message, Refusal, Role},
    synod::Ballot,
};
use quorate_subjects::paxos::log::samples;

use self::lab::{ELECTION, Lab, id, voters};

fn outcome(lab: &Lab, node: NodeId, tag: quorate_machine::Tag) -> Option<&'static str> {
    lab.events(node).iter().find_map(|event| match event {
        Event::Proposed { tag: of, .. } if *of == tag => Some("proposed"),
        Event::Readable { tag: of, .. } if *of == tag => Some("readable"),
        Event::Unknown { tag: of } if *of == tag => Some("unknown"),
        Event::Refused { tag: of, .. } if *of == tag => Some("refused"),
        _ => None,
    })
}

/// omnipaxos 0.2 never retransmits the last message of a kind, so that its nodes wait forever.
#[test]
pub fn a_lost_message_of_any_kind_is_repaired() {
    // With two nodes, both are needed for a quorum.
    for (nodes, (name, sample), nth) in [2, 3].into_iter().flat_map(|nodes| {
        samples::messages().flat_map(move |sample| (0..4).map(move |nth| (nodes, sample.clone(), nth)))
    }) {
        let case = format!("{name} {nth} of {nodes} nodes");
        let ids: Vec<u64> = (1..=nodes).collect();
        let mut lab = Lab::with(&ids, &ids, |config| config.log_keep_entries = 0);
        let kind = discriminant(&sample.body);
        let mut seen = 0;
        lab.net.lose(move |_, _, message| {
            let is_it = discriminant(&message.body) == kind;
            seen += u32::from(is_it);
            is_it && seen == nth + 1
        });
        let leader = lab.elect();
        let follower = if leader == id(1) { id(2) } else { id(1) };
        let tags = [lab.propose(leader, "a"), lab.propose(follower, "b")];
        let read = lab.net.submit(follower, Command::Read);
        lab.pass(2 * ELECTION);
        assert_eq!(outcome(&lab, leader, tags[0]), Some("proposed"), "{case}");
        assert_eq!(outcome(&lab, follower, tags[1]), Some("proposed"), "{case}");
        assert_eq!(outcome(&lab, follower, read), Some("readable"), "{case}");
        for node in &ids {
            assert_eq!(lab.applied(id(*node)).len(), 2, "{case} at {node}");
        }
    }
}

/// Long after the election, a follower gets a proposal, and another one a read. Both learn of this and later
/// commits without waiting for a heartbeat.
#[test]
pub fn followers_with_clients_learn_of_commits_immediately() {
    let soon = Duration::from_millis(10); // a heartbeat comes every 50
    for command in [Command::Read, Command::Propose(Bytes::from_static(b"x"))] {
        let (mut lab, leader) = Lab::with_leader(3);
        let follower = if leader == id(1) { id(2) } else { id(1) };
        lab.pass(40 * ELECTION);
        lab.propose_and_pass(leader, "w", soon);
        assert!(lab.applied(follower).is_empty(), "without clients, it learns of commits by heartbeats");
        let tag = lab.net.submit(follower, command);
        lab.pass(soon);
        assert!(matches!(outcome(&lab, follower, tag), Some("proposed" | "readable")));
        lab.propose_and_pass(leader, "y", soon);
        assert_eq!(lab.applied(follower), lab.applied(leader));
    }
}

/// A promise that arrives after the leader has continued must not revert committed entries.
#[test]
pub fn a_late_promise_lowers_nothing() {
    let (mut lab, first) = Lab::with_leader(3);
    lab.propose_and_pass(first, "a", ELECTION);
    lab.crash(first);

    // The promise of the old leader, which has the longest log, is delayed while the others elect and commit.
    lab.start(first);
    lab.net.lose(move |from, _, message| from == first && matches!(message.body, Body::Promised { .. }));
    let second = lab.elect();
    assert_ne!(second, first);
    lab.propose_and_pass(second, "b", ELECTION / 2);
    let before = [1, 2, 3].map(|node| lab.status(id(node)).committed);
    lab.net.lose(|_, _, _| false);
    let late = lab.net.lost();
    assert!(!late.is_empty());
    for (from, to, message) in late {
        lab.net.send(from, to, message);
    }
    lab.pass(ELECTION / 2);
    let after = [1, 2, 3].map(|node| lab.status(id(node)).committed);
    assert!(before.iter().zip(&after).all(|(before, after)| before <= after), "{before:?} {after:?}");
    for node in [1, 2, 3].map(id) {
        assert_eq!(lab.applied(node), ["a", "b"]);
    }
    assert_eq!(lab.leader(), Some(second));
}

/// In omnipaxos 0.2 a leader that has missed its own removal decides values with the responses of the next
/// members.
#[test]
pub fn a_removed_node_decides_nothing() {
    let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2, 3], |_| {});
    let removed = lab.elect();
    lab.propose_and_pass(removed, "a", ELECTION);

    // The others elect a leader and replace the one that is cut off by node 4.
    lab.net.lose(move |from, to, _| from == removed || to == removed);
    lab.pass(4 * ELECTION);
    let stay: Vec<u64> = [1, 2, 3, 4].into_iter().filter(|node| *node != removed.0).collect();
    let leader = lab.leader().expect("a leader of the others");
    assert_ne!(leader, removed);
    let change = lab.change_voters(leader, &stay);
    lab.pass(4 * ELECTION);
    assert_eq!(outcome(&lab, leader, change), Some("proposed"));
    let next = lab.elect();
    lab.propose_and_pass(next, "b", ELECTION);

    // After reconnecting, it proposes immediately, and campaigns as long as it considers itself a voter.
    lab.net.lose(|_, _, _| false);
    let tag = lab.propose_and_pass(removed, "stale", 20 * ELECTION);
    assert_ne!(outcome(&lab, removed, tag), Some("proposed"));
    for node in [1, 2, 3, 4].map(id) {
        assert_eq!(lab.applied(node), ["a", "b"], "at {node}");
        assert_ne!(lab.status(removed).role, Role::Leader);
    }
    assert_eq!(lab.leader(), Some(next), "the removed node has disturbed nobody");
}

/// A promise is never sent while the disk hangs, so a crash can't break it.
#[test]
pub fn a_promise_does_not_count_before_it_is_durable() {
    let mut lab = Lab::new(3);
    lab.net.delay_disk(id(2), Duration::MAX);
    lab.net.delay_disk(id(3), Duration::MAX);
    lab.pass(10 * ELECTION);
    assert_eq!(lab.leader(), None);
    assert_eq!([2, 3].map(|node| lab.net.disk(id(node)).unwrap().promised), [Ballot::ZERO; 2]);
    lab.net.delay_disk(id(2), Duration::ZERO);
    lab.net.delay_disk(id(3), Duration::ZERO);
    lab.elect();
}

/// A new leader whose log is older than what others have compacted must not decide these entries again.
#[test]
pub fn compacted_entries_are_not_decided_again() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
    let first = lab.elect();
    let behind = if first == id(3) { id(2) } else { id(3) };
    lab.net.lose(move |from, to, _| from == behind || to == behind);
    lab.propose(first, "a");
    lab.propose_and_pass(first, "b", ELECTION);
    for node in [1, 2, 3].map(id).into_iter().filter(|node| *node != behind) {
        lab.net.submit(node, Command::Compact { upto: Index(2), state: "ab".into() });
    }
    lab.pass(ELECTION);

    // The leader is gone, and of the others only the one behind can be elected.
    lab.crash(first);
    lab.net.lose(move |from, _, message| from != behind && message.body == Body::PreVote);
    lab.pass(6 * ELECTION);
    assert_eq!(lab.leader(), Some(behind));
    let restored = lab.events(behind).iter().any(|event| match event {
        Event::Restore { snapshot } => snapshot.last.index == Index(2) && snapshot.parts().concat() == b"ab",
        _ => false,
    });
    assert!(restored, "{:?}", lab.events(behind));
    lab.propose_and_pass(behind, "c", ELECTION);
    assert_eq!(lab.status(behind).committed, Index(3));
}

/// A node that reaches no leader fetches what is committed from its neighbors.
#[test]
pub fn a_node_cut_off_from_the_leader_catches_up_through_others() {
    let (mut lab, leader) = Lab::with_leader(3);
    let [relay, far] = match leader.0 {
        1 => [2, 3],
        2 => [1, 3],
        _ => [1, 2],
    }
    .map(id);
    lab.net.lose(move |from, to, _| [(leader, far), (far, leader)].contains(&(from, to)));
    lab.propose_and_pass(leader, "a", 4 * ELECTION);
    assert_eq!(lab.applied(far), ["a"]);
    assert_eq!(lab.leader(), Some(leader), "the far node has not disturbed it");
    assert_eq!(lab.status(relay).leader, Some(leader));
}

/// Nothing is decided by the old voters after the entry that replaces them.
#[test]
pub fn a_change_of_voters_is_the_last_entry_of_its_epoch() {
    let mut lab = Lab::with(&[1, 2, 3, 4, 5], &[1, 2, 3], |_| {});
    let leader = lab.elect();
    let change = lab.change_voters(leader, &[3, 4, 5]);
    let after = lab.propose_and_pass(leader, "a", 10 * ELECTION);
    assert_eq!(outcome(&lab, leader, change), Some("proposed"));
    assert_eq!(outcome(&lab, leader, after), Some("proposed"));
    for node in [1, 2, 3, 4, 5].map(id) {
        assert_eq!(lab.applied(node), ["a"], "at {node}");
        let voting = lab.log(node).voters().ids().to_vec();
        assert_eq!(voting, [3, 4, 5].map(id), "at {node}");
    }
    let leader = lab.leader().expect("a leader of the new voters");
    assert!([3, 4, 5].map(id).contains(&leader));
}

/// Once a change is reported, the old voters can be stopped permanently.
#[test]
pub fn the_new_voters_can_go_on_without_the_old_ones() {
    let mut lab = Lab::with(&[1, 2, 3, 4, 5, 6], &[1, 2, 3], |_| {});
    let leader = lab.elect();
    lab.propose_and_pass(leader, "a", 2 * ELECTION);
    let change = lab.change_voters(leader, &[4, 5, 6]);
    while outcome(&lab, leader, change).is_none() {
        lab.pass(Duration::from_millis(1));
    }
    assert_eq!(outcome(&lab, leader, change), Some("proposed"));
    for node in [1, 2, 3].map(id) {
        lab.crash(node);
    }
    for node in [4, 5, 6].map(id) {
        lab.restart(node);
    }
    lab.pass(10 * ELECTION);
    let leader = lab.leader().expect("one of the new voters leads");
    lab.propose_and_pass(leader, "b", ELECTION);
    assert_eq!(lab.applied(leader), ["a", "b"]);
}

/// A joining node that has missed the change that made it a voter, and knows only the leader, gets the log from it.
#[test]
pub fn a_joining_node_that_knows_only_the_leader_is_served() {
    let mut lab = Lab::with(&[1, 2, 3], &[1], |_| {});
    lab.allow(|_, to, body| to != 3 || matches!(body, Body::Hello(_) | Body::Probe { .. }));
    lab.elect();
    lab.change_voters(id(1), &[1, 2, 3]);
    lab.pass(10 * ELECTION);
    lab.crash(id(3));

    let leader = lab.leader().expect("one and two are a quorum");
    assert_eq!(lab.log(leader).voters().len(), 3);
    lab.propose(leader, "a");
    lab.start(id(3));
    lab.net.lose(|from, to, _| [(id(2), id(3)), (id(3), id(2))].contains(&(from, to)));
    lab.pass(10 * ELECTION);
    assert_eq!(lab.applied(id(3)), ["a"]);
}

/// Ballots of the new members can be lower than those that one of them has promised before.
#[test]
pub fn a_remaining_member_reads_the_writes_of_new_members() {
    let mut lab = Lab::with(&[1, 2, 3, 4], &[1, 2], |_| {});
    for _ in 0..3 {
        for node in [1, 2].map(id) {
            lab.crash(node);
            lab.start(node); // each election costs a ballot
        }
        lab.elect();
    }
    let stays = if lab.leader() == Some(id(1)) { id(2) } else { id(1) };
    let change = lab.change_voters(stays, &[stays.0, 3, 4]);
    while outcome(&lab, stays, change).is_none() {
        lab.pass(Duration::from_millis(1));
    }
    assert_eq!(outcome(&lab, stays, change), Some("proposed"));
    lab.net.lose(move |from, to, _| from == stays || to == stays);
    lab.pass(10 * ELECTION);
    let write = lab.propose_and_pass(id(3), "a", 10 * ELECTION);
    assert_eq!(outcome(&lab, id(3), write), Some("proposed"));
    lab.net.lose(|_, _, _| false);
    let read = lab.net.submit(stays, Command::Read);
    while outcome(&lab, stays, read).is_none() {
        lab.pass(Duration::from_millis(1));
    }
    assert_eq!(lab.applied(stays), ["a"]);
}

/// The members that a joining node knows from its log were replaced and stopped.
#[test]
pub fn a_joining_node_asks_the_member_that_it_is_given() {
    let mut lab = Lab::with(&[1, 2, 3], &[1], |_| {});
    lab.elect();
    for (from, to) in [(1, 2), (2, 3)] {
        let change = lab.change_voters(id(from), &[to]);
        lab.pass(10 * ELECTION);
        assert_eq!(outcome(&lab, id(from), change), Some("proposed"));
        lab.crash(id(from));
        if to == 2 {
            lab.join(id(4), &[2]);
            lab.pass(10 * ELECTION);
            lab.crash(id(4));
        }
    }
    lab.join(id(4), &[3]);
    lab.pass(100 * ELECTION);
    assert_eq!(lab.status(id(4)).last, lab.status(id(3)).last);
}

/// A node that restarts with a smaller limit drops what its snapshot includes.
#[test]
pub fn a_log_that_was_larger_has_capacity_after_a_restart() {
    for log_bytes_max in [1 << 20, 10_000] {
        let mut lab = Lab::new(1);
        lab.elect();
        for _ in 0..100 {
            lab.net.submit(id(1), Command::Propose(vec![0; 100].into()));
        }
        lab.pass(ELECTION);
        let upto = lab.status(id(1)).last.index;
        lab.net.submit(id(1), Command::Compact { upto, state: "state".into() });
        lab.pass(ELECTION);
        lab.adjust(id(1), |config| config.log_bytes_max = log_bytes_max);
        lab.elect();
        let proposal = lab.propose_and_pass(id(1), "a", ELECTION);
        assert_eq!(outcome(&lab, id(1), proposal), Some("proposed"));
    }
}

/// Entries that are retained after a snapshot leave capacity for the rejected proposal. The snapshot may have
/// any number of chunks.
#[test]
pub fn a_full_log_has_capacity_after_its_snapshot() {
    let mut lab = Lab::with(&[1], &[1], |config| {
        config.log_bytes_max = 1_000;
        config.snapshot_part_bytes_max = 4;
        config.snapshot_parts_max = 1;
    });
    lab.elect();
    let propose = |lab: &mut Lab, bytes| {
        let tag = lab.net.submit(id(1), Command::Propose(vec![0; bytes].into()));
        lab.pass(ELECTION);
        outcome(lab, id(1), tag)
    };
    assert_eq!((propose(&mut lab, 300), propose(&mut lab, 1_000)), (Some("proposed"), Some("refused")));
    assert!(!lab.log(id(1)).needs_snapshot(), "no snapshot makes room for more than the limit");
    assert_eq!(propose(&mut lab, 800), Some("refused"));
    assert!(lab.log(id(1)).needs_snapshot());
    let upto = lab.status(id(1)).delivered;
    lab.net.submit(id(1), Command::Compact { upto, state: "part".repeat(100).into() });
    assert_eq!((propose(&mut lab, 1), propose(&mut lab, 800)), (Some("proposed"), Some("proposed")));
}

/// The application compacts its log only on request.
#[test]
pub fn a_log_that_is_compacted_on_request_rejects_no_proposal() {
    let mut lab = Lab::with(&[1], &[1], |config| config.log_bytes_max = 10_000);
    lab.elect();
    for _ in 0..500 {
        let tag = lab.net.submit(id(1), Command::Propose(vec![0; 100].into()));
        lab.pass(ELECTION);
        assert_eq!(outcome(&lab, id(1), tag), Some("proposed"));
        lab.compact_on_request(id(1), b"state");
    }
}

/// The limit is on memory: other nodes may split their snapshots into longer or shorter chunks.
#[test]
pub fn a_node_takes_snapshots_up_to_its_limit() {
    for (part_bytes, parts, takes) in [(1, 65_536, true), (20_000, 1, true), (10, 50, false)] {
        let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| {
            config.log_keep_entries = 0;
            config.snapshot_part_bytes_max = 10;
        });
        lab.crash(id(3));
        let leader = lab.elect();
        lab.propose_and_pass(leader, "a", ELECTION);
        for node in [1, 2].map(id) {
            let upto = lab.status(node).delivered;
            lab.net.submit(node, Command::Compact { upto, state: "ten bytes.".repeat(100).into() });
        }
        lab.pass(ELECTION);
        lab.adjust(id(3), |config| {
            config.snapshot_part_bytes_max = part_bytes;
            config.snapshot_parts_max = parts;
        });
        lab.pass(10 * ELECTION);
        let has_it = lab.status(id(3)).delivered;
        let refuses = lab.log(id(3)).refuses_snapshot();
        assert_eq!(
            (has_it > Index::ZERO, refuses.is_none()),
            (takes, takes),
            "{parts} parts of {part_bytes} bytes"
        );
    }
}

/// Of two changes that are based on the same voters, the second would revert the first.
#[test]
pub fn a_change_from_earlier_voters_is_rejected() {
    let mut lab = Lab::with(&[1, 2, 3, 4, 5], &[1, 2, 3], |_| {});
    let leader = lab.elect();
    let first = lab.change_voters(leader, &[1, 2, 3, 4]);
    let second = lab.change_voters(leader, &[1, 2, 3, 5]);
    let proposal = lab.propose_and_pass(leader, "a", 10 * ELECTION);
    let outcomes = [first, second, proposal].map(|tag| outcome(&lab, leader, tag));
    assert_eq!(outcomes, [Some("proposed"), Some("refused"), Some("proposed")]);
    assert!(lab.log(leader).voters().contains(id(4)));
}

/// Reordered chunks are kept, instead of being requested again at the next heartbeat.
#[test]
pub fn overtaken_chunks_of_a_snapshot_are_kept() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| {
        config.log_keep_entries = 0;
        config.snapshot_part_bytes_max = 4;
    });
    let leader = lab.elect();
    let behind = if leader == id(3) { id(2) } else { id(3) };
    lab.crash(behind);
    lab.propose_and_pass(leader, "a", ELECTION);
    for node in [1, 2, 3].map(id).into_iter().filter(|node| *node != behind) {
        lab.compact(node, "part".repeat(400));
    }
    lab.pass(ELECTION);
    let mut rng = Rng::new(1);
    lab.net.delay(move |_, _, _| Duration::from_micros(1_000 + rng.below(100)));
    lab.start(behind);
    lab.pass(ELECTION);
    assert_eq!(lab.status(behind).committed, Index(1));
}

/// A snapshot that ends below a vote must keep the vote's entries: they may be chosen.
#[test]
pub fn a_snapshot_keeps_the_votes_above_it() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_keep_entries = 0);
    let leader = lab.elect();
    lab.propose(leader, "a");
    lab.propose_and_pass(leader, "b", ELECTION);
    for node in [1, 2, 3].map(id) {
        lab.net.submit(node, Command::Compact { upto: Index(1), state: "a".into() });
    }
    lab.pass(ELECTION / 10);
    for node in [1, 2, 3].map(id) {
        lab.restart(node);
    }
    lab.elect();
    lab.pass(ELECTION);
    for node in [1, 2, 3].map(id) {
        let held: Vec<_> = lab.log(node).entries().map(|(index, _)| index).collect();
        assert_eq!((held, lab.status(node).committed), (vec![Index(2)], Index(2)));
    }
}

#[test]
pub fn messages_of_non_members_and_of_absurd_ballots_are_counted_and_ignored() {
    let (mut lab, leader) = Lab::with_leader(3);
    let before = lab.status(leader);
    for (_, mut message) in samples::messages() {
        message.epoch = Index::ZERO;
        lab.net.send(id(99), leader, message.clone());
        message.ballot = Ballot { round: u64::MAX, node: id(2) };
        lab.net.send(id(2), leader, message);
    }
    lab.pass(Duration::ZERO);
    let after = lab.status(leader);
    assert_eq!((after.role, after.ballot, after.committed), (Role::Leader, before.ballot, before.committed));
    assert!(after.counters.strangers >= 10 && after.counters.nonsense >= 15, "{:?}", after.counters);
}

#[test]
pub fn a_single_node_works_alone() {
    let mut lab = Lab::new(1);
    let tag = lab.propose_and_pass(id(1), "a", 3 * ELECTION);
    assert_eq!(
        (outcome(&lab, id(1), tag), lab.applied(id(1))),
        (Some("proposed"), vec![Bytes::from_static(b"a")])
    );
}

/// Without a quorum, what was never sent is rejected, and what may still be committed ends as unknown.
#[test]
pub fn outcomes_without_a_quorum_are_honest() {
    let (mut lab, leader) = Lab::with_leader(3);
    lab.net.lose(|_, _, _| true);
    let [sent, read] = [lab.propose(leader, "a"), lab.net.submit(leader, Command::Read)];
    lab.pass(4 * ELECTION);
    let late =
        lab.propose_and_pass(leader, "b", Config::new(leader, voters(&[1, 2, 3])).outcome_timeout + ELECTION);
    assert_eq!(outcome(&lab, leader, sent), Some("unknown"));
    assert_eq!(outcome(&lab, leader, read), Some("refused"));
    let refused = lab.events(leader).iter().any(|event| match event {
        Event::Refused { tag, refusal, .. } => *tag == late && *refusal == Refusal::NoLeader,
        _ => false,
    });
    assert!(refused);
}

/// Five nodes that send one entry at a time, and that elect only the leader that a test chooses.
fn five() -> Lab {
    Lab::with(&[1, 2, 3, 4, 5], &[1, 2, 3, 4, 5], |config| config.batch_entries_max = 1)
}

/// Whether a node other than `candidate` looks for a leader.
fn rivals(from: NodeId, message: &Message, candidate: u64) -> bool {
    from != id(candidate) && message.body == Body::PreVote
}

/// Whether the message has entries after the first one.
fn is_later_entry(message: &Message) -> bool {
    matches!(&message.body, Body::Accept { prev, entries, .. } if !entries.is_empty() && prev.index >= Index(1))
}

/// Node 5 holds only the first of three chosen entries when its leader fails. If it had voted in that
/// leader's ballot, its short log would outrank the old votes for all three.
#[test]
pub fn a_vote_for_a_part_of_the_log_does_not_count() {
    let mut lab = five();
    lab.net.lose(|from, to, message| {
        rivals(from, message, 1) || to.0 > 3 && !matches!(message.body, Body::PreVote)
    });
    assert_eq!(lab.elect(), id(1));
    for text in ["a", "b", "c"] {
        lab.propose(id(1), text);
    }
    lab.pass(ELECTION);
    assert_eq!(lab.applied(id(1)), ["a", "b", "c"]);
    lab.crash(id(1));

    lab.net.lose(|from, to, message| {
        let is_accept = matches!(message.body, Body::Accept { .. });
        let is_withheld = is_accept && (to != id(5) || is_later_entry(message));
        let is_fetched = to == id(5) && matches!(message.body, Body::Fetched { .. });
        rivals(from, message, 4) || from == id(4) && is_withheld || is_fetched
    });
    assert_eq!(lab.elect(), id(4));
    lab.pass(ELECTION / 2);
    assert_eq!(lab.status(id(5)).last.index, Index(1), "node 5 has a part of the log");
    lab.crash(id(4));

    lab.net.lose(|from, _, message| rivals(from, message, 5));
    assert_eq!(lab.elect(), id(5));
    lab.propose_and_pass(id(5), "d", ELECTION);
    assert_eq!(lab.applied(id(5)), ["a", "b", "c", "d"]);
}

/// Nodes 3 and 4 hold the first of three entries that node 2 has found, and have not voted for it yet. It is
/// not committed: node 5 has a later vote for another one.
#[test]
pub fn a_prefix_of_an_adopted_log_is_not_committed() {
    let mut lab = five();
    lab.net.lose(|from, to, message| {
        rivals(from, message, 1) || to.0 > 2 && matches!(message.body, Body::Accept { .. })
    });
    assert_eq!(lab.elect(), id(1));
    for text in ["a", "b", "c"] {
        lab.propose(id(1), text);
    }
    lab.pass(ELECTION / 2);
    lab.crash(id(1));

    lab.net.lose(|from, to, message| {
        let accepts = matches!(message.body, Body::Accept { .. });
        rivals(from, message, 5) || from == id(5) && accepts || from == id(2) || to == id(2)
    });
    assert_eq!(lab.elect(), id(5));
    lab.propose_and_pass(id(5), "x", ELECTION / 2);
    lab.crash(id(5));

    lab.net.lose(|from, _, message| rivals(from, message, 2) || from == id(2) && is_later_entry(message));
    assert_eq!(lab.elect(), id(2));
    lab.pass(ELECTION / 2);
    assert_eq!([3, 4].map(|node| lab.status(id(node)).last.index), [Index(1); 2]);
    assert_eq!(lab.applied(id(2)), Vec::<Bytes>::new());
    lab.crash(id(2));

    lab.start(id(5));
    lab.net.lose(|from, _, message| rivals(from, message, 5));
    assert_eq!(lab.elect(), id(5));
    lab.pass(ELECTION);
    assert_eq!(lab.applied(id(3)), ["x"]);
}

/// Node 2 has voted for an entry of node 1, and then for another one in its place. Its first response arrives
/// when node 1 leads again, and must not count.
#[test]
pub fn a_response_to_an_earlier_ballot_commits_nothing() {
    let mut lab = five();
    let is_elsewhere =
        |to, message: &Message, node| to != id(node) && matches!(message.body, Body::Accept { .. });
    let is_answer = |from, message: &Message| from == id(2) && matches!(message.body, Body::Accepted { .. });
    lab.net.lose(move |from, to, message| {
        rivals(from, message, 1) || is_elsewhere(to, message, 2) || is_answer(from, message)
    });
    assert_eq!(lab.elect(), id(1));
    let first = lab.status(id(1)).ballot;
    lab.propose_and_pass(id(1), "a", ELECTION / 2);
    lab.crash(id(1));

    lab.net.lose(move |from, to, message| {
        rivals(from, message, 5) || from == id(2) || is_elsewhere(to, message, 2)
    });
    assert_eq!(lab.elect(), id(5));
    lab.propose_and_pass(id(5), "x", ELECTION / 2);
    lab.crash(id(5));

    lab.start(id(1));
    lab.net.lose(move |from, to, message| {
        let is_new = message.ballot != first;
        rivals(from, message, 1) || is_new && from == id(2) || is_elsewhere(to, message, 3)
    });
    assert_eq!(lab.elect(), id(1));
    let is_late = |(from, _, message): &_| is_answer(*from, message) && message.ballot == first;
    let late: Vec<_> = lab.net.lost().into_iter().filter(is_late).collect();
    assert!(!late.is_empty());
    for (from, to, message) in late {
        lab.net.send(from, to, message);
    }
    lab.pass(ELECTION / 2);
    assert_eq!(lab.status(id(3)).last.index, Index(1));
    assert_eq!(lab.applied(id(1)), Vec::<Bytes>::new(), "only nodes 1 and 3 have voted for it");
    lab.crash(id(1));
    lab.crash(id(3));

    lab.start(id(5));
    lab.net.lose(|from, _, message| rivals(from, message, 5));
    assert_eq!(lab.elect(), id(5));
    lab.pass(ELECTION);
    assert_eq!(lab.applied(id(4)), ["x"]);
}

/// An operator restarts a node with itself as the only voter, while the others can't be reached.
#[test]
pub fn a_voter_that_is_restarted_with_another_list_does_not_lead_alone() {
    for mut lab in [Lab::new(3), Lab::upgraded(&[1, 2, 3], &[1, 2, 3], |_| {})] {
        lab.elect();
        lab.pass(ELECTION);
        lab.net.lose(|_, _, _| true);
        lab.adjust(id(3), |config| config.voters = voters(&[3]));
        lab.pass(ELECTION * 4);
        assert_ne!(lab.status(id(3)).role, Role::Leader);
    }
}
