//! Eight processes, some of which are killed or stopped by signals.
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

fn main() -> ExitCode {
    run_if_child("member", member::run);
    run_tests!([
        test("a_killed_member_is_reported_by_all_others", a_killed_member_is_reported_by_all_others),
        // Only Unix has signals that suspend a process.
        #[cfg(unix)]
        test("members_that_were_forgotten_return", members_that_were_forgotten_return),
    ])
}

fn a_killed_member_is_reported_by_all_others() {
    let mut group = group::Group::start();
    group.kill(5);
    group.wait_for("everybody misses the killed member", |id, seen| id == 5 || !seen.gone.is_empty());
    for (id, seen) in group.seen() {
        let expected: &[u64] = if *id == 5 { &[] } else { &[5] };
        assert_eq!(seen.gone, expected, "what member {id} has reported as gone");
    }
}

/// Half of the group is stopped until the others have forgotten it.
#[cfg(unix)]
fn members_that_were_forgotten_return() {
    let mut group = group::Group::start();
    let is_stopped = |id: u64| id % 2 == 0;
    group.signal(is_stopped, "STOP");
    group.wait_for("half of the group is forgotten", |id, seen| {
        is_stopped(id) || (seen.live, seen.remembered) == (3, 0)
    });
    group.signal(is_stopped, "CONT");
    group.wait_for_agreement();
}
