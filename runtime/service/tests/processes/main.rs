//! Nodes in processes that are killed.
//!
//! The nodes run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

mod counter;
mod killed_restores;
#[allow(dead_code, reason = "the tests of one process use the rest")]
#[path = "../kinds.rs"]
mod kinds;
mod restore;
mod seats;
#[allow(dead_code, clippy::pedantic, reason = "an example, whose `main` is not used")]
#[path = "../../examples/seats/main.rs"]
mod seats_example;
#[allow(dead_code, reason = "the tests of one process use the rest")]
#[path = "../tally.rs"]
mod tally;

use std::{
    io::{self, Read as _},
    process::{self, ExitCode},
    thread,
};

use libtest_mimic::{Arguments, Trial};
use quorate_service::{Persistent, Sessions};

use crate::{
    counter::Kind,
    killed_restores::{a_restore_can_be_retried_after_each_step, restore_if_asked},
};

type InMemory = Sessions<kinds::InMemory>;
type InDatabase = Persistent<tally::Tally>;

fn main() -> ExitCode {
    restore::crash_if_asked();
    if counter::run_if_asked() || seats::run_if_asked() {
        return ExitCode::SUCCESS;
    }
    if restore_if_asked::<InMemory>() || restore_if_asked::<InDatabase>() {
        return ExitCode::SUCCESS;
    }
    let mut tests = vec![
        // These two need strace.
        test("killed_restores::in_memory", a_restore_can_be_retried_after_each_step::<InMemory>)
            .with_ignored_flag(true),
        test("killed_restores::in_a_database", a_restore_can_be_retried_after_each_step::<InDatabase>)
            .with_ignored_flag(true),
        test("counter::additions_survive_killed_leaders", || {
            counter::additions_survive_killed_leaders(Kind::Plain);
        }),
        test("counter::additions_in_sessions_survive_killed_leaders", || {
            counter::additions_survive_killed_leaders(Kind::InSession);
        }),
        test(
            "restore::a_restore_can_be_retried_after_a_crash",
            restore::a_restore_can_be_retried_after_a_crash,
        ),
        test("seats::bookings_survive_killed_nodes", seats::bookings_survive_killed_nodes),
        test("seats::bookings_survive_a_rolling_restart", seats::bookings_survive_a_rolling_restart),
    ];
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut tests, Trial::name));
    libtest_mimic::run(&arguments, tests).exit_code()
}

fn test(name: &str, scenario: fn()) -> Trial {
    Trial::test(name, move || {
        scenario();
        Ok(())
    })
}

/// Makes this process exit when its standard input closes. The test holds the other end, so no node outlives
/// it.
fn exit_with_the_test() {
    thread::spawn(|| {
        let _ = io::stdin().read_to_end(&mut Vec::new());
        process::exit(0);
    });
}
