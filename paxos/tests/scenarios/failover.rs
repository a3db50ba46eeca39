//! Elections and restarts keep the cluster responsive.

use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed};
use quorate_paxos::{
    log::{Body, Command, Config, Event, Index, Log, Message, Role},
    synod::Ballot,
};
use quorate_sim::harness::digest;

use super::{
    lab::{ELECTION, Lab, id, others, voters},
    outcome,
};

fn has_entries(message: &Message) -> bool {
    matches!(&message.body, Body::Accept { entries, .. } if !entries.is_empty())
}

/// The old leader has sent its followers the indices of their proposals, and crashes before it replicates them.
#[test]
pub fn proposals_of_an_old_ballot_delay_no_outcome() {
    let (mut lab, old) = Lab::with_leader(3);
    lab.pass(ELECTION);
    lab.net.lose(move |from, _, message| from == old && has_entries(message));
    for node in others(old) {
        lab.propose_many(node, "old", 5);
    }
    lab.pass(ELECTION / 30);
    lab.crash(old);
    let leader = lab.elect();
    let tag = lab.propose_and_pass(leader, "new", ELECTION / 3);
    assert_eq!(outcome(&lab, leader, tag), Some("proposed"));
}

/// Only small messages arrive, while the leaders are restarted under load.
#[test]
pub fn restarts_do_not_raise_the_limit_of_the_uncommitted_log() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_bytes_max = 2_000);
    lab.net.lose(|_, _, message| has_entries(message));
    for _ in 0..4 {
        let leader = lab.elect();
        for _ in 0..20 {
            lab.net.submit(leader, Command::Propose(vec![0; 200].into()));
        }
        lab.pass(ELECTION);
        assert!((1_000..=2_000).contains(&lab.status(leader).log_bytes));
        lab.restart(leader);
    }
}

/// A node admits proposals while its log is empty. Then it adopts a full one.
#[test]
pub fn a_new_leader_does_not_add_waiting_proposals_to_a_full_log() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.log_bytes_max = 2_000);
    let old = lab.elect();
    let [new, down] = others(old);
    let fill =
        |lab: &mut Lab, node| [(); 8].map(|()| lab.net.submit(node, Command::Propose(vec![0; 200].into())));
    lab.net.lose(move |from, _, message| {
        from == old && (has_entries(message) || matches!(message.body, Body::PreVote))
    });
    fill(&mut lab, old);
    lab.pass(ELECTION);
    lab.crash(old);
    lab.crash(down);
    lab.pass(2 * ELECTION);
    let [waiting, ..] = fill(&mut lab, new);
    lab.start(old);
    lab.pass(4 * ELECTION);
    assert_eq!(lab.leader(), Some(new));
    assert!((1_000..=2_000).contains(&lab.status(new).log_bytes), "{:?}", lab.status(new));
    assert_eq!(outcome(&lab, new, waiting), Some("refused"));
}

/// The first leader crashes after each election that it wins. With fair draws it wins a third of them.
#[test]
pub fn a_node_in_a_crash_loop_does_not_keep_winning_with_a_fixed_seed() {
    let next_leader = |net: &mut quorate_machine::Lab<Log>| loop {
        if let (node, Event::Role { role: Role::Leader, .. }) = net.next_event(20 * ELECTION).expect("one") {
            return node;
        }
    };
    let longest_streak = (0..20).map(|seed| {
        let start = |net: &mut quorate_machine::Lab<Log>, node: NodeId| {
            let config = Config::new(node, voters(&[1, 2, 3]));
            net.start_with(node, |image, _, now| {
                Log::recover(config, image, Seed::from_parts(3 * seed + node.0, 0), now)
            })
            .expect("a valid node");
        };
        let mut net = Lab::new(3).net;
        for node in [1, 2, 3].map(id) {
            start(&mut net, node);
        }
        let first = next_leader(&mut net);
        let wins_again = |_: &u32| {
            net.run(Duration::from_millis(20));
            start(&mut net, first);
            next_leader(&mut net) == first
        };
        (0..8).take_while(wins_again).count()
    });
    assert!(longest_streak.max() < Some(8));
}

/// A sync outlasts the election timeout, or `disk_timeout` as well.
#[test]
pub fn the_only_voter_commits_with_a_slow_disk() {
    for sync in [700, 1_200].map(Duration::from_millis) {
        let mut lab = Lab::new(1);
        lab.net.delay_disk(id(1), sync);
        lab.pass(20 * ELECTION);
        for _ in 0..3 {
            let tag = lab.propose_and_pass(id(1), "a", sync + ELECTION / 3);
            assert_eq!(outcome(&lab, id(1), tag), Some("proposed"), "{sync:?} per sync");
        }
        assert_eq!(lab.status(id(1)).counters.elections, 1);
    }
}

