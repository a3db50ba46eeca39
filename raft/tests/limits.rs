//! Small limits, and nodes with other limits than their leader.

use core::time::Duration;

use quorate_machine::{Effect, Input, Lab, Machine, NodeId, Outbox, Tag};
use quorate_quorum::Voters;
use quorate_raft::{
    Body, Builder, Bytes, Change, Chunk, Command, Config, ConfigError, Entry, Envelope, Event, Identity,
    Index, LogId, Members, Message, Payload, RaftNode, Refusal, Rejected, Role, Seed, Snapshot, Term, Time,
};
use quorate_subjects::raft::{founded_image, started_lab};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(ids: &[NodeId], id: NodeId) -> Config {
    let voters = Voters::majority(ids.iter().copied()).expect("distinct ids");
    Config::new(id, voters)
}

/// A cluster that has elected its leader.
fn cluster(ids: &[NodeId], adjust: impl Fn(&mut Config)) -> Lab<RaftNode> {
    let mut lab = started_lab(0, ids, |id| {
        let mut config = config(ids, id);
        adjust(&mut config);
        config.into()
    });
    lab.run(Duration::from_secs(2));
    lab
}

fn delivered(lab: &Lab<RaftNode>, id: NodeId) -> Index {
    lab.node(id).map_or(Index::ZERO, |node| node.status().delivered)
}

/// Runs until this command has its outcome, and the node has handled it.
fn outcome(lab: &mut Lab<RaftNode>, tag: Tag) -> Option<Event> {
    let mut events = core::iter::from_fn(|| lab.next_event(Duration::from_secs(5))).map(|(_, event)| event);
    let outcome = events.find(|event| event.tag() == Some(tag));
    lab.run(Duration::from_millis(100));
    outcome
}

fn propose(lab: &mut Lab<RaftNode>, bytes: usize) -> Option<Event> {
    let tag = lab.submit(IDS[0], Command::Propose(vec![0; bytes].into()));
    outcome(lab, tag)
}

/// Submits a snapshot with this many chunks of ten bytes.
fn compact(lab: &mut Lab<RaftNode>, id: NodeId, parts: usize) -> Option<Event> {
    let command =
        Command::CompactChunks { upto: delivered(lab, id), chunks: vec!["ten bytes.".into(); parts] };
    let tag = lab.submit(id, command);
    outcome(lab, tag)
}

const PAYLOAD_BYTES_MAX: usize = 100;
const MESSAGE_BYTES_MAX: usize = 1_000;
const OUTSTANDING_MAX: usize = 4;

/// A follower with these limits.
fn small_node() -> RaftNode {
    let config = Config {
        proposal_bytes_max: PAYLOAD_BYTES_MAX,
        snapshot_part_bytes_max: PAYLOAD_BYTES_MAX,
        batch_bytes_max: MESSAGE_BYTES_MAX,
        outstanding_max: OUTSTANDING_MAX,
        ..config(&IDS, IDS[0])
    };
    Builder::from(config)
        .start(founded_image(IDS[0], 3), Seed::from_parts(1, 0), Time::ZERO)
        .expect("a valid configuration")
}

/// Whether the node takes this command without rejecting it immediately.
fn accepts(node: &mut RaftNode, command: Command) -> bool {
    let mut out = Outbox::new();
    node.step(Time::ZERO, Input::Submit { tag: Tag(1), command }, &mut out);
    !out.drain().any(|effect| matches!(effect, Effect::Emit(Event::Rejected { .. })))
}

/// The nodes that have asked for a snapshot in the events that are left.
fn snapshot_requests(lab: &mut Lab<RaftNode>) -> Vec<NodeId> {
    let events = lab.take_events().into_iter();
    events.filter(|(_, event)| matches!(event, Event::SnapshotNeeded { .. })).map(|(id, _)| id).collect()
}

#[track_caller]
fn assert_limit(name: &str, limit: usize, accepts: impl Fn(usize) -> bool) {
    assert!(accepts(limit), "{name}: the limit is rejected");
    assert!(!accepts(limit + 1), "{name}: one more is accepted");
}

