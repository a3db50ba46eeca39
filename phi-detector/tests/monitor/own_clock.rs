//! Recomputes the monitor's clock, which omits the delay of a late step and the length of a reported pause.

use std::time::Duration;

use quorate_machine::{Effect, EffectOf, Machine, Time};
use quorate_phi_detector::{
    model::AnyModel,
    monitor::{Event, Monitor, Refusal},
};

pub(crate) struct OwnClock {
    started: Time,
    /// The latest time of the driver's clock, which may go back.
    latest: Time,
    /// The monitor's deadline after the previous step.
    deadline: Option<Time>,
    /// The time that the clock omits.
    behind: Duration,
    /// The length and the end of the latest pause that the monitor has detected.
    detected: Duration,
    detected_at: Time,
    /// The number of reported pauses that `behind` includes.
    pauses: usize,
    /// No delay counts before the first wake.
    was_woken: bool,
}

/// One step of a monitor.
pub(crate) struct Observed<'a> {
    pub(crate) now: Time,
    pub(crate) is_wake: bool,
    pub(crate) effects: &'a [EffectOf<Monitor<AnyModel>>],
    /// All pauses that the monitor has accepted since its start.
    pub(crate) pauses: &'a [Duration],
}

impl OwnClock {
    pub(crate) fn starting(now: Time, monitor: &Monitor<AnyModel>) -> Self {
        Self {
            started: now,
            latest: now,
            deadline: monitor.deadline(),
            behind: Duration::ZERO,
            detected: Duration::ZERO,
            detected_at: now,
            pauses: 0,
            was_woken: false,
        }
    }

    fn awake(&self) -> Duration {
        self.latest.since(self.started).saturating_sub(self.behind)
    }

    /// Follows a step, and checks what the monitor says about its pauses.
    pub(crate) fn step(&mut self, monitor: &Monitor<AnyModel>, step: &Observed<'_>) -> Result<(), String> {
        let now = self.latest.max(step.now);
        let late = self.deadline.map_or(Duration::ZERO, |due| now.since(due.max(self.latest)));
        self.latest = now;
        self.deadline = monitor.deadline();

        let mut expected = None;
        if self.was_woken && monitor.config().stall.is_some_and(|stall| late > stall) {
            self.behind += late;
            self.detected = late;
            self.detected_at = now;
            expected = Some(late);
        }
        self.was_woken |= step.is_wake;

        for span in &step.pauses[self.pauses..] {
            let overlap = span.saturating_sub(now.since(self.detected_at)).min(self.detected);
            let span = span.saturating_sub(overlap);
            if span > self.awake() {
                return Err(format!("a pause of {span:?} is accepted after {:?}", self.awake()));
            }
            self.behind += span;
        }
        self.pauses = step.pauses.len();

        let mut reported = None;
        for effect in step.effects {
            if let Effect::Emit(Event::Stalled { late }) = effect {
                reported = Some(*late);
            }
            if let Effect::Emit(Event::Refused { refusal: Refusal::TooLong { span, max }, .. }) = effect
                && *max != self.awake()
            {
                return Err(format!("a pause of {span:?} is rejected after {:?}", self.awake()));
            }
        }

        let awake = monitor.awake(now);
        if reported != expected || awake != self.awake() {
            return Err(format!(
                "{late:?} late it says {reported:?} and has run {awake:?}, not {:?}",
                self.awake()
            ));
        }
        Ok(())
    }
}
