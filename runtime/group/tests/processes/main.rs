//! Groups of processes, some of which are killed, restarted, or stopped by signals.
//!
//! The members run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_types,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes, which fails by panicking"
)]

mod group;
mod member;

use std::process::ExitCode;

use quorate_sim::harness::{run_if_child, run_tests, test};

use crate::group::Group;

// Multipliers of the suspicion timeout.
const SHORT_SUSPICION: u32 = 4;
/// It outlasts a restart on a busy host. Rejected datagrams show a mismatch of keys long before it expires.
const LONG_SUSPICION: u32 = 50;

fn main() -> ExitCode {
    run_if_child("member", member::run);
    run_tests!([
        test("a_killed_member_is_reported_by_all_others", a_killed_member_is_reported_by_all_others),
        test("rolling_restarts_encrypt_and_rotate_the_key", rolling_restarts_encrypt_and_rotate_the_key),
        // Only Unix has signals that suspend a process.
        #[cfg(unix)]
        test("members_that_were_forgotten_return", members_that_were_forgotten_return),
    ])
}

fn a_killed_member_is_reported_by_all_others() {
    let mut group = Group::start(8, SHORT_SUSPICION);
    group.kill(5);
    group.wait_for("all others report a dead member", |id, report| id == 5 || !report.dead.is_empty());
    for (id, report) in group.reports() {
        let expected: &[u64] = if *id == 5 { &[] } else { &[5] };
        assert_eq!(report.dead, expected, "what member {id} has reported as dead");
    }
}

fn rolling_restarts_encrypt_and_rotate_the_key() {
    let mut group = Group::start(3, LONG_SUSPICION);
    for round in 1..member::ROUNDS.len() {
        for id in 1..=3 {
            group.kill(id);
            group.start_member(id, round);
            group.wait_for_agreement();
            for report in group.reports().values() {
                assert!(report.dead.is_empty(), "round {round}, member {id}: {report:?}");
                assert_eq!(report.rejected, 0, "round {round}, member {id}: {report:?}");
            }
        }
    }

    // Processes that send plaintext, or use the old key, can no longer join.
    for (seed, round) in [(1, 0), (2, 4)] {
        group.start_member(4, round);
        group.wait_for("the join is rejected", |id, report| id != seed || report.rejected > 0);
        assert!(group.reports()[&seed].live <= 2);
        assert_eq!(group.reports()[&4].live, 0);
        group.kill(4);
        group.kill(seed); // the next process joins a member that has rejected nothing yet
    }
}

/// Half of the group is stopped until the others have forgotten it.
#[cfg(unix)]
fn members_that_were_forgotten_return() {
    let mut group = Group::start(8, SHORT_SUSPICION);
    let is_stopped = |id: u64| id.is_multiple_of(2);
    group.signal(is_stopped, "STOP");
    group.wait_for("half of the group is forgotten", |id, report| {
        let has_forgotten = report.live == 3 && report.remembered == 0;
        is_stopped(id) || has_forgotten
    });
    group.signal(is_stopped, "CONT");
    group.wait_for_agreement();
}
