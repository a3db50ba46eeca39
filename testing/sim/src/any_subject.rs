use core::panic::AssertUnwindSafe;
use std::panic::catch_unwind;

use quorate_machine::Time;

use crate::{
    plan::Plan, recording::Recorder, report::Report, run::run_recorded, subject::Subject, world::World,
};

/// A subject of any type. Code that only needs reports, not the machine, uses this, so that it is compiled
/// once and not again for every subject.
pub(crate) trait AnySubject: Sync {
    /// Runs the plan and records the latest `moments`.
    fn run(&self, plan: &Plan, moments: usize) -> Report;

    /// Runs the plan until just before `at`, and counts what each node has done by then.
    fn activity_before(&self, plan: &Plan, at: Time) -> Vec<Activity>;
}

/// How many records, events and messages a node has produced.
#[derive(Clone, Copy)]
pub(crate) struct Activity {
    pub(crate) persists: u64,
    pub(crate) events: u64,
    pub(crate) sends: u64,
}

impl<S: Subject> AnySubject for S {
    fn run(&self, plan: &Plan, moments: usize) -> Report {
        run_recorded(self, plan, moments)
    }

    fn activity_before(&self, plan: &Plan, at: Time) -> Vec<Activity> {
        let mut world = World::new(self, plan, Recorder::new(0), None);
        let end = Time::from_nanos(at.as_nanos().saturating_sub(1));
        // If the run ends early, use what was done until then.
        let _ = catch_unwind(AssertUnwindSafe(|| world.begin().and_then(|()| world.run_until(end))));
        world
            .nodes
            .iter()
            .map(|node| Activity { persists: node.persists, events: node.events, sends: node.sends })
            .collect()
    }
}
