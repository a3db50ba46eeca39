//! The checks that span more than one step: for a livelock, for recovery in the liveness phase, and of the
//! whole run at its end.

use core::{mem, time::Duration};

use quorate_machine::Time;

use crate::{report::Verdict, subject::Subject, world::World};

/// More inputs than this within one virtual millisecond count as a livelock.
const EVENTS_PER_MILLISECOND_MAX: u64 = 100_000;

impl<S: Subject> World<'_, S> {
    /// Runs everything that is due by `end`. Reports a violation if virtual time stops advancing (a livelock).
    pub(crate) fn run_until(&mut self, end: Time) -> Result<(), Verdict> {
        let mut window_start = self.now;
        let mut events_before = self.events;
        while self.advance(end)? {
            if self.now.since(window_start) >= Duration::from_millis(1) {
                window_start = self.now;
                events_before = self.events;
            } else if self.events - events_before > EVENTS_PER_MILLISECOND_MAX {
                let why = format!("over {EVENTS_PER_MILLISECOND_MAX} inputs within a millisecond");
                return Err(self.violated("time moves on", why));
            }
        }

        self.now = end;
        Ok(())
    }

    /// Asks the subject and all invariants whether the core has recovered. The core is the set of nodes that
    /// are healed for the liveness phase.
    pub(crate) fn check_quiescent(&mut self) -> Result<(), Verdict> {
        if let Err(why) = self.subject.at_rest(&self.view()) {
            return Err(Verdict::Stuck { invariant: "at rest", why });
        }

        let core_nodes = self.nodes.iter().filter(|node| self.core.contains(node.id));
        for node in core_nodes {
            if let Some(tag) = node.open.first() {
                let why = format!("{} has not answered {tag:?}", node.id);
                return Err(Verdict::Stuck { invariant: "one answer per command", why });
            }
        }

        // The view borrows all of `self`, so the invariants are moved out while they run.
        let mut invariants = mem::take(&mut self.invariants);
        let view = self.view();
        let stuck = invariants.iter_mut().find_map(|invariant| {
            let why = invariant.at_rest(&view).err()?;
            Some(Verdict::Stuck { invariant: invariant.name(), why })
        });
        self.invariants = invariants;
        stuck.map_or(Ok(()), Err)
    }

    /// Asks the invariants about the whole run. A violation takes precedence over an undecided invariant.
    pub(crate) fn check_at_end(&mut self) -> Result<(), Verdict> {
        let mut invariants = mem::take(&mut self.invariants);
        let view = self.view();
        let mut violation = None;
        let mut first_undecided = None;
        for invariant in &mut invariants {
            let Err(objection) = invariant.at_end(&view) else { continue };
            if objection.is_violation() {
                violation = Some((invariant.name(), objection));
                break;
            }
            if first_undecided.is_none() {
                first_undecided = Some((invariant.name(), objection));
            }
        }
        self.invariants = invariants;

        let Some((invariant, objection)) = violation.or(first_undecided) else { return Ok(()) };
        let is_violation = objection.is_violation();
        let (why, explanation) = objection.into_parts();
        self.explanation = explanation;
        Err(if is_violation { self.violated(invariant, why) } else { Verdict::Undecided { invariant, why } })
    }
}