#[test]
fn the_heartbeat_interval_is_at_most_half_of_the_election_timeout() {
    let config = config(&IDS, IDS[0]);
    let half = config.election_timeout / 2;
    assert!(Config { heartbeat: half, ..config.clone() }.validate().is_ok());
    assert!(Config { heartbeat: half + Duration::from_nanos(1), ..config }.validate().is_err());
}

#[test]
fn addresses_and_memberships_are_accepted_up_to_their_limits() {
    let with_address = |bytes| {
        Command::ChangeMembership(vec![Change::AddVoter { id: IDS[0], address: vec![0; bytes].into() }])
    };
    assert_limit("an address", Members::ADDRESS_BYTES_MAX, |bytes| {
        let builder = Builder::from(config(&IDS, IDS[0]));
        let mut node = builder
            .start(founded_image(IDS[0], 3), Seed::from_parts(1, 0), Time::ZERO)
            .expect("a valid configuration");
        accepts(&mut node, with_address(bytes))
    });

    let overhead = 24 + 18 * IDS.len(); // as `Builder::max_message_bytes` documents it
    assert_limit("a membership", PAYLOAD_BYTES_MAX - overhead, |bytes| {
        accepts(&mut small_node(), with_address(bytes))
    });
}

#[test]
fn proposals_are_accepted_up_to_their_limits() {
    assert_limit("outstanding proposals", OUTSTANDING_MAX, |count| {
        let mut node = small_node();
        (0..count).all(|_| accepts(&mut node, Command::Propose("x".into())))
    });

    // Each payload of a list counts with its overhead as a forwarded payload and as an entry.
    let empty = vec![Bytes::new(); 20];
    let body = Body::Forward { incarnation: 1, sequence: 1, payloads: empty.clone().into() };
    let entry = Entry { term: Term(1), payload: Payload::Noop };
    let overhead = Message { envelope: Envelope::ZERO, term: Term(1), body }.bytes_bound()
        + empty.len() * entry.bytes_bound();
    assert_limit("a list", MESSAGE_BYTES_MAX - overhead, |bytes| {
        let mut payloads = empty.clone();
        payloads[0] = vec![0; bytes].into();
        accepts(&mut small_node(), Command::ProposeAll(payloads))
    });
}

#[test]
fn chunks_are_accepted_up_to_their_limits() {
    assert_limit("a node's own chunk", PAYLOAD_BYTES_MAX, |bytes| {
        let mut lab = cluster(&IDS[..1], |config| config.snapshot_part_bytes_max = PAYLOAD_BYTES_MAX);
        let tag = lab
            .submit(IDS[0], Command::CompactChunks { upto: Index(1), chunks: vec![vec![0; bytes].into()] });
        matches!(outcome(&mut lab, tag), Some(Event::Compacted { .. }))
    });

    assert_limit("the leader's chunk", MESSAGE_BYTES_MAX - Message::OVERHEAD_BYTES, |bytes| {
        let last = LogId { term: Term(1), index: Index(9) };
        let body = Body::Snapshot { last, part: 0, parts: 2, bytes: vec![0; bytes].into(), round: 0 };
        let mut node = small_node();
        let Identity { own, cluster, initial, .. } = node.identity();
        let envelope = Envelope { cluster: *cluster, from: initial[1].wal, to: own.wal };
        node.receive(Time::ZERO, IDS[1], Message { envelope, term: Term(1), body }, &mut Outbox::new());
        node.last_ignored().is_none()
    });
}

#[test]
fn a_snapshot_may_have_any_number_of_chunks() {
    let mut lab = cluster(&IDS[..1], |config| config.snapshot_parts_max = 1);
    let compacted = compact(&mut lab, IDS[0], 1_000);
    assert!(matches!(compacted, Some(Event::Compacted { .. })), "{compacted:?}");
}

#[test]
fn a_proposal_that_never_fits_is_too_large() {
    let mut lab = cluster(&IDS[..1], |config| config.log_bytes_max = 1_000);
    let refused = propose(&mut lab, 1_001);
    let refusal = Refusal::TooLarge { bytes: 1_043, max: 1_000 };
    assert!(
        matches!(refused, Some(Event::Rejected { error: Rejected { reason: of, .. }, .. }) if of == refusal),
        "{refused:?}"
    );
    assert!(!lab.node(IDS[0]).expect("it runs").needs_snapshot());
}

