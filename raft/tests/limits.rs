//! Small limits, and nodes with other limits than their leader.

use core::time::Duration;

use quorate_machine::{Lab, NodeId, Tag};
use quorate_quorum::Voters;
use quorate_raft::{Command, Config, ConfigError, Event, Index, Raft, Refusal, Role};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(ids: &[NodeId], id: NodeId) -> Config {
    let voters = Voters::majority(ids.iter().copied()).expect("distinct ids");
    Config::new(id, voters)
}

/// A cluster that has elected its leader.
fn cluster(ids: &[NodeId], adjust: impl Fn(&mut Config)) -> Lab<Raft> {
    let mut lab = Lab::new();
    for id in ids {
        let mut config = config(ids, *id);
        adjust(&mut config);
        lab.start(*id, config).expect("a valid configuration");
    }
    lab.run(Duration::from_secs(2));
    lab
}

fn delivered(lab: &Lab<Raft>, id: NodeId) -> Index {
    lab.node(id).map_or(Index::ZERO, |node| node.status().delivered)
}

/// Runs until this command has its outcome, and the node has handled it.
fn outcome(lab: &mut Lab<Raft>, tag: Tag) -> Option<Event> {
    let is_it = |event: &Event| matches!(event, Event::Proposed { tag: of, .. } | Event::Compacted { tag: of, .. } | Event::Refused { tag: of, .. } if *of == tag);
    let mut events = core::iter::from_fn(|| lab.next_event(Duration::from_secs(5))).map(|(_, event)| event);
    let outcome = events.find(is_it);
    lab.run(Duration::from_millis(100));
    outcome
}

fn propose(lab: &mut Lab<Raft>, bytes: usize) -> Option<Event> {
    let tag = lab.submit(IDS[0], Command::Propose(vec![0; bytes].into()));
    outcome(lab, tag)
}

/// Submits a snapshot with this many chunks of ten bytes.
fn compact(lab: &mut Lab<Raft>, id: NodeId, parts: usize) -> Option<Event> {
    let command = Command::Compact { upto: delivered(lab, id), parts: vec!["ten bytes.".into(); parts] };
    let tag = lab.submit(id, command);
    outcome(lab, tag)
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
    assert!(matches!(refused, Some(Event::Refused { refusal: of, .. }) if of == refusal), "{refused:?}");
    assert!(!lab.node(IDS[0]).expect("it runs").needs_snapshot());
}

#[test]
fn the_error_for_a_zero_heartbeat_names_its_cause() {
    let error = Config { heartbeat: Duration::ZERO, ..config(&IDS, IDS[0]) }.validate();
    assert!(error.is_err_and(|error| error.to_string().contains("must be above zero")));
}

#[test]
fn a_log_has_a_least_size() {
    let with = |log_bytes_max| Config { log_bytes_max, ..config(&IDS, IDS[0]) }.validate();
    assert_eq!(with(41), Err(ConfigError::LogTooSmall { log_bytes_max: 41, needed: 42 }));
    assert_eq!(with(42), Ok(()));
}

/// The application compacts its log only when `should_compact` says so: the log never gets full, and about as
/// much is written for snapshots as for the log.
#[test]
fn a_log_that_is_compacted_when_the_node_says_so_never_rejects() {
    let mut lab = cluster(&IDS, |config| config.log_bytes_max = 20_000);
    let mut snapshots = 0;
    for _ in 0..1_000 {
        let outcome = propose(&mut lab, 100);
        assert!(matches!(outcome, Some(Event::Proposed { .. })), "{outcome:?}");
        for id in IDS {
            if lab.node(id).is_some_and(Raft::should_compact) {
                assert!(matches!(compact(&mut lab, id, 400), Some(Event::Compacted { .. })));
                snapshots += 1;
            }
        }
    }
    // The log has 132 kB, and a snapshot 4 kB. So each node writes it when there are 6 to 10 kB of log.
    assert!((3 * 13..3 * 23).contains(&snapshots), "{snapshots} snapshots");
}

#[test]
fn what_a_snapshot_includes_frees_capacity_if_there_is_none() {
    assert!(a_full_log_has_capacity_after_its_snapshot());
}

/// The entries that are retained for followers would leave no capacity for the rejected proposal.
pub(crate) fn a_full_log_has_capacity_after_its_snapshot() -> bool {
    let mut lab = cluster(&IDS[..1], |config| config.log_bytes_max = 1_000);
    let first = propose(&mut lab, 300);
    let refused = propose(&mut lab, 800);
    let needs_snapshot = lab.node(IDS[0]).is_some_and(Raft::needs_snapshot);
    compact(&mut lab, IDS[0], 1);
    let between = propose(&mut lab, 1);
    let again = propose(&mut lab, 800);
    let is_proposed = |outcome| matches!(outcome, Some(Event::Proposed { .. }));
    let was_busy = matches!(refused, Some(Event::Refused { refusal: Refusal::Busy, .. }));
    was_busy && needs_snapshot && [first, between, again].into_iter().all(is_proposed)
}

#[test]
fn a_follower_with_a_smaller_log_keeps_up() {
    assert!(a_short_log_takes_long_appends());
}

pub(crate) fn a_short_log_takes_long_appends() -> bool {
    let mut lab = cluster(&IDS, |_| {});
    let leads = |id: &NodeId| lab.node(*id).is_some_and(|node| node.role() == Role::Leader);
    let short = if leads(&IDS[2]) { IDS[1] } else { IDS[2] };
    lab.crash(short);
    lab.start(short, Config { log_bytes_max: 1_000, ..config(&IDS, short) }).expect("a valid configuration");
    let proposed = propose(&mut lab, 5_000);
    matches!(proposed, Some(Event::Proposed { .. })) && delivered(&lab, short) == delivered(&lab, IDS[0])
}

/// The third node starts when the others have compacted their logs. Returns whether it gets the snapshot of a
/// hundred chunks, and whether it reports that its limits forbid it.
fn receive(adjust: impl Fn(&mut Config)) -> (bool, bool) {
    let mut lab = Lab::new();
    for id in [IDS[0], IDS[1]] {
        lab.start(id, Config { log_keep_entries: 0, ..config(&IDS, id) }).expect("a valid configuration");
    }
    lab.run(Duration::from_secs(2));
    for id in [IDS[0], IDS[1]] {
        compact(&mut lab, id, 100);
    }
    let mut config = config(&IDS, IDS[2]);
    adjust(&mut config);
    lab.start(IDS[2], config).expect("a valid configuration");
    lab.run(Duration::from_secs(2));
    let refuses = lab.node(IDS[2]).is_some_and(|node| node.refuses_snapshot().is_some());
    (delivered(&lab, IDS[2]) > Index::ZERO, refuses)
}

#[test]
fn a_follower_takes_what_fits_into_its_memory() {
    assert!(a_large_snapshot_is_rejected() && chunks_may_have_another_length());
}

pub(crate) fn a_large_snapshot_is_rejected() -> bool {
    receive(|config| (config.snapshot_part_bytes_max, config.snapshot_parts_max) = (10, 50)) == (false, true)
}

/// Its own chunks would be shorter, or longer and fewer.
pub(crate) fn chunks_may_have_another_length() -> bool {
    receive(|config| config.snapshot_part_bytes_max = 1) == (true, false)
        && receive(|config| (config.snapshot_part_bytes_max, config.snapshot_parts_max) = (10_000, 1))
            == (true, false)
}
