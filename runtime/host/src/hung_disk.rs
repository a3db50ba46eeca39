//! Detects a disk that completes nothing. The WAL thread cannot report that, because it is blocked.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_machine::NodeId;
use tokio::time::sleep;

use crate::Metrics;

const CHECK_EVERY: Duration = Duration::from_secs(1);
/// How many checks in a row must agree before the verdict changes. Checks are counted instead of time, so
/// that a process that was suspended does not blame its disk.
const CHECKS_MIN: u32 = 3;

/// Logs when the disk hangs and when it has recovered, for as long as it is polled.
pub(crate) async fn watch(node: NodeId, directory: PathBuf, metrics: Arc<Metrics>) {
    let completed = || metrics.journal_records() + metrics.journal_syncs();
    let is_busy = || metrics.journal_queued_bytes.get() > 0;
    let mut verdict = Verdict::default();
    loop {
        let was_busy = is_busy();
        let before = completed();
        sleep(CHECK_EVERY).await;

        let is_stalled = was_busy && is_busy() && completed() == before;
        let has_changed = verdict.update(is_stalled);
        if !has_changed {
            continue;
        }

        let directory = directory.display();
        if verdict.is_hung {
            tracing::warn!(
                node = node.0,
                %directory,
                "the disk does not respond: no write or sync of the write-ahead log has finished for {:?}",
                CHECK_EVERY * CHECKS_MIN
            );
        } else {
            tracing::warn!(node = node.0, %directory, "the disk responds again");
        }
    }
}

#[derive(Default)]
struct Verdict {
    is_hung: bool,
    /// How many checks in a row have contradicted it.
    contradictions: u32,
}

impl Verdict {
    /// Takes the result of a check, and returns whether the verdict has changed.
    fn update(&mut self, is_stalled: bool) -> bool {
        if is_stalled == self.is_hung {
            self.contradictions = 0;
            return false;
        }

        self.contradictions += 1;
        if self.contradictions < CHECKS_MIN {
            return false;
        }
        *self = Self { is_hung: is_stalled, contradictions: 0 };
        true
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict;

    #[test]
    fn neither_a_short_stall_nor_one_finished_write_changes_the_verdict() {
        let stalled = "xx.xx.xxxx.xxxx.....";
        let changes = "        ^        ^  ";
        let mut verdict = Verdict::default();
        for (check, change) in stalled.chars().zip(changes.chars()) {
            assert_eq!(verdict.update(check == 'x'), change == '^');
        }
    }
}
