use core::{fmt, ops::AddAssign, time::Duration};
use std::path::PathBuf;

use crate::{
    any_subject::AnySubject,
    picture::PICTURE_MOMENTS,
    plan::Plan,
    report::{Counters, Marks, Report, Verdict},
    shrink::Size,
    subject::Subject,
};

/// Statistics of a successful check, summed over all plans.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The number of plans.
    pub plans: u64,
    /// The number of inputs processed, including those of the second runs that check determinism.
    pub events: u64,
    /// The virtual time, excluding second runs.
    pub virtual_time: Duration,
    /// The wall-clock time.
    pub elapsed: Duration,
    /// The sum of all fingerprints, excluding second runs. It does not depend on the order of the plans.
    pub fingerprint: u64,
    /// Counts of messages, faults and other events, excluding second runs.
    pub counters: Counters,
    /// How often each coverage mark was hit, excluding second runs.
    pub marks: Marks,
}

impl Tally {
    /// Inputs per second of wall-clock time.
    pub fn events_per_second(&self) -> u64 {
        let micros = self.elapsed.as_micros().max(1);
        u64::try_from(u128::from(self.events) * 1_000_000 / micros).unwrap_or(u64::MAX)
    }
}

impl AddAssign<&Self> for Tally {
    fn add_assign(&mut self, other: &Self) {
        self.plans += other.plans;
        self.events += other.events;
        self.virtual_time += other.virtual_time;
        self.elapsed += other.elapsed;
        self.fingerprint = self.fingerprint.wrapping_add(other.fingerprint);
        self.counters += other.counters;
        self.marks += &other.marks;
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { plans, events, virtual_time, elapsed, fingerprint, counters, marks } = self;
        let speed = self.events_per_second();
        writeln!(
            f,
            "{plans} plans, {events} events, {virtual_time:.1?} of virtual time in {elapsed:.1?}: {speed} events/s"
        )?;
        writeln!(f, "fingerprint {fingerprint:016x}")?;
        counters.fmt(f)?;
        marks.fmt(f)
    }
}

/// A plan that failed, with everything needed to reproduce the failure.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The seed of the plan.
    pub seed: u64,
    /// The plan, after shrinking.
    pub plan: Plan,
    /// The size of the original plan.
    pub before: Size,
    /// The size of this plan.
    pub after: Size,
    /// How many runs shrinking took.
    pub runs: u64,
    /// The report of the failing run, with its latest steps.
    pub report: Report,
    /// The command that replays the plan.
    pub replay: String,
    /// The path of the HTML diagram of the run, if the plan was saved to a file.
    pub picture: Option<PathBuf>,
}

impl core::error::Error for Failure {}

impl Failure {
    /// Draws the failing run as an HTML page: see [`Report::html`]. For this, the plan runs again with a
    /// longer recording.
    pub fn html<S: Subject>(&self, subject: &S) -> String {
        self.html_of(subject)
    }

    pub(crate) fn html_of(&self, subject: &dyn AnySubject) -> String {
        let report = subject.run(&self.plan, PICTURE_MOMENTS);
        // Runs may differ if the machine is not deterministic, so show the original verdict.
        Report { verdict: self.report.verdict.clone(), ..report }.html(&self.plan)
    }

    /// How the run ended.
    pub const fn verdict(&self) -> &Verdict {
        &self.report.verdict
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}: {}", self.seed, self.report.verdict)?;
        self.report.recording.fmt(f)?;
        if let Some(explanation) = &self.report.explanation {
            writeln!(f, "{explanation}")?;
        }

        if self.after == self.before {
            writeln!(f, "plan: {}", self.after)?;
        } else {
            writeln!(f, "plan, shrunk in {} runs\n  from {}\n  to   {}", self.runs, self.before, self.after)?;
        }

        writeln!(f, "{}", self.plan)?;
        if let Some(picture) = &self.picture {
            writeln!(f, "picture: {}", picture.display())?;
        }
        write!(f, "replay: {}", self.replay)
    }
}
