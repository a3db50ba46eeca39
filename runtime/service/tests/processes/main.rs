//! Three processes, clients that add numbers on all of them, and leaders that are killed with SIGKILL: no acknowledged addition is
//! lost, and none is applied twice.
//!
//! The nodes run this same program, so it has its own `main` instead of the test harness.
#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::print_stdout,
    clippy::unwrap_used,
    reason = "a test with processes and threads, which fails by panicking"
)]

// The clients connect over Unix sockets.
#[cfg(unix)]
mod client;
#[cfg(unix)]
mod cluster;
#[cfg(unix)]
mod node;
#[cfg(unix)]
mod restore;
#[cfg(unix)]
mod scenario;

fn main() {
    #[cfg(unix)]
    if !node::run_if_asked() {
        restore::crash_if_asked();
        restore::a_restore_can_be_retried_after_a_crash();
        std::thread::scope(|scope| {
            for kind in [client::Kind::Plain, client::Kind::InSession] {
                scope.spawn(move || scenario::additions_survive_killed_leaders(kind));
            }
        });
    }
}
