//! Turns the journal's reports into metrics, logs, and notifications that the event loop can await.

use std::sync::Arc;

use quorate_journal::Report;
use quorate_machine::NodeId;
use tokio::{sync::watch, time::Instant};

use crate::{Limits, Metrics, slow_disk::Transition};

/// The function that takes a journal's reports, and a receiver that changes with the journal's progress.
pub(crate) fn observe(
    node: NodeId,
    metrics: Arc<Metrics>,
) -> (impl Fn(Report<'_>) + Send + Sync + 'static, watch::Receiver<()>) {
    let (notify, progress) = watch::channel(());
    let on_report = move |report: Report<'_>| record(node, &report, &metrics, &notify);
    (on_report, progress)
}

fn record(node: NodeId, report: &Report<'_>, metrics: &Metrics, notify: &watch::Sender<()>) {
    match report {
        Report::Progress => notify.send_replace(()),
        Report::Written { records, bytes } => {
            metrics.journal_records.add(*records);
            metrics.journal_bytes_written.add(*bytes);
        }
        Report::Synced { took } => {
            let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
            metrics.journal_syncs.add(1);
            metrics.journal_sync_nanos.add(nanos);
            metrics.journal_sync_nanos_max.raise(nanos);

            match metrics.slow_disk.classify(Instant::now(), *took) {
                Some(Transition::Slow) => tracing::warn!(
                    node = node.0,
                    ?took,
                    "the disk is slow: writes wait for it, and a leader may be replaced because it responds late"
                ),
                Some(Transition::FastAgain(slow_syncs)) => {
                    tracing::warn!(node = node.0, slow_syncs, "the disk is fast again");
                }
                None => {}
            }
        }
        Report::CheckpointBegun { generation, journal_bytes } => {
            tracing::info!(node = node.0, generation, journal_bytes, "checkpoint begun");
        }
        Report::CheckpointDone { generation, bytes } => {
            metrics.checkpoints.add(1);
            metrics.checkpoint_bytes.set(*bytes);
            tracing::info!(node = node.0, generation, bytes, "checkpoint published");
        }
        Report::Failed(error) => tracing::error!(node = node.0, %error, "cannot write the write-ahead log"),
        Report::NotCut(error) => {
            tracing::warn!(node = node.0, %error, "cannot truncate the unsynced tail of the write-ahead log");
        }
        _ => {}
    }
}

/// What the host's limits mean for the journal.
pub(crate) fn limits(limits: &Limits) -> quorate_journal::Limits {
    let mut journal = quorate_journal::Limits::default();
    journal.record_bytes_max = limits.record_bytes_max;
    journal.checkpoint_bytes_min = limits.checkpoint_bytes_min;
    journal
}