/// The leader is cut off and gets two more writes, and its successor gets one. Then the partition heals, and the former
/// leader is the nearest peer of the new one, which is returned.
fn heal_with_a_longer_log_on_the_former_leader(lab: &mut Lab) -> NodeId {
    let former = lab.elect();
    lab.pass(ELECTION);
    lab.net.lose(move |from, to, _| from == former || to == former);
    lab.propose(former, "a");
    lab.propose_and_pass(former, "b", 7 * ELECTION);

    let leader = lab.elect();
    lab.propose_and_pass(leader, "c", ELECTION / 3);

    lab.net.lose(|_, _, _| false);
    lab.net
        .delay(move |from, to, _| Duration::from_millis(if from == former || to == former { 1 } else { 2 }));
    leader
}

/// For one round trip, the former leader has promised the new ballot, but still reports the end of its own log.
#[test]
pub fn steady_reads_do_not_wait_for_the_entries_of_a_former_leader() {
    let mut lab = Lab::new(3);
    let leader = heal_with_a_longer_log_on_the_former_leader(&mut lab);

    let mut reads = Vec::new();
    for _ in 0..300 {
        reads.push(lab.net.submit(leader, Command::Read));
        lab.pass(Duration::from_millis(1));
    }
    lab.pass(Duration::from_millis(10));

    for read in reads {
        assert_eq!(outcome(&lab, leader, read), Some("readable"));
    }
}

/// No later read starts the request that lowers the index.
#[test]
pub fn a_single_read_does_not_wait_for_the_entries_of_a_former_leader() {
    let mut slowed = 0;
    for millis in 0..120 {
        let mut lab = Lab::new(3);
        let leader = heal_with_a_longer_log_on_the_former_leader(&mut lab);
        lab.pass(Duration::from_millis(millis));

        let read = lab.net.submit(leader, Command::Read);
        lab.pass(Duration::from_millis(10));
        if outcome(&lab, leader, read).is_none() {
            slowed += 1;
        }

        lab.pass(ELECTION / 2);
        assert_eq!(outcome(&lab, leader, read), Some("readable"), "{millis} ms after the partition");
    }
    assert!(slowed > 0, "no read has met the entries of the former leader");
}

/// The guide recommends this to choose the first leader.
#[test]
pub fn a_node_with_a_much_shorter_election_timeout_leads_first() {
    for preferred in [1, 2, 3].map(id) {
        let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| {
            config.election_timeout = if config.id == preferred { ELECTION } else { 3 * ELECTION };
        });
        lab.pass(7 * ELECTION);
        assert_eq!(lab.leader(), Some(preferred));
    }
}

#[test]
pub fn a_proposal_ends_in_time_although_a_later_one_gets_a_lower_index() {
    let mut lab = Lab::with(&[1, 2, 3], &[1, 2, 3], |config| config.outcome_timeout = 20 * ELECTION);
    let former = lab.elect();
    lab.pass(ELECTION);
    lab.allow(move |from, to, _| from != former.0 && to != former.0);
    let tags = ["a", "b", "c", "d"].map(|text| lab.propose(former, text));
    lab.pass(10 * ELECTION);

    // The former leader learns of the new one, but gets no entries that would replace its own.
    let leader = lab.elect();
    lab.propose_and_pass(leader, "e", ELECTION);
    lab.allow(move |_, to, body| match body {
        Body::Accept { entries, .. } => to != former.0 || entries.is_empty(),
        Body::Fetched { .. } => false,
        _ => true,
    });
    let later = lab.propose_and_pass(former, "f", 10 * ELECTION);

    assert_eq!(lab.applied(leader), ["e", "f"]);
    assert_eq!(tags.map(|tag| outcome(&lab, former, tag)), [Some("unknown"); 4]);
    assert_eq!(outcome(&lab, former, later), None, "its timeout has not passed");
}

/// A leader that has stepped down still responds to a forwarded batch, with its new ballot and epoch.
#[test]
pub fn the_duplicate_of_a_response_to_a_forwarded_batch_changes_nothing() {
    for epoch in [Index::ZERO, Index(9)] {
        let (mut lab, leader) = Lab::with_leader(3);
        let [follower, next_leader] = others(leader);
        lab.pass(ELECTION);

        lab.allow(|_, _, body| !matches!(body, Body::Forwarded { .. }));
        lab.propose(follower, "a");
        let mut response = lab.intercept(leader.0, follower.0, |body| matches!(body, Body::Forwarded { .. }));
        response.ballot = Ballot { round: response.ballot.round + 1, node: next_leader };
        response.epoch = epoch;
        lab.pass(ELECTION);
        assert_eq!(lab.status(follower).outstanding, 1);

        lab.net.send(leader, follower, response.clone());
        lab.pass(Duration::ZERO);
        assert_eq!(lab.status(follower).outstanding, 0);
        let before = digest(lab.log(follower));

        lab.allow(|_, _, _| false);
        lab.net.send(leader, follower, response);
        lab.pass(Duration::ZERO);
        assert_eq!(digest(lab.log(follower)), before, "epoch {epoch}");
        assert_eq!(lab.net.lost(), [], "epoch {epoch}");
    }
}
