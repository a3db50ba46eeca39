//! Watches one sender: reports events while heartbeats arrive, and collects the statistics.

use std::time::Duration;

use quorate_machine::Time;
use quorate_phi_detector::{
    Beat, Detector, Stamp, Threshold,
    calibration::Calibration,
    model::AnyModel,
    qos::{Qos, Quality},
};

use super::{
    arrivals::{Line, Record},
    curve::{Curve, Intervals},
};
use crate::problem::Problem;

/// The number of points that plot the rise of φ between two heartbeats.
const POINTS_PER_SILENCE: u32 = 12;

/// An event with its time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Event {
    pub(super) at: Time,
    pub(super) kind: EventKind,
}

/// What has changed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum EventKind {
    /// φ has reached a threshold.
    Reached { phi: f64, silence: Duration },
    /// A heartbeat arrived after φ had reached a threshold.
    Trusted { silence: Duration },
    /// The sender has restarted.
    Restarted { generation: u64 },
    /// The sender is known to be down.
    Down,
    /// A periodic sample of φ.
    Phi { phi: f64 },
}

/// What is reported when a deadline passes. If both are due at the same time, the sample comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Sample,
    Threshold,
}

/// Runs a failure detector on the heartbeats of one sender, and measures its quality of service (QoS).
#[derive(Debug)]
pub(super) struct Observer {
    detector: Detector<AnyModel>,
    thresholds: Vec<Threshold>,
    /// The number of thresholds that φ has reached.
    reached: usize,
    /// Counts the late heartbeats at each threshold, which gives the measured φ.
    calibration: Calibration,
    /// One entry per threshold, from the first heartbeat on.
    stats: Vec<ThresholdStats>,
    /// The factor from the detector's φ to the reported φ, if they differ.
    scale: Option<f64>,
    /// How often φ is reported, if at all.
    sample_interval: Option<Duration>,
    next_sample: Option<Time>,
    /// The arrival of the first heartbeat.
    started_at: Option<Time>,
    now: Time,
    /// Whether the trace has marked the sender as down since its last heartbeat.
    is_down: bool,
    pub(super) curve: Curve,
    pub(super) intervals: Intervals,
    pub(super) heartbeats: u64,
}

/// The statistics of one threshold.
#[derive(Debug)]
struct ThresholdStats {
    /// The measurement since the sender last started.
    qos: Qos,
    /// The merged results from before that start.
    earlier: Quality,
}

impl Observer {
    /// Creates an observer for these thresholds, which must rise. It reports φ once per `sample_interval`.
    pub(super) fn new(
        model: AnyModel,
        thresholds: Vec<Threshold>,
        sample_interval: Option<Duration>,
    ) -> Result<Self, Problem> {
        let intervals = Intervals::new().ok_or_else(|| Problem::new("there is no histogram"))?;
        Ok(Self {
            detector: Detector::new(model, Time::ZERO),
            calibration: Calibration::new(&thresholds).map_err(Problem::new)?,
            thresholds,
            reached: 0,
            stats: Vec::new(),
            scale: None,
            sample_interval,
            next_sample: None,
            started_at: None,
            now: Time::ZERO,
            is_down: false,
            curve: Curve::default(),
            intervals,
            heartbeats: 0,
        })
    }

    /// Multiplies each reported φ by `scale`. The thresholds stay in the detector's unit.
    #[must_use]
    pub(super) fn with_scale(self, scale: Option<f64>) -> Self {
        Self { scale, ..self }
    }

    /// Converts φ to the reported unit. Rounding to nine decimals removes the error of converting a threshold
    /// there and back.
    pub(super) fn to_reported_unit(&self, phi: f64) -> f64 {
        self.scale.map_or(phi, |scale| (phi * scale * 1e9).round() / 1e9)
    }

    /// Processes a line of a trace.
    pub(super) fn process(&mut self, line: Line, emit: &mut dyn FnMut(Event)) {
        self.advance_to(line.at, emit);
        match line.record {
            Record::Heartbeat(stamp) => self.heartbeat(line.at, stamp, emit),
            Record::Down => self.down(emit),
            Record::End => {}
        }
    }

    /// Advances the clock, and reports in order what happens until `at`.
    pub(super) fn advance_to(&mut self, at: Time, emit: &mut dyn FnMut(Event)) {
        let at = at.max(self.now);
        while let Some((due, timer)) = self.next_timer() {
            if due > at {
                break;
            }
            self.now = due.max(self.now);
            match timer {
                Timer::Threshold => self.report_threshold(emit),
                Timer::Sample => self.report_sample(emit),
            }
        }

        self.now = at;
    }

