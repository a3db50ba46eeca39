//! Runs the examples in processes that are killed: no money is lost or locked between two PostgreSQL
//! databases, and every trip ends booked or compensated. `QUORATE_KILLS` is the number of kills.
//!
//! The processes run this same program, so it has its own `main`.
#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

mod database;
mod key_values;
#[path = "../../postgres.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod postgres;
mod process;
#[path = "../../redb_kv/main.rs"]
#[allow(dead_code, reason = "its main has the default settings")]
mod redb_kv;
#[path = "../../sqlite/main.rs"]
#[allow(dead_code, reason = "its main keeps a long log")]
mod sqlite;
mod transfers;
#[path = "../../trip.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod trip;
mod trips;
mod warehouse;

use std::{
    env,
    panic::resume_unwind,
    process::ExitCode,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::Duration,
};

use libtest_mimic::{Arguments, Trial};
use quorate_sim::depth::is_full;

fn main() -> ExitCode {
    if process::run_if_asked() {
        return ExitCode::SUCCESS;
    }
    let mut tests = vec![
        test("key_values::every_write_is_applied_once", key_values::every_write_is_applied_once),
        // Needs PostgreSQL.
        test("transfers::no_money_is_lost_in_postgresql", transfers::no_money_is_lost)
            .with_ignored_flag(true),
        test("trips::every_trip_is_booked_or_undone", trips::every_trip_is_booked_or_undone),
        test(
            "warehouse::survives_kills_and_rejects_bad_requests",
            warehouse::survives_kills_and_rejects_bad_requests,
        ),
    ];
    let arguments = Arguments::from_iter(quorate_sim::filters::apply(&mut tests, Trial::name));
    libtest_mimic::run(&arguments, tests).exit_code()
}

/// Runs a scenario with the number of kills. It fails if the scenario hangs.
fn test(name: &str, scenario: fn(u32)) -> Trial {
    Trial::test(name, move || {
        let default = if is_full() { 5 } else { 2 };
        let kills =
            env::var("QUORATE_KILLS").map_or(default, |kills| kills.parse().expect("a number of kills"));
        let limit = Duration::from_secs(300 + 20 * u64::from(kills));
        let (running, ended) = mpsc::channel::<()>();
        let thread = thread::spawn(move || {
            let _running = running; // dropped at the end, also after a panic
            scenario(kills);
        });
        if ended.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
            return Err(format!(
                "after {limit:?} the processes still wait, for example for an account that stays locked"
            )
            .into());
        }
        thread.join().map_err(|panic| resume_unwind(panic))
    })
}
