//! Logs the replay that precedes a node's start. The state's thread may hang in it, so the thread that waits
//! in `Node::start` logs the progress.

use std::{
    sync::{
        Mutex, MutexGuard, PoisonError,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::Duration,
};

use quorate_raft::Index;

const LOG_EVERY: Duration = Duration::from_secs(2);
/// A replay that is at the same index in this many lines gets a warning.
const EQUAL_LINES_MAX: u32 = 3;

pub(crate) struct ReplayMonitor {
    node: u64,
    /// `None` unless a replay is running.
    position: Mutex<Option<Position>>,
}

#[derive(Clone, Copy)]
struct Position {
    applied: Index,
    last: Index,
    /// How many lines have shown it.
    lines: u32,
}

impl ReplayMonitor {
    pub(crate) const fn new(node: u64) -> Self {
        Self { node, position: Mutex::new(None) }
    }

    pub(crate) fn on_progress(&self, applied: Index, last: Index) {
        let mut position = self.lock();
        if position.is_none() {
            tracing::info!(node = self.node, last = last.0, "replaying the log before the node starts");
        }
        if position.is_none_or(|known| known.applied != applied) {
            *position = Some(Position { applied, last, lines: 0 });
        }
    }

    pub(crate) fn on_finished(&self) {
        if let Some(position) = self.lock().take() {
            tracing::info!(node = self.node, applied = position.applied.0, "replayed the log");
        }
    }

    /// Waits for the result of the recovery. Returns `None` if its thread ends without one.
    pub(crate) fn wait_for<T>(&self, recovered: &Receiver<T>) -> Option<T> {
        loop {
            match recovered.recv_timeout(LOG_EVERY) {
                Ok(result) => return Some(result),
                Err(RecvTimeoutError::Timeout) => self.log_progress(),
                Err(RecvTimeoutError::Disconnected) => return None,
            }
        }
    }

    fn log_progress(&self) {
        let mut position = self.lock();
        let Some(Position { applied, last, lines }) = position.as_mut() else { return };
        tracing::info!(node = self.node, applied = applied.0, last = last.0, "still replaying the log");

        *lines = lines.saturating_add(1);
        if *lines == EQUAL_LINES_MAX {
            tracing::warn!(
                node = self.node,
                applied = applied.0,
                "the replay is not advancing. A large snapshot can take this long to restore or write; otherwise check the state \
                 machine, which must not wait for `Node::start` to return"
            );
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Position>> {
        self.position.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
