//! Log compaction as an application drives it: with `Command::Compact` at each `Event::SnapshotNeeded`.
#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

use core::time::Duration;

use quorate_paxos::log::{Command, Config, Event, Index, Lab, Log, NodeId, Refusal, Voters};
use quorate_subjects::paxos::log::started_lab;

const SECOND: Duration = Duration::from_secs(1);
const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const NODE: NodeId = IDS[0];
const CHUNK_BYTES: usize = 4;
const LOG_BYTES: usize = 400_000;
/// Longer than a test takes between two looks at the events.
const REPEAT: Duration = Duration::from_secs(100);

fn config(id: NodeId) -> Config {
    let defaults = Config::new(id, Voters::majority(IDS).unwrap());
    Config { log_keep_entries: 0, snapshot_part_bytes_max: CHUNK_BYTES, ..defaults }
}

#[test]
fn a_state_of_any_size_reaches_a_restarted_node_and_a_late_one() {
    for length in [0, 1, CHUNK_BYTES, CHUNK_BYTES + 1, 10 * CHUNK_BYTES] {
        let state: Vec<u8> = (0..).take(length).collect();
        let mut lab = started_lab([NODE, IDS[1]].map(config));
        lab.submit(NODE, Command::ProposeAll(vec!["a".into(), "b".into()]));
        lab.run(2 * SECOND);

        lab.submit(NODE, Command::Compact { upto: Index(2), state: state.clone().into() });
        lab.run(SECOND);
        lab.crash(IDS[1]);

        for id in [NODE, IDS[2]] {
            lab.start(id, config(id)).unwrap();
            lab.run(3 * SECOND);

            let mut restored = Vec::new();
            for (node, event) in lab.take_events() {
                if let Event::Restore { snapshot } = event {
                    assert!(snapshot.parts().iter().all(|chunk| chunk.len() <= CHUNK_BYTES));
                    restored.push((node, snapshot.parts().concat()));
                }
            }
            assert_eq!(restored, [(id, state.clone())]);
        }
    }
}

fn alone_config() -> Config {
    let defaults = Config::new(NODE, Voters::majority([NODE]).unwrap());
    Config { log_bytes_max: LOG_BYTES, outcome_timeout: REPEAT, ..defaults }
}

/// A single node. A snapshot is due after 19 proposals of 10 kB.
fn alone() -> Lab<Log> {
    let mut lab = started_lab([alone_config()]);
    lab.run(SECOND);
    lab
}

fn propose(lab: &mut Lab<Log>, count: usize, bytes: usize) {
    for _ in 0..count {
        lab.submit(NODE, Command::Propose(vec![0; bytes].into()));
        lab.run(SECOND / 10);
    }
}

fn compact(lab: &mut Lab<Log>, upto: u64) {
    lab.submit(NODE, Command::Compact { upto: Index(upto), state: "state".into() });
    lab.run(SECOND);
}

/// Takes all events, and returns the index of each request among them.
fn requests(lab: &mut Lab<Log>) -> Vec<u64> {
    let mut requests = Vec::new();
    for (_, event) in lab.take_events() {
        if let Event::SnapshotNeeded { upto } = event {
            requests.push(upto.0);
        }
    }
    requests
}

#[test]
pub(crate) fn a_snapshot_is_requested_once_although_many_entries_follow() {
    let mut lab = alone();
    propose(&mut lab, 25, 10_000);
    assert_eq!(requests(&mut lab), [19]);

    compact(&mut lab, 19);
    assert!(requests(&mut lab).is_empty());

    propose(&mut lab, 25, 10_000);
    assert_eq!(requests(&mut lab), [38]);
}

#[test]
pub(crate) fn an_idle_node_repeats_an_ignored_request() {
    let mut lab = alone();
    propose(&mut lab, 25, 10_000);
    assert_eq!(requests(&mut lab), [19]);

    for _ in 0..2 {
        lab.run(REPEAT);
        assert_eq!(requests(&mut lab), [25]);
    }
}

/// An immediate request would keep a driver in its loop, if that answers each one with the same mistake.
#[test]
fn a_snapshot_with_a_wrong_index_is_rejected_and_requested_again_later() {
    let mut lab = alone();
    propose(&mut lab, 2, 10);
    compact(&mut lab, 2);
    propose(&mut lab, 20, 10_000);
    assert_eq!(requests(&mut lab), [21]);

    for upto in [0, 1, 2, 23, u64::MAX] {
        compact(&mut lab, upto);
        let events = lab.take_events();
        let is_rejected =
            matches!(events[..], [(_, Event::Refused { refusal: Refusal::OutOfRange { .. }, .. })]);
        assert!(is_rejected, "{upto}: {events:?}");
    }

    lab.run(REPEAT);
    assert_eq!(requests(&mut lab), [22]);
}

#[test]
pub(crate) fn a_late_snapshot_is_followed_by_a_request_for_the_rest() {
    let mut lab = alone();
    propose(&mut lab, 39, 10_000);
    assert_eq!(requests(&mut lab), [19]);

    compact(&mut lab, 19);
    assert_eq!(requests(&mut lab), [39]);
}

/// No delivery follows the rejection.
#[test]
pub(crate) fn a_short_log_is_compacted_for_a_proposal_that_does_not_fit() {
    let mut lab = alone();
    propose(&mut lab, 1, 120_000);
    assert!(requests(&mut lab).is_empty());

    propose(&mut lab, 1, 320_000);
    assert_eq!(requests(&mut lab), [1]);

    compact(&mut lab, 1);
    propose(&mut lab, 1, 320_000);
    assert_eq!(lab.node(NODE).unwrap().status().delivered, Index(2));
}

#[test]
fn a_stored_state_is_requested_without_a_delivery_since_the_start() {
    let mut lab = alone();
    propose(&mut lab, 25, 10_000);
    lab.take_events();

    lab.start(NODE, Config { applied: Index(25), ..alone_config() }).unwrap();
    lab.run(SECOND);
    assert_eq!(requests(&mut lab), [25]);
}