/// Clones of one buffer, whose total size does not fit into a `usize` of 32 bits.
fn four_gibibytes() -> Vec<Bytes> {
    vec![Bytes::from(vec![7; 256 << 10]); 16_384]
}

#[test]
fn a_list_of_four_gibibytes_is_too_large() {
    let mut lab = cluster(&IDS[..1], |_| {});
    let tag = lab.submit(IDS[0], Command::ProposeAll(four_gibibytes()));
    let refused = outcome(&mut lab, tag);
    let is_too_large = matches!(
        refused,
        Some(Event::Rejected { error: Rejected { reason: Refusal::TooLarge { .. }, .. }, .. })
    );
    assert!(is_too_large, "the list was not rejected for its size");
}

#[test]
fn the_size_of_a_snapshot_does_not_wrap_around() {
    let snapshot = Snapshot::new(LogId::ZERO, four_gibibytes().into_iter().map(Chunk::from_stored).collect());
    assert!(snapshot.bytes() >= u32::MAX as usize, "{snapshot:?}");
}

#[test]
fn the_error_for_a_zero_heartbeat_names_its_cause() {
    let error = Config { heartbeat: Duration::ZERO, ..config(&IDS, IDS[0]) }.validate();
    assert!(error.is_err_and(|error| error.to_string().contains("must be above zero")));
}

#[test]
fn the_log_limit_has_a_minimum() {
    let with = |log_bytes_max| Config { log_bytes_max, ..config(&IDS, IDS[0]) }.validate();
    assert_eq!(with(41), Err(ConfigError::LogTooSmall { log_bytes_max: 41, needed: 42 }));
    assert_eq!(with(42), Ok(()));
}

/// The application compacts its log only on request: the log never gets full, and about as
/// much is written for snapshots as for the log.
#[test]
fn a_log_that_is_compacted_on_request_rejects_no_proposal() {
    let mut lab = cluster(&IDS, |config| config.log_bytes_max = 20_000);
    let mut snapshots = 0;
    for _ in 0..1_000 {
        let tag = lab.submit(IDS[0], Command::Propose(vec![0; 100].into()));
        lab.run(Duration::from_millis(100));
        let events = lab.take_events();
        assert!(
            events.iter().any(|(_, event)| matches!(event, Event::Proposed { tag: of, .. } if *of == tag))
        );

        for (id, event) in events {
            if let Event::SnapshotNeeded { upto } = event {
                lab.submit(id, Command::Compact { upto, state: vec![0; 4_000].into() });
                snapshots += 1;
            }
        }
    }
    // The log has 132 kB, and a snapshot 4 kB. So each node writes it when there are 6 to 10 kB of log.
    assert!((3 * 13..3 * 23).contains(&snapshots), "{snapshots} snapshots");
}

/// The entries that are retained for followers would leave no capacity for the rejected proposal.
#[test]
pub(crate) fn a_full_log_has_capacity_after_its_snapshot() {
    let mut lab = cluster(&IDS[..1], |config| config.log_bytes_max = 1_000);
    assert!(matches!(propose(&mut lab, 300), Some(Event::Proposed { .. })));
    assert!(matches!(
        propose(&mut lab, 800),
        Some(Event::Rejected { error: Rejected { reason: Refusal::Busy, .. }, .. })
    ));
    assert!(lab.node(IDS[0]).is_some_and(RaftNode::needs_snapshot));

    compact(&mut lab, IDS[0], 1);
    assert!(matches!(propose(&mut lab, 1), Some(Event::Proposed { .. })));
    assert!(matches!(propose(&mut lab, 800), Some(Event::Proposed { .. })));
}

#[test]
pub(crate) fn a_short_log_takes_long_appends() {
    let mut lab = cluster(&IDS, |_| {});
    let leads = |id: &NodeId| lab.node(*id).is_some_and(|node| node.role() == Role::Leader);
    let short = if leads(&IDS[2]) { IDS[1] } else { IDS[2] };
    lab.crash(short);
    lab.start(short, Config { log_bytes_max: 1_000, ..config(&IDS, short) }.into())
        .expect("a valid configuration");
    let proposed = propose(&mut lab, 5_000);
    assert!(matches!(proposed, Some(Event::Proposed { .. })));
    assert_eq!(delivered(&lab, short), delivered(&lab, IDS[0]));
}

