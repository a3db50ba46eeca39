//! A log for conditions that last, or that other hosts can cause.

use std::{io, io::Write as _, sync::Mutex, time::Duration, time::Instant};

use quorate_raft::Waiting;

/// Raft's advice is to remove a node and add it again, but `remove` is permanent here.
pub(super) const REPLACE: &str = "`replace ID` on a member does both";
const ADDITION: &str =
    "The leader adds a new node by itself. If this lasts, check the voters, the seeds and the UDP port";
const BOOTSTRAP: &str = "To repeat a bootstrap that was interrupted, use an empty directory";
const RESCUE: &str = "This program cannot copy its data to a new cluster";

const REPEAT_INTERVAL: Duration = Duration::from_secs(30);
const RECENT_MAX: usize = 100;
static RECENT: Mutex<Vec<(String, Instant)>> = Mutex::new(Vec::new());

pub(super) fn print(message: &str) {
    let _ = writeln!(io::stderr(), "{message}"); // `eprintln!` would panic on a full disk
}

/// Prints the message, unless it has been printed recently, or too many others have.
pub(super) fn warn(message: &str) {
    let mut recent = RECENT.lock().expect("no panic");
    recent.retain(|(_, printed_at)| printed_at.elapsed() < REPEAT_INTERVAL);
    if recent.len() < RECENT_MAX && recent.iter().all(|(printed, _)| printed != message) {
        print(message);
        recent.push((message.to_owned(), Instant::now()));
    }
}

/// Raft's text, and what it means in this program.
pub(super) fn explain(waiting: Waiting) -> String {
    match waiting {
        Waiting::NewCluster => format!("{waiting}. {BOOTSTRAP}"),
        Waiting::Addition => format!("{waiting}. {ADDITION}"),
        Waiting::Replacement => format!("{waiting}. {REPLACE}"),
        Waiting::LostMajority => format!("{waiting}. {RESCUE}"),
        _ => waiting.to_string(),
    }
}
