//! Shares the applier's time between clients, snapshot streams and syncs. The applier reads no clock, but a
//! unit of work has lasted until the next call.

use core::time::Duration;

use quorate_machine::Time;

/// The least time that a unit is charged, so that neither kind starves if the clock is coarse.
const JOB_MIN: Duration = Duration::from_micros(8);
const TASK_MIN: Duration = Duration::from_micros(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// Applies entries of the log, or answers a query.
    Job,
    /// Reads or consumes a chunk of a stream.
    Task,
    Sync,
}

#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// The latest unit, until it is charged, and when it began.
    running: Option<(Activity, Time)>,
    /// The time that each kind has used since both began to compete.
    jobs: Duration,
    tasks: Duration,
    /// When the latest sync has been over for as long as it took.
    next_sync_min: Time,
}

impl Schedule {
    /// Charges the latest unit.
    pub(super) fn advance(&mut self, now: Time) {
        let Some((activity, began)) = self.running.take() else { return };
        let took = now.since(began);
        match activity {
            Activity::Job => self.jobs += took.max(JOB_MIN),
            Activity::Task => self.tasks += took.max(TASK_MIN),
            Activity::Sync => self.next_sync_min = now + took,
        }
    }

    pub(super) const fn begin(&mut self, now: Time, activity: Activity) {
        self.running = Some((activity, now));
    }

    /// What to do next. While both kinds wait, each gets half of the time. Neither saves up time while it has
    /// nothing to do.
    pub(super) fn choose(&mut self, has_job: bool, has_task: bool) -> Option<Activity> {
        if has_job && has_task {
            return Some(if self.tasks <= self.jobs { Activity::Task } else { Activity::Job });
        }

        self.jobs = Duration::ZERO;
        self.tasks = Duration::ZERO;
        if has_job {
            Some(Activity::Job)
        } else if has_task {
            Some(Activity::Task)
        } else {
            None
        }
    }

    /// The earliest time for a sync that can wait. Such syncs take at most half of the time.
    pub(super) const fn next_sync_min(&self) -> Time {
        self.next_sync_min
    }
}
