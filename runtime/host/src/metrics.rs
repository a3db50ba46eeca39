use core::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::slow_disk::SlowDisk;

/// A counter or gauge that any thread can change.
#[derive(Debug, Default)]
pub(crate) struct AtomicMetric(AtomicU64);

impl AtomicMetric {
    pub(crate) fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    pub(crate) fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    pub(crate) fn raise(&self, value: u64) {
        self.0.fetch_max(value, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

macro_rules! metrics {
    ($($field:ident: $family:literal $labels:literal $kind:literal $help:literal;)*) => {
        /// The counters of a host. Reading them does not delay its event loop.
        #[derive(Debug, Default)]
        pub struct Metrics {
            $(pub(crate) $field: AtomicMetric,)*
            pub(crate) slow_disk: SlowDisk,
            /// The bytes that wait for the disk, as of the last turn of the event loop.
            pub(crate) journal_queued_bytes: AtomicMetric,
            /// In seconds since the Unix epoch. Zero without TLS.
            pub(crate) certificate_expiry: AtomicMetric,
        }

        impl Metrics {
            $(
                #[doc = concat!($help, " (`", $family, $labels, "`)")]
                pub fn $field(&self) -> u64 {
                    self.$field.get()
                }
            )*

            fn samples(&self) -> impl Iterator<Item = Sample> {
                [$(Sample { family: $family, labels: $labels, kind: $kind, help: $help, value: self.$field.get() },)*]
                    .into_iter()
            }
        }
    };
}

metrics! {
    messages_sent: "quorate_messages_total" r#"{direction="sent"}"# "counter" "Messages sent to peers, or received from them.";
    messages_received: "quorate_messages_total" r#"{direction="received"}"# "counter" "Messages sent to peers, or received from them.";
    dropped_queue_full: "quorate_messages_dropped_total" r#"{reason="queue_full"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    dropped_unreachable: "quorate_messages_dropped_total" r#"{reason="unreachable"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    dropped_unknown_peer: "quorate_messages_dropped_total" r#"{reason="unknown_peer"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    dropped_not_encoded: "quorate_messages_dropped_total" r#"{reason="not_encoded"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    dropped_not_decoded: "quorate_messages_dropped_total" r#"{reason="not_decoded"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    dropped_other_folder: "quorate_messages_dropped_total" r#"{reason="other_folder"}"# "counter" "Messages that were dropped instead of sent or delivered.";
    bytes_sent: "quorate_peer_bytes_total" r#"{direction="sent"}"# "counter" "Bytes exchanged with peers.";
    bytes_received: "quorate_peer_bytes_total" r#"{direction="received"}"# "counter" "Bytes exchanged with peers.";
    frames_bad: "quorate_frames_bad_total" "" "counter" "Connections closed for a bad frame.";
    connections_made: "quorate_connections_total" r#"{direction="outgoing"}"# "counter" "Connections made.";
    connections_accepted: "quorate_connections_total" r#"{direction="incoming"}"# "counter" "Connections made.";
    connections_lost: "quorate_connections_lost_total" r#"{direction="outgoing"}"# "counter" "Connections lost.";
    connections_closed: "quorate_connections_lost_total" r#"{direction="incoming"}"# "counter" "Connections lost.";
    dials_failed: "quorate_dials_failed_total" "" "counter" "Attempts to connect to a peer that failed or were rejected.";
    refused_stranger: "quorate_connections_refused_total" r#"{reason="stranger"}"# "counter" "Incoming connections rejected.";
    refused_cluster: "quorate_connections_refused_total" r#"{reason="foreign_cluster"}"# "counter" "Incoming connections rejected.";
    refused_target: "quorate_connections_refused_total" r#"{reason="wrong_target"}"# "counter" "Incoming connections rejected.";
    refused_stale: "quorate_connections_refused_total" r#"{reason="old_incarnation"}"# "counter" "Incoming connections rejected.";
    refused_version: "quorate_connections_refused_total" r#"{reason="version"}"# "counter" "Incoming connections rejected.";
    refused_malformed: "quorate_connections_refused_total" r#"{reason="malformed"}"# "counter" "Incoming connections rejected.";
    refused_certificate: "quorate_connections_refused_total" r#"{reason="certificate"}"# "counter" "Incoming connections rejected.";
    refused_crowded: "quorate_connections_refused_total" r#"{reason="too_many"}"# "counter" "Incoming connections rejected.";
    journal_records: "quorate_journal_records_total" "" "counter" "Records appended to the write-ahead log (WAL).";
    journal_bytes_written: "quorate_journal_written_bytes_total" "" "counter" "Bytes appended to the write-ahead log (WAL).";
    journal_syncs: "quorate_journal_syncs_total" "" "counter" "WAL syncs.";
    journal_sync_nanos: "quorate_journal_sync_nanoseconds_total" "" "counter" "Time spent in WAL syncs.";
    journal_sync_nanos_max: "quorate_journal_sync_nanoseconds_max" "" "gauge" "The longest WAL sync.";
    journal_bytes: "quorate_journal_bytes" "" "gauge" "Bytes in the WAL since the latest checkpoint.";
    checkpoints: "quorate_checkpoints_total" "" "counter" "Checkpoints published.";
    checkpoint_bytes: "quorate_checkpoint_bytes" "" "gauge" "Bytes of the latest checkpoint.";
    turns: "quorate_loop_turns_total" "" "counter" "Turns of the event loop.";
    turn_nanos_max: "quorate_loop_turn_nanoseconds_max" "" "gauge" "The longest turn of the event loop, during which the host was unresponsive.";
    inputs: "quorate_loop_inputs_total" "" "counter" "Inputs to the state machine.";
}

/// One value of a metric, for a page in the Prometheus text format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// The name of the metric.
    pub family: &'static str,
    /// Its labels, such as `{direction="sent"}`, or an empty string.
    pub labels: &'static str,
    /// `counter` or `gauge`.
    pub kind: &'static str,
    /// A one-line description.
    pub help: &'static str,
    /// The value.
    pub value: u64,
}

impl Sample {
    /// A sample of a metric without labels.
    pub const fn new(family: &'static str, kind: &'static str, help: &'static str, value: u64) -> Self {
        Self { family, labels: "", kind, help, value }
    }

    /// Formats samples in the Prometheus text format. The samples of one metric must be consecutive.
    pub fn page(samples: impl IntoIterator<Item = Self>) -> String {
        let mut text = String::new();
        let mut family = "";
        for Self { family: next, labels, kind, help, value } in samples {
            if next != family {
                family = next;
                // Writing to a string cannot fail.
                let _ = writeln!(text, "# HELP {family} {help}\n# TYPE {family} {kind}");
            }
            let _ = writeln!(text, "{family}{labels} {value}");
        }
        text
    }
}

impl Metrics {
    /// All metrics in the Prometheus text format.
    pub fn prometheus(&self) -> String {
        let mut page = Sample::page(self.samples().chain(self.certificate_sample()));

        // Seconds are the base unit of Prometheus. The names in nanoseconds are documented too.
        for Sample { family, kind, help, value, .. } in self.samples() {
            let Some((before, after)) = family.split_once("_nanoseconds") else { continue };
            let family = format!("{before}_seconds{after}");
            let seconds = value / 1_000_000_000;
            let nanos = value % 1_000_000_000;
            // Writing to a string cannot fail.
            let _ = writeln!(
                page,
                "# HELP {family} {help}\n# TYPE {family} {kind}\n{family} {seconds}.{nanos:09}"
            );
        }
        page
    }

    /// `None` without TLS, so that an alert on the expiry does not fire.
    fn certificate_sample(&self) -> Option<Sample> {
        let expiry = self.certificate_expiry.get();
        if expiry == 0 {
            return None;
        }
        let help = "When this node's certificate or its CA's expires, in Unix time.";
        Some(Sample::new("quorate_certificate_expiry_timestamp_seconds", "gauge", help, expiry))
    }
}

#[cfg(test)]
mod tests {
    use super::Metrics;

    #[test]
    fn the_page_of_metrics_lists_each_metric_with_its_labels() {
        let page = include_str!("../docs/metrics.md");
        for sample in Metrics::default().samples() {
            let row = format!("| `{}` | {} | ", sample.family, sample.kind);
            let row = page.lines().find(|line| line.starts_with(&row)).unwrap_or_else(|| panic!("{row}"));
            let label = sample.labels.split('"').nth(1).unwrap_or_default();
            assert!(row.contains(label) && row.contains(sample.help), "{label}: {row}");
        }
    }

    #[test]
    fn each_duration_is_also_in_seconds() {
        let metrics = Metrics::default();
        metrics.journal_sync_nanos.add(12_000_000_345);
        metrics.journal_sync_nanos_max.raise(5_000_000);
        let text = metrics.prometheus();
        for line in [
            "# TYPE quorate_journal_sync_seconds_total counter\nquorate_journal_sync_seconds_total 12.000000345\n",
            "\nquorate_journal_sync_nanoseconds_total 12000000345\n",
            "\nquorate_journal_sync_seconds_max 0.005000000\n",
            "\nquorate_loop_turn_seconds_max 0.000000000\n",
        ] {
            assert!(text.contains(line), "{line} is not in {text}");
        }
    }

    #[test]
    fn every_family_is_declared_once_and_before_its_samples() {
        let metrics = Metrics::default();
        metrics.messages_received.add(7);
        let text = metrics.prometheus();
        assert!(text.contains("quorate_messages_total{direction=\"received\"} 7\n"), "{text}");
        let families: Vec<&str> =
            text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()).collect();
        let mut unique = families.clone();
        unique.sort_unstable();
        unique.dedup();
        assert_eq!(families.len(), unique.len(), "a family is split: {families:?}");
    }
}
