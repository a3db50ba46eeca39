//! Prints the events of an observation, and its summary.

use std::time::Duration;

use quorate_machine::Time;
use quorate_phi_detector::{calibration::Lateness, qos::Quality};
use serde::Serialize;
use serde_json::{Value, json};

use super::watch::{Event, EventKind, Observer};
use crate::{
    columns::{Align, aligned},
    terminal,
};

/// The level of the confidence intervals for the rate of late heartbeats.
const CONFIDENCE_LEVEL: f64 = 0.95;
const SECONDS_PER_HOUR: f64 = 3600.0;

/// An event as text.
pub(super) fn event_line(event: &Event) -> String {
    let at = seconds(event.at);
    match event.kind {
        EventKind::Reached { phi, silence } => {
            format!("{at:>14.3}  φ reaches {phi} after {} of silence", terminal::format_duration(silence))
        }
        EventKind::Trusted { silence } => {
            format!("{at:>14.3}  heartbeat received after {}", terminal::format_duration(silence))
        }
        EventKind::Restarted { generation } => {
            format!("{at:>14.3}  restarted: this is generation {generation}")
        }
        EventKind::Down => format!("{at:>14.3}  known to be down"),
        EventKind::Phi { phi } => format!("{at:>14.3}  φ {phi:.3}"),
    }
}

/// An event as JSON.
pub(super) fn event_json(event: &Event) -> Value {
    let at = seconds(event.at);
    match event.kind {
        EventKind::Reached { phi, silence } => {
            json!({"at": at, "reached": phi, "silence": silence.as_secs_f64()})
        }
        EventKind::Trusted { silence } => {
            json!({"at": at, "trusted": true, "silence": silence.as_secs_f64()})
        }
        EventKind::Restarted { generation } => json!({"at": at, "restarted": generation}),
        EventKind::Down => json!({"at": at, "down": true}),
        EventKind::Phi { phi } => json!({"at": at, "phi": phi}),
    }
}

fn seconds(at: Time) -> f64 {
    at.since(Time::ZERO).as_secs_f64()
}

/// The result of an observation. The field names are those of the JSON output.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    pub(super) model: String,
    pub(super) heartbeats: u64,
    /// The number of heartbeats that were ignored as duplicates or as out of order.
    pub(super) stale: u64,
    /// The number of heartbeats with an earlier time than the previous one.
    pub(super) backwards: u64,
    /// The length of the observation.
    pub(super) seconds: f64,
    pub(super) intervals: Option<IntervalStats>,
    /// The value of φ at the end.
    pub(super) phi: f64,
    /// Whether φ is above a threshold at the end although the sender is not known to be down. This counts as
    /// a false positive.
    doubted: bool,
    pub(super) levels: Vec<Level>,
}

/// Statistics of the intervals, in seconds.
#[derive(Debug, Serialize)]
pub(super) struct IntervalStats {
    mean: f64,
    deviation: f64,
    p99: f64,
    longest: f64,
}

/// Statistics of a threshold. A mistake is a false positive, as in the QoS metrics of Chen, Toueg and
/// Aguilera.
#[derive(Debug, Serialize)]
pub(super) struct Level {
    pub(super) phi: f64,
    /// The number of heartbeats that came later than this threshold allows.
    pub(super) late: u64,
    /// The number of heartbeats that were tested for lateness.
    pub(super) of: u64,
    /// The measured φ, `−log₁₀(late / of)`. It is `null` if no heartbeat was late.
    pub(super) measured: Option<f64>,
    /// The 95 % confidence limits of `measured`, if heartbeats are late independently.
    pub(super) low: f64,
    pub(super) high: Option<f64>,
    pub(super) mistakes: u64,
    pub(super) mistakes_per_hour: Option<f64>,
    /// The mean duration of a mistake. All times are in seconds.
    pub(super) mistake_duration: Option<f64>,
    /// The mean time from the start of one mistake to the start of the next.
    pub(super) mistake_recurrence: Option<f64>,
    /// The fraction of the time in which a live sender was trusted.
    pub(super) query_accuracy: Option<f64>,
    pub(super) crashes_detected: u64,
    pub(super) crashes_undetected: u64,
    /// The mean time from a crash to its detection.
    pub(super) detection_time: Option<f64>,
    pub(super) detection_time_longest: Option<f64>,
}

impl Summary {
    pub(super) fn of(model: String, observer: &Observer) -> Self {
        let counts = observer.detector().counts();
        let intervals = &observer.intervals;
        let interval_stats = || IntervalStats {
            mean: intervals.mean(),
            deviation: intervals.deviation(),
            p99: intervals.percentile(99.0),
            longest: intervals.percentile(100.0),
        };

        let levels = observer.calibration().levels().iter().zip(observer.qualities());
        Self {
            model,
            heartbeats: observer.heartbeats,
            stale: counts.stale,
            backwards: counts.backwards,
            seconds: observer.duration().as_secs_f64(),
            intervals: (intervals.len() > 0).then(interval_stats),
            phi: observer.phi(),
            doubted: observer.is_suspected(),
            levels: levels
                .map(|(lateness, quality)| {
                    Level::of(lateness, &quality, |phi| observer.to_reported_unit(phi))
                })
                .collect(),
        }
    }