    /// The time of the next report if no heartbeat arrives.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.next_timer().map(|(due, _)| due)
    }

    /// The time and the kind of the next report.
    fn next_timer(&self) -> Option<(Time, Timer)> {
        // The clock of a trace has any origin, so the observation begins with the first heartbeat.
        if !self.detector.has_heartbeat() {
            return None;
        }

        let next_threshold = self.thresholds.get(self.reached);
        let crossing = next_threshold.and_then(|threshold| self.detector.deadline(threshold));
        let crossing = crossing.map(|due| (due, Timer::Threshold));
        let sample = self.next_sample.map(|due| (due, Timer::Sample));
        [crossing, sample].into_iter().flatten().min()
    }

    fn report_threshold(&mut self, emit: &mut dyn FnMut(Event)) {
        let Some(threshold) = self.thresholds.get(self.reached) else { return };
        if let Some(stats) = self.stats.get_mut(self.reached) {
            stats.qos.suspected(self.now);
        }
        let phi = self.to_reported_unit(threshold.phi());
        self.reached += 1;
        emit(Event { at: self.now, kind: EventKind::Reached { phi, silence: self.silence() } });
    }

    fn report_sample(&mut self, emit: &mut dyn FnMut(Event)) {
        emit(Event { at: self.now, kind: EventKind::Phi { phi: self.phi() } });
        self.next_sample = self.sample_interval.map(|interval| self.now + interval);
    }

    /// Processes a heartbeat that arrives now.
    pub(super) fn heartbeat(&mut self, at: Time, stamp: Option<Stamp>, emit: &mut dyn FnMut(Event)) {
        let silence = self.silence();
        let last = self.detector.last_heartbeat();
        self.plot_silence();
        let beat = match stamp {
            // A heartbeat after a crash does not count as late, so it bypasses the calibration.
            None if self.is_down => self.detector.heartbeat(at),
            Some(stamp) if self.is_down => self.detector.stamped(at, stamp),
            None => self.calibration.heartbeat(&mut self.detector, at),
            Some(stamp) => self.calibration.stamped(&mut self.detector, at, stamp),
        };

        let is_in_order = last.is_some_and(|last| last <= at);
        match beat {
            Beat::Stale => return,
            Beat::First => self.begin(),
            Beat::Next { .. } if !self.is_down && is_in_order => {
                self.intervals.add(u64::try_from(silence.as_nanos()).unwrap_or(u64::MAX));
            }
            Beat::Next { .. } => {}
            Beat::Restarted => {
                let generation = stamp.unwrap_or_default().generation;
                emit(Event { at: self.now, kind: EventKind::Restarted { generation } });
            }
        }

        self.heartbeats += 1;
        self.trust(silence, emit);
    }

    /// Starts the measurements, at the first heartbeat.
    fn begin(&mut self) {
        self.started_at = Some(self.now);
        self.next_sample = self.sample_interval.map(|interval| self.now + interval);
        let new_stats = || ThresholdStats { qos: Qos::begun(self.now), earlier: Quality::default() };
        self.stats = self.thresholds.iter().map(|_| new_stats()).collect();
    }

    /// Ends all suspicions. If the sender was down, a new measurement begins.
    fn trust(&mut self, silence: Duration, emit: &mut dyn FnMut(Event)) {
        if self.is_down {
            self.is_down = false;
            for stats in &mut self.stats {
                stats.earlier.merge(&stats.qos.over(self.now));
                stats.qos = Qos::begun(self.now);
            }
        }

        for stats in self.stats.iter_mut().take(self.reached) {
            stats.qos.trusted(self.now);
        }

        if self.reached > 0 {
            self.reached = 0;
            emit(Event { at: self.now, kind: EventKind::Trusted { silence } });
        }
    }

    /// Records that the sender has crashed.
    fn down(&mut self, emit: &mut dyn FnMut(Event)) {
        if self.is_down || self.started_at.is_none() {
            return;
        }
        self.is_down = true;
        for stats in &mut self.stats {
            stats.qos.crashed(self.now);
        }
        emit(Event { at: self.now, kind: EventKind::Down });
    }

    /// Restarts the measurement of the silence at `at`, because this process was paused until then.
    pub(super) fn excuse(&mut self, at: Time) {
        self.now = self.now.max(at);
        self.detector.excuse(self.now);
    }

    /// Adds the rise of φ during the silence to the curve.
    fn plot_silence(&mut self) {
        let (Some(last), Some(started_at)) = (self.detector.last_heartbeat(), self.started_at) else {
            return;
        };
        let silence = self.silence();
        for point in 1..=POINTS_PER_SILENCE {
            let at = last + silence * point / POINTS_PER_SILENCE;
            let phi = self.to_reported_unit(self.detector.phi(at));
            self.curve.add(at.since(started_at).as_secs_f64(), phi);
        }
        // φ drops to zero at the heartbeat.
        self.curve.add(self.now.since(started_at).as_secs_f64(), 0.0);
    }

    fn silence(&self) -> Duration {
        self.detector.last_heartbeat().map_or(Duration::ZERO, |last| self.now.since(last))
    }

    /// Ends the observation.
    pub(super) fn finish(&mut self) {
        self.plot_silence();
    }

    /// The length of the observation.
    pub(super) fn duration(&self) -> Duration {
        self.started_at.map_or(Duration::ZERO, |started_at| self.now.since(started_at))
    }

    /// The quality of the detector at each threshold.
    pub(super) fn qualities(&self) -> Vec<Quality> {
        let quality = |stats: &ThresholdStats| {
            let mut quality = stats.earlier;
            quality.merge(&stats.qos.over(self.now));
            quality
        };
        self.stats.iter().map(quality).collect()
    }

    /// Whether φ has reached a threshold although the sender is not known to be down.
    pub(super) const fn is_suspected(&self) -> bool {
        self.reached > 0 && !self.is_down
    }

    pub(super) const fn calibration(&self) -> &Calibration {
        &self.calibration
    }

    pub(super) const fn detector(&self) -> &Detector<AnyModel> {
        &self.detector
    }

    pub(super) fn phi(&self) -> f64 {
        if !self.detector.has_heartbeat() {
            return 0.0;
        }
        self.to_reported_unit(self.detector.phi(self.now))
    }
}
