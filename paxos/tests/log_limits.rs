//! Nodes whose `log_bytes_max` is lower than that of their peers, and sizes beyond all limits.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use core::time::Duration;

use quorate_paxos::{
    Bytes, Durable, Effect, Lab, NodeId, Seed, Stepper, Time, Voters,
    identity::Envelope,
    log::{
        Body, Chunk, Command, Config, Entries, Entry, Epoch, Event, Index, Log, LogId, Message, Payload,
        Refusal, Role, Snapshot,
    },
    synod::Ballot,
};
use quorate_subjects::paxos::log::{image_with_id_zero, started_lab, unnamed};

const SECOND: Duration = Duration::from_secs(1);
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(id: NodeId, log_bytes_max: usize) -> Config {
    Config { log_bytes_max, batch_entries_max: 4, ..Config::new(id, Voters::majority(IDS).unwrap()) }
}

/// A cluster with one committed entry, its leader, and the followers.
fn cluster() -> (Lab<Log>, NodeId, Vec<NodeId>) {
    let mut lab = started_lab(IDS.map(|id| config(id, 1_000_000)));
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

/// Takes all events, and returns whether this node has requested a snapshot.
fn has_requested(lab: &mut Lab<Log>, id: NodeId) -> bool {
    lab.take_events().iter().any(|(node, event)| *node == id && matches!(event, Event::SnapshotNeeded { .. }))
}

fn compact(lab: &mut Lab<Log>, id: NodeId) {
    let upto = lab.node(id).unwrap().status().delivered;
    lab.submit(id, Command::Compact { upto, state: "state".into() });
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
        lab.lose(move |from, _, message| from != next_leader && message.body == Body::PreVote);
        lab.start(short, config(short, 10_000)).unwrap();
        lab.run(3 * SECOND);
        assert!(lab.node(short).unwrap().entries().count() < 30, "a compaction can still free space");
        assert!(has_requested(&mut lab, short));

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
    let epoch = Epoch { since: Index::ZERO, voters: unnamed(Voters::majority(IDS).unwrap()) };
    let snapshot = Snapshot::new(LogId::ZERO, epoch, four_gibibytes());
    assert!(snapshot.bytes() >= u32::MAX as usize, "{snapshot:?}");
}

/// The records of the follower's entries do not show their commit, and the leader's heartbeats lie beyond its log. The third
/// node is down, so the leader needs this follower.
#[test]
pub(crate) fn a_follower_that_restarts_with_a_full_log_catches_up() {
    let [leader, small, _] = IDS;
    let voters = Voters::majority(IDS).unwrap();
    let small_config = Config { log_bytes_max: 2 << 20, ..Config::new(small, voters.clone()) };
    let mut lab = started_lab([Config::new(leader, voters), small_config.clone()]);
    lab.lose(move |from, _, message| from == small && message.body == Body::PreVote);
    lab.run(2 * SECOND);

    for _ in 0..60 {
        lab.submit(leader, Command::Propose(vec![0; 100_000].into()));
    }

    // The follower crashes while it takes its first snapshot.
    let mut has_restarted = false;
    for _ in 0..1_000 {
        lab.run(SECOND / 100);
        if !has_requested(&mut lab, small) {
            continue;
        }

        if has_restarted {
            compact(&mut lab, small);
        } else {
            has_restarted = true;
            lab.start(small, small_config.clone()).unwrap();
        }
    }

    assert!(has_restarted);
    assert_eq!(lab.node(small).unwrap().status().delivered, Index(60));
}

/// The follower fetches from its commit index, so each response has its own entries again, followed by new ones.
#[test]
pub(crate) fn a_full_follower_that_has_missed_a_membership_change_catches_up() {
    let [leader, small, _] = IDS;
    let voters = Voters::majority(IDS).unwrap();
    let mut lab = started_lab(IDS.map(|id| Config::new(id, voters.clone())));
    lab.lose(move |from, _, message| from != leader && message.body == Body::PreVote);
    lab.run(2 * SECOND);

    lab.submit(leader, Command::ProposeAll(vec![vec![7; 1_000].into(); 30]));
    lab.run(SECOND);
    lab.crash(small);
    lab.submit(leader, Command::ChangeVoters(voters));
    lab.run(SECOND);

    lab.start(small, config(small, 10_000)).unwrap();
    lab.run(2 * SECOND);
    assert!(has_requested(&mut lab, small), "it has delivered nothing");

    compact(&mut lab, small);
    lab.run(2 * SECOND);
    assert_eq!(lab.node(small).unwrap().status().delivered, Index(31));
}

/// The leader has missed the acknowledgement, and each retransmission joins the follower's entries with a new one. The
/// third node is down, so the leader commits nothing without that acknowledgement.
#[test]
pub(crate) fn a_full_follower_acknowledges_its_entries_again_after_a_restart() {
    let [leader, small, _] = IDS;
    let voters = Voters::majority(IDS).unwrap();
    let small_config = Config { log_bytes_max: 10_000, ..Config::new(small, voters.clone()) };
    let mut lab = started_lab([Config::new(leader, voters), small_config.clone()]);
    lab.lose(move |from, _, message| from == small && message.body == Body::PreVote);
    lab.run(2 * SECOND);

    lab.lose(move |from, _, _| from == small);
    lab.submit(leader, Command::ProposeAll(vec![vec![7; 1_000].into(); 30]));
    lab.run(SECOND / 100);
    lab.submit(leader, Command::Propose("x".into()));
    lab.run(SECOND / 100);

    lab.lose(|_, _, _| false);
    lab.start(small, small_config).unwrap();
    lab.run(10 * SECOND);
    assert!(has_requested(&mut lab, small), "it has delivered nothing");

    compact(&mut lab, small);
    lab.run(2 * SECOND);
    assert_eq!(lab.node(small).unwrap().status().delivered, Index(31));
}

/// As a leader, the node would run out of indices, and write records from which it cannot recover.
#[test]
fn a_snapshot_near_the_highest_index_is_ignored() {
    let mut node = Stepper::new(
        Log::recover(config(IDS[0], 500), image_with_id_zero(), Seed::from_parts(7, 0), Time::ZERO).unwrap(),
    );
    let last = LogId { ballot: Ballot { round: 1, node: IDS[1] }, index: Index::END.previous() };
    let epoch = Epoch { since: Index::ZERO, voters: unnamed(Voters::majority(IDS).unwrap()) };
    let body = Body::Part(Box::new(Chunk { last, epoch, part: 0, parts: 1, bytes: "state".into() }));
    let message = Message {
        envelope: Envelope::ZERO,
        epoch: Index::ZERO,
        ballot: last.ballot,
        committed: last.index,
        body,
    };
    node.receive(Time::ZERO, IDS[1], message);
    while node.poll(Time::ZERO).is_some() {}

    let status = node.machine().status();
    assert_eq!((status.counters.nonsense, status.committed), (1, Index::ZERO));
}

/// Delivers an accept with this many entries, from a leader that has committed the first entry of the log. Returns the
/// highest index that the node acknowledges.
fn accept(node: &mut Stepper<Log>, ballot: Ballot, prev: LogId, count: usize, found: Index) -> Index {
    let entry = Entry { ballot, payload: Payload::Data(vec![0; 100].into()) };
    let body = Body::Accept { prev, entries: Entries::from(vec![entry; count]), found };
    node.receive(
        Time::ZERO,
        ballot.node,
        Message { envelope: Envelope::ZERO, epoch: Index::ZERO, ballot, committed: Index(1), body },
    );

    let mut acknowledged = Index::ZERO;
    while let Some(effect) = node.poll(Time::ZERO) {
        if let Effect::Persist { ticket: Some(ticket), .. } = effect {
            node.persisted(Time::ZERO, ticket);
        } else if let Effect::Send { message: Message { body: Body::Accepted { upto }, .. }, .. } = effect {
            acknowledged = upto;
        }
    }
    acknowledged
}

/// The leader would count them for a commit, while the follower still reports its old vote to the next candidate.
#[test]
pub(crate) fn a_full_follower_acknowledges_no_entries_without_a_vote() {
    let old = Ballot { round: 1, node: IDS[0] };
    let new = Ballot { round: 2, node: IDS[2] };
    let config = Config { log_bytes_max: 500, ..Config::new(IDS[1], Voters::majority(IDS).unwrap()) };
    let mut node =
        Stepper::new(Log::recover(config, image_with_id_zero(), Seed::from_parts(7, 0), Time::ZERO).unwrap());
    assert_eq!(accept(&mut node, old, LogId::ZERO, 10, Index::ZERO), Index(10));

    // The next leader has found those ten entries, and adds one. Its heartbeat follows.
    let after_entry = accept(&mut node, new, LogId { ballot: old, index: Index(10) }, 1, Index(10));
    let after_heartbeat = accept(&mut node, new, LogId { ballot: new, index: Index(11) }, 0, Index(10));

    let status = node.machine().status();
    assert_eq!(status.counters.full, 1);
    assert_eq!(status.vote.ballot, old);
    assert_eq!(status.committed, Index(1));
    assert!(after_entry.max(after_heartbeat) <= status.committed, "{after_entry} and {after_heartbeat}");
}

/// On x86-64, each move of a larger value is a call of `memcpy`.
#[test]
fn an_effect_has_at_most_128_bytes() {
    let bytes = size_of::<quorate_machine::EffectOf<Log>>();
    assert!(bytes <= 128, "it has {bytes}");
}

/// `accepts` gets the amount by which to exceed the limit.
#[track_caller]
fn assert_limit<T: From<u8>>(name: &str, accepts: impl Fn(T) -> bool) {
    assert!(accepts(T::from(0)), "{name}: the limit is rejected");
    assert!(!accepts(T::from(1)), "{name}: one beyond the limit is accepted");
}

fn alone() -> Config {
    Config::new(IDS[0], Voters::majority([IDS[0]]).unwrap())
}

fn empty_entry_bytes() -> usize {
    Entry { ballot: Ballot::ZERO, payload: Payload::Data(Bytes::new()) }.bytes_bound()
}

#[test]
fn settings_and_the_start_of_a_log_are_accepted_up_to_their_limits() {
    // `RecoverError::InvalidStart` documents both limits.
    const FIRST_INDEX_MAX: u64 = u64::MAX / 2;
    const FIRST_ROUND_MAX: u64 = 1 << 31;

    assert_limit("the longest heartbeat interval", |excess| {
        let heartbeat = alone().election_timeout / 2 + Duration::from_nanos(excess);
        Config { heartbeat, ..alone() }.validate().is_ok()
    });
    assert_limit("the smallest log", |excess: usize| {
        Config { log_bytes_max: empty_entry_bytes() - excess, ..alone() }.validate().is_ok()
    });

    let bootstraps = |round, index| {
        let last = LogId { ballot: Ballot { round, node: IDS[0] }, index: Index(index) };
        alone().bootstrap(last, "state", Seed::from_parts(1, 0)).is_ok()
    };
    assert_limit("the first index", |excess: u64| bootstraps(1, FIRST_INDEX_MAX + excess));
    assert_limit("the first round", |excess: u64| bootstraps(FIRST_ROUND_MAX + excess, 1));
}

#[test]
fn proposals_are_accepted_up_to_their_limits() {
    let accepts = |config: Config, commands: Vec<Command>| {
        let mut lab = started_lab([config]);
        lab.run(SECOND);
        for command in commands {
            lab.submit(IDS[0], command);
        }
        lab.run(SECOND);
        !lab.take_events().iter().any(|(_, event)| matches!(event, Event::Refused { .. }))
    };

    assert_limit("the shortest list", |excess: usize| {
        accepts(alone(), vec![Command::ProposeAll(vec![Bytes::new(); 1 - excess])])
    });
    assert_limit("the largest list", |excess: usize| {
        let bytes = alone().batch_bytes_max - Message::OVERHEAD_BYTES - 2 * empty_entry_bytes() + excess;
        let halves = vec![vec![0; bytes / 2].into(), vec![0; bytes.div_ceil(2)].into()];
        accepts(alone(), vec![Command::ProposeAll(halves)])
    });
    assert_limit("a log of two entries", |excess: usize| {
        let config = Config { log_bytes_max: 2 * empty_entry_bytes(), ..alone() };
        accepts(config, vec![Command::Propose(Bytes::new()); 2 + excess])
    });
}