/// The third node returns when the others have compacted their logs into a snapshot of a hundred chunks.
fn late_node(snapshot_part_bytes_max: usize, snapshot_parts_max: u32) -> RaftNode {
    let mut lab = started_lab(0, &IDS, |id| Config { log_keep_entries: 0, ..config(&IDS, id) }.into());
    lab.crash(IDS[2]);
    lab.run(Duration::from_secs(2));
    for id in [IDS[0], IDS[1]] {
        compact(&mut lab, id, 100);
    }

    let config = Config { snapshot_part_bytes_max, snapshot_parts_max, ..config(&IDS, IDS[2]) };
    lab.start(IDS[2], config.into()).expect("a valid configuration");
    lab.run(Duration::from_secs(2));
    lab.node(IDS[2]).expect("it runs").clone()
}

#[test]
pub(crate) fn a_large_snapshot_is_rejected() {
    let node = late_node(10, 50);
    assert_eq!(node.status().delivered, Index::ZERO);
    assert!(node.refuses_snapshot().is_some());
}

/// Its own chunks would be shorter, or longer and fewer.
#[test]
pub(crate) fn chunks_may_have_another_length() {
    for node in [late_node(1, 65_536), late_node(10_000, 1)] {
        assert!(node.status().delivered > Index::ZERO);
        assert_eq!(node.refuses_snapshot(), None);
    }
}

fn with_log_limit(id: NodeId, log_bytes_max: usize) -> Builder {
    Config { log_bytes_max, batch_entries_max: 4, ..config(&IDS, id) }.into()
}

/// A leader commits `committed_kb`, and appends another 100 kB without a quorum. Then one follower restarts
/// with a limit of 10 kB. Returns the cluster and that follower.
fn follower_behind_a_long_tail(committed_kb: usize) -> (Lab<RaftNode>, NodeId) {
    let mut lab = cluster(&IDS, |config| config.batch_entries_max = 4);
    let leader = lab.node(IDS[0]).and_then(RaftNode::leader).expect("a leader");
    for _ in 0..committed_kb {
        lab.submit(leader, Command::Propose(vec![7; 1_000].into()));
    }
    lab.run(Duration::from_millis(500));

    let followers: Vec<_> = IDS.into_iter().filter(|id| *id != leader).collect();
    for id in &followers {
        lab.crash(*id);
    }
    for _ in 0..100 {
        lab.submit(leader, Command::Propose(vec![7; 1_000].into()));
    }
    lab.run(Duration::from_secs(2));

    lab.start(followers[0], with_log_limit(followers[0], 10_000)).expect("a valid configuration");
    lab.run(Duration::from_secs(3));
    (lab, followers[0])
}

#[test]
pub(crate) fn a_new_leader_commits_a_tail_that_exceeds_its_followers_limit() {
    let (lab, follower) = follower_behind_a_long_tail(0);
    assert!(delivered(&lab, follower) > Index(100), "only {} is delivered", delivered(&lab, follower));
}

#[test]
fn a_follower_compacts_its_committed_entries_before_it_accepts_a_long_tail() {
    let (mut lab, follower) = follower_behind_a_long_tail(10);
    assert!(delivered(&lab, follower) < Index(20), "{} is delivered", delivered(&lab, follower));
    assert!(snapshot_requests(&mut lab).contains(&follower));

    compact(&mut lab, follower, 1);
    lab.run(Duration::from_secs(3));
    assert!(delivered(&lab, follower) > Index(110), "only {} is delivered", delivered(&lab, follower));
}