    /// The model and the number of heartbeats.
    pub(super) fn title(&self) -> String {
        format!("{}: {}", self.model, self.heartbeat_counts())
    }

    fn heartbeat_counts(&self) -> String {
        let duration = terminal::format_duration(Duration::from_secs_f64(self.seconds));
        let optional_count = |count: u64, label: &str| match count {
            0 => String::new(),
            _ => format!(", {} {label}", terminal::format_count(count)),
        };

        format!(
            "{} heartbeats in {duration}{}{}",
            terminal::format_count(self.heartbeats),
            optional_count(self.stale, "stale"),
            optional_count(self.backwards, "with a backward timestamp")
        )
    }

    /// The statistics of the intervals, which do not depend on the model.
    pub(super) fn trace_lines(&self) -> Vec<String> {
        let mut lines = vec![self.heartbeat_counts()];
        lines.extend(self.intervals.as_ref().map(IntervalStats::line));
        lines
    }

    /// The summary as text.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.title()];
        lines.extend(self.intervals.as_ref().map(IntervalStats::line));
        let header = [
            "φ",
            "late",
            "measured φ",
            "95 %",
            "false positives",
            "per hour",
            "lasting",
            "accuracy",
            "detected after",
        ];
        let header = header.map(str::to_owned);
        let rows: Vec<_> = [header].into_iter().chain(self.levels.iter().map(Level::cells)).collect();
        lines.extend(aligned([Align::Right; 9], &rows));

        if self.doubted {
            lines.push(
                "the last suspicion counts as a false positive, because the sender is not marked as down"
                    .to_owned(),
            );
        }

        lines
    }
}

impl IntervalStats {
    fn line(&self) -> String {
        let [mean, deviation, p99, longest] = [self.mean, self.deviation, self.p99, self.longest]
            .map(|seconds| optional_seconds(Some(seconds)));
        format!("intervals {mean} ± {deviation}, 99 % of them at most {p99}, the longest {longest}")
    }
}

impl Level {
    fn of(lateness: &Lateness, quality: &Quality, to_reported_unit: impl Fn(f64) -> f64) -> Self {
        let limits = lateness.limits(CONFIDENCE_LEVEL);
        let seconds = |duration: Option<Duration>| duration.map(|duration| duration.as_secs_f64());
        Self {
            phi: to_reported_unit(lateness.claimed()),
            late: lateness.late(),
            of: lateness.heartbeats(),
            measured: lateness.measured().map(&to_reported_unit),
            low: to_reported_unit(limits.low),
            high: limits.high.map(&to_reported_unit),
            mistakes: quality.mistakes(),
            mistakes_per_hour: quality.mistake_rate().map(|rate| rate * SECONDS_PER_HOUR),
            mistake_duration: seconds(quality.mistake_duration().mean()),
            mistake_recurrence: seconds(quality.mistake_recurrence().mean()),
            query_accuracy: quality.query_accuracy(),
            crashes_detected: quality.detection_time().count(),
            crashes_undetected: quality.undetected(),
            detection_time: seconds(quality.detection_time().mean()),
            detection_time_longest: seconds(quality.detection_time().longest()),
        }
    }

    fn cells(&self) -> [String; 9] {
        [
            self.phi.to_string(),
            format!("{} of {}", terminal::format_count(self.late), terminal::format_count(self.of)),
            optional_number(self.measured, 2),
            self.limits(),
            terminal::format_count(self.mistakes),
            optional_number(self.mistakes_per_hour, 2),
            optional_seconds(self.mistake_duration),
            self.query_accuracy.map_or_else(missing_value, |fraction| format!("{:.3} %", fraction * 100.0)),
            self.detected(),
        ]
    }

    /// The confidence interval of the measured φ, such as `2.94 to 3.10`, or `above 3.5` without an upper
    /// limit.
    pub(super) fn limits(&self) -> String {
        match self.high {
            _ if self.of == 0 => missing_value(),
            Some(high) => format!("{:.2} to {high:.2}", self.low),
            None => format!("above {:.2}", self.low),
        }
    }

    /// The mean detection time, with the number of crashes that were never detected.
    pub(super) fn detected(&self) -> String {
        let time = optional_seconds(self.detection_time);
        match self.crashes_undetected {
            0 => time,
            missed if self.crashes_detected == 0 => format!("never ({missed})"),
            missed => format!("{time} ({missed} never)"),
        }
    }
}

fn missing_value() -> String {
    "-".to_owned()
}

pub(super) fn optional_number(number: Option<f64>, decimals: usize) -> String {
    number.map_or_else(missing_value, |number| format!("{number:.decimals$}"))
}

pub(super) fn optional_seconds(seconds: Option<f64>) -> String {
    seconds.map_or_else(missing_value, |seconds| terminal::format_duration(Duration::from_secs_f64(seconds)))
}
