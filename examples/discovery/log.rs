//! A log for conditions that last, or that other hosts can cause.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const REPEAT_INTERVAL: Duration = Duration::from_secs(30);
const RECENT_MAX: usize = 100;

/// Prints the message, unless it has been printed recently, or too many others have.
pub(super) fn warn(message: impl Into<String>) {
    static RECENT: Mutex<Vec<(String, Instant)>> = Mutex::new(Vec::new());

    let message = message.into();
    let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|(_, printed_at)| printed_at.elapsed() < REPEAT_INTERVAL);
    if recent.len() < RECENT_MAX && recent.iter().all(|(printed, _)| *printed != message) {
        eprintln!("{message}");
        recent.push((message, Instant::now()));
    }
}
