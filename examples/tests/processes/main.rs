//! Runs the examples in processes that are killed with SIGKILL: no money is lost or locked between two PostgreSQL databases, and every trip
//! ends booked or undone. `QUORATE_KILLS` is the number of kills.
//!
//! The processes run this same program, so it has its own `main` instead of the test harness.
#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

// They use Unix signals and users.
#[cfg(unix)]
mod database;
#[cfg(unix)]
mod key_values;
#[cfg(unix)]
#[path = "../../postgres.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod postgres;
#[cfg(unix)]
mod process;
#[cfg(unix)]
#[path = "../../redb_kv/main.rs"]
#[allow(dead_code, reason = "its main has the default settings")]
mod redb_kv;
#[cfg(unix)]
#[path = "../../sqlite/main.rs"]
#[allow(dead_code, reason = "its main keeps a long log")]
mod sqlite;
#[cfg(unix)]
mod transfers;
#[cfg(unix)]
#[path = "../../trip.rs"]
#[allow(dead_code, reason = "its main has fixed addresses")]
mod trip;
#[cfg(unix)]
mod trips;
#[cfg(unix)]
mod warehouse;

#[cfg(unix)]
fn main() {
    use std::{
        env,
        sync::mpsc::{self, RecvTimeoutError},
        thread,
        time::Duration,
    };

    if process::run_if_asked() {
        return;
    }
    let kills = env::var("QUORATE_KILLS").map_or(5, |kills| kills.parse().expect("a number of kills"));
    let limit = Duration::from_secs(300 + 20 * u64::from(kills));
    let scenarios = [
        key_values::every_write_is_applied_once,
        transfers::no_money_is_lost,
        trips::every_trip_is_booked_or_undone,
        warehouse::survives_kills_and_rejects_bad_requests,
    ]
    .map(|scenario| {
        let (running, ended) = mpsc::channel::<()>();
        let thread = thread::spawn(move || {
            let _running = running; // dropped at the end, also after a panic
            scenario(kills);
        });
        (thread, ended)
    });
    let ends = scenarios.map(|(thread, ended)| {
        let is_over = ended.recv_timeout(limit) == Err(RecvTimeoutError::Disconnected);
        assert!(
            is_over,
            "after {limit:?} the processes still wait, for example for an account that stays locked"
        );
        thread.join()
    });
    ends.into_iter().for_each(Result::unwrap);
}

#[cfg(not(unix))]
fn main() {}