/// A compaction frees these, so the follower can wait for that.
#[test]
pub(crate) fn committed_entries_of_an_earlier_term_do_not_exceed_a_followers_limit() {
    let mut lab = cluster(&IDS, |config| config.batch_entries_max = 4);
    let leader = lab.node(IDS[0]).and_then(RaftNode::leader).expect("a leader");
    let short = if leader == IDS[0] { IDS[1] } else { IDS[0] };
    lab.crash(short);
    for _ in 0..100 {
        lab.submit(leader, Command::Propose(vec![7; 1_000].into()));
    }
    lab.run(Duration::from_secs(1));

    lab.crash(leader);
    lab.start(leader, with_log_limit(leader, 1_000_000)).expect("a valid configuration");
    lab.run(Duration::from_secs(3));

    lab.start(short, with_log_limit(short, 10_000)).expect("a valid configuration");
    lab.run(Duration::from_secs(3));
    let follower = lab.node(short).expect("it runs");
    assert!((10..25).contains(&follower.entries().count()), "{:?}", follower.status());
    assert!(snapshot_requests(&mut lab).contains(&short));
}

/// The leader can commit what the follower has, so the follower can wait for that.
#[test]
pub(crate) fn uncommitted_entries_of_the_current_term_do_not_exceed_a_followers_limit() {
    let mut lab = cluster(&IDS, |config| config.batch_entries_max = 4);
    let leader = lab.node(IDS[0]).and_then(RaftNode::leader).expect("a leader");
    let short = if leader == IDS[0] { IDS[1] } else { IDS[0] };
    lab.crash(short);
    lab.start(short, with_log_limit(short, 10_000)).expect("a valid configuration");
    lab.run(Duration::from_millis(200));
    compact(&mut lab, short, 1);

    lab.lose(move |_, to, _| to == leader);
    for _ in 0..100 {
        lab.submit(leader, Command::Propose(vec![7; 1_000].into()));
    }
    lab.run(Duration::from_millis(100));
    let entries = lab.node(short).expect("it runs").entries().count();
    assert!((10..25).contains(&entries), "{entries} entries");
}

fn with_a_small_log(id: NodeId) -> Builder {
    Config { log_bytes_max: 2 << 20, ..config(&IDS, id) }.into()
}

/// A cluster whose leader has just got a burst that exceeds the log of its first follower. Returns it with the followers.
fn burst_beyond_a_followers_log() -> (Lab<RaftNode>, Vec<NodeId>) {
    let mut lab = cluster(&IDS, |_| {});
    let leader = lab.node(IDS[0]).and_then(RaftNode::leader).expect("an elected leader");
    let followers: Vec<NodeId> = IDS.into_iter().filter(|id| *id != leader).collect();
    lab.start(followers[0], with_a_small_log(followers[0])).expect("a valid disk");
    lab.run(Duration::from_secs(1));

    for _ in 0..60 {
        lab.submit(leader, Command::Propose(vec![0; 100_000].into()));
    }
    (lab, followers)
}

#[test]
pub(crate) fn a_full_follower_commits_only_the_entries_that_it_has() {
    let (mut lab, followers) = burst_beyond_a_followers_log();
    lab.run(Duration::from_secs(2));
    assert_eq!(delivered(&lab, followers[1]), Index(62));

    let status = lab.node(followers[0]).expect("it runs").status();
    assert!(status.last.index < Index(62), "its log is not full");
    assert_eq!(status.committed, status.last.index);
}

/// The records of the follower's entries do not show their commit, and the leader's heartbeats lie beyond its log. The third
/// node is down, so the leader needs this follower.
#[test]
pub(crate) fn a_follower_that_restarts_with_a_full_log_catches_up() {
    let (mut lab, followers) = burst_beyond_a_followers_log();
    let small = followers[0];
    lab.crash(followers[1]);

    // The follower crashes while it takes its first snapshot.
    let mut has_restarted = false;
    for _ in 0..1_000 {
        lab.run(Duration::from_millis(10));
        if !lab.node(small).expect("it runs").needs_snapshot() {
            continue;
        }

        if has_restarted {
            lab.submit(
                small,
                Command::CompactChunks { upto: delivered(&lab, small), chunks: vec!["state".into()] },
            );
        } else {
            has_restarted = true;
            lab.start(small, with_a_small_log(small)).expect("a valid disk");
        }
    }

    assert!(has_restarted);
    assert_eq!(delivered(&lab, small), Index(62));
}
