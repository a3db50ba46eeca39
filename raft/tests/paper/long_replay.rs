//! A node compacts a long log before it starts. These tests also run with mutants.

use core::convert::Infallible;

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_raft::{Body, Event, Index};

use crate::lab::{Lab, add_learner, id, remove};

const OLD_STATE: [&str; 60] = ["a chunk of the old state"; 60];
const COMMANDS: [&str; 40] = ["committed"; 40];

/// n1 leads n2 and n3, and n4 is no member. The voters have a snapshot and a long log.
fn with_long_logs() -> Lab {
    let mut lab = Lab::changing_with(4, 3, |config| config.log_keep_entries = 0);
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    for node in [id(1), id(2), id(3)] {
        lab.compact(node, &OLD_STATE);
    }

    for command in COMMANDS {
        lab.propose_and_run(id(1), command);
    }
    lab
}

/// Returns the new state, which has one more chunk for each command.
fn restart_and_replay(lab: &mut Lab, node: NodeId) -> Vec<Bytes> {
    lab.restart_with(node, |config| config.log_bytes_max = 1_000);
    lab.expect_checkpoints(node);

    let mut state = Vec::new();
    let Ok(()) = lab.raft_mut(node).compact_before_start::<Infallible>(|snapshot, batches| {
        state.extend_from_slice(snapshot.parts());
        for entries in batches {
            state.extend(entries.iter().filter_map(|entry| entry.payload.data().cloned()));
        }
        Ok(state.clone())
    });
    assert!(!state.is_empty(), "the log is too short");
    state
}

#[test]
pub(crate) fn only_committed_entries_are_replayed_and_none_is_delivered_again() {
    let mut lab = with_long_logs();
    lab.isolate(id(1));
    lab.propose_and_run(id(1), "uncommitted");

    let state = restart_and_replay(&mut lab, id(1));
    assert_eq!(state, [&OLD_STATE[..], &COMMANDS].concat());
    assert_eq!(lab.status(id(1)).snapshot.index, lab.status(id(1)).committed);

    lab.elect(id(2));
    lab.heal();
    lab.propose(id(2), "later");
    lab.run_heartbeats(id(2), 4);
    assert_eq!(lab.applied(id(1)), ["later"]);
    assert!(!lab.events(id(1)).iter().any(|event| matches!(event, Event::Restore { .. })));
}

#[test]
pub(crate) fn the_new_snapshot_has_the_committed_membership() {
    let mut lab = with_long_logs();
    lab.change(id(1), [add_learner(4, "n4")]);
    lab.run_heartbeats(id(1), 8);
    let committed = lab.raft(id(1)).members().clone();
    assert!(committed.learners().contains(&id(4)));

    lab.isolate(id(1));
    lab.change(id(1), [remove(4)]);
    lab.run();
    restart_and_replay(&mut lab, id(1));
    lab.restart_from_checkpoint(id(1));
    assert!(lab.raft(id(1)).members().at() > committed.at());

    lab.elect(id(2));
    lab.heal();
    lab.run_heartbeats(id(2), 4);
    assert_eq!(lab.raft(id(1)).members(), &committed);
}

#[test]
fn the_new_snapshot_reaches_a_follower_that_replays_in_mid_transfer() {
    let mut lab = with_long_logs();
    lab.isolate(id(3));
    lab.propose_singly(id(1), "missed", 3);
    let state = restart_and_replay(&mut lab, id(1));

    lab.lose(|packet| matches!(packet.message.body, Body::Snapshot { part: 10.., .. }));
    lab.elect(id(1));
    lab.run_heartbeats(id(1), 2);
    assert!(lab.disk(id(3)).partial.is_some());

    restart_and_replay(&mut lab, id(3));
    lab.heal();
    lab.run_heartbeats(id(1), 20);
    assert_eq!(lab.disk(id(3)).snapshot.as_ref().expect("a snapshot").parts(), state);
    assert_eq!(lab.applied(id(3)), ["missed"]);
}

#[test]
fn only_a_long_log_is_replayed_and_only_by_a_node_with_checkpoints_that_has_applied_nothing() {
    let restarted = |log_bytes_max, applied| {
        let mut lab = with_long_logs();
        lab.restart_with(id(1), |config| {
            config.log_bytes_max = log_bytes_max;
            config.applied = applied;
        });
        lab
    };
    let replays = |mut lab: Lab| {
        lab.expect_checkpoints(id(1));
        lab.raft_mut(id(1)).compact_before_start(|_, _| Err("replayed")).is_err()
    };

    let snapshot_bytes = OLD_STATE.concat().len();
    let low_limit = snapshot_bytes - 1;
    assert!(replays(restarted(low_limit, Index::ZERO)), "a long log");
    assert!(!replays(restarted(snapshot_bytes, Index::ZERO)), "a limit as large as the snapshot");
    assert!(!replays(restarted(low_limit, Index(2))), "an application that has applied entries");

    let mut without_checkpoints = restarted(low_limit, Index::ZERO);
    assert_eq!(without_checkpoints.raft_mut(id(1)).compact_before_start(|_, _| Err("replayed")), Ok(()));
}

#[test]
fn uncommitted_entries_do_not_make_a_replay_long() {
    let mut lab = with_long_logs();
    lab.compact(id(1), &OLD_STATE);
    lab.isolate(id(1));
    lab.propose_singly(id(1), "uncommitted", 40);

    lab.restart_with(id(1), |config| config.log_bytes_max = 1_000);
    lab.expect_checkpoints(id(1));
    assert_eq!(lab.raft_mut(id(1)).compact_before_start(|_, _| Err("replayed")), Ok(()));
}
