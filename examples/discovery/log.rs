//! A log for conditions that last, or that other hosts can cause.

use std::{io, io::Write as _, sync::Mutex, time::Duration, time::Instant};

const REPEAT_INTERVAL: Duration = Duration::from_secs(30);
const RECENT_MAX: usize = 100;
static RECENT: Mutex<Vec<(String, Instant)>> = Mutex::new(Vec::new());

/// Prints the message, unless it has been printed recently, or too many others have.
pub(super) fn warn(message: &str) {
    let mut recent = RECENT.lock().expect("no panic");
    recent.retain(|(_, printed_at)| printed_at.elapsed() < REPEAT_INTERVAL);
    if recent.len() < RECENT_MAX && recent.iter().all(|(printed, _)| printed != message) {
        let _ = writeln!(io::stderr(), "{message}"); // `eprintln!` would panic on a full disk
        recent.push((message.to_owned(), Instant::now()));
    }
}
