use core::{any::Any, fmt, panic::AssertUnwindSafe};
use std::panic::{catch_unwind, resume_unwind};

use quorate_machine::{Machine, Time};
use siphasher::sip::SipHasher13;

use crate::{
    history::History,
    invariant::Observer,
    plan::{Expect, Plan},
    recording::{Happening, Recorder},
    report::{Report, Verdict},
    subject::Subject,
    world::{World, streams},
};

/// Simulates one run of the plan. The report depends only on the two arguments.
pub fn run<S: Subject>(subject: &S, plan: &Plan) -> Report {
    Run::new(subject, plan).go()
}

/// Simulates one run of the plan, and records its latest `moments` events.
pub fn run_recorded<S: Subject>(subject: &S, plan: &Plan, moments: usize) -> Report {
    Run::new(subject, plan).recorded(moments).go()
}

/// A builder for one simulated run.
pub struct Run<'a, S: Subject> {
    subject: &'a S,
    plan: &'a Plan,
    moments: usize,
    keeps_history: bool,
    observer: Option<&'a mut dyn Observer<S>>,
}

impl<'a, S: Subject> Run<'a, S> {
    /// Prepares a run that records only the client history.
    pub const fn new(subject: &'a S, plan: &'a Plan) -> Self {
        Self { subject, plan, moments: 0, keeps_history: true, observer: None }
    }

    /// Records the latest `moments` events.
    #[must_use]
    pub const fn recorded(mut self, moments: usize) -> Self {
        self.moments = moments;
        self
    }

    /// Discards the client history, so that memory does not grow with the length of the run, apart from four
    /// bytes per planned command. Invariants that check the history then see an empty one.
    #[must_use]
    pub const fn without_history(mut self) -> Self {
        self.keeps_history = false;
        self
    }

    /// Sets the observer.
    #[must_use]
    pub fn observed(mut self, observer: &'a mut dyn Observer<S>) -> Self {
        self.observer = Some(observer);
        self
    }

    /// Runs the simulation and returns the report.
    pub fn go(self) -> Report {
        let Self { subject, plan, moments, keeps_history, observer } = self;
        let mut world = World::new(subject, plan, Recorder::new(moments), observer);
        if !keeps_history {
            world.history = History::unkept();
        }

        // After a panic, the simulator only reads the cluster and never continues it.
        let result = catch_unwind(AssertUnwindSafe(|| run_phases(&mut world)));
        let verdict = match result {
            Ok(Ok(())) if plan.expect == Expect::Passed => Verdict::Passed,
            Ok(Ok(())) => world.violated("recoverable", "the plan expects an unrecoverable run".to_owned()),
            Ok(Err(verdict)) => verdict,
            Err(panic) if world.in_machine => world.violated("no panic", panic_message(&*panic)),
            Err(panic) => resume_unwind(panic),
        };

        if let Some(observer) = world.observer.take() {
            observer.at_end(&world.view(), &verdict);
        }
        report(world, verdict)
    }
}

impl<S: Subject> fmt::Debug for Run<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a run of\n{}", self.plan)
    }
}

/// Runs the safety and the liveness phase, and then the checks of the whole run.
fn run_phases<S: Subject>(world: &mut World<'_, S>) -> Result<(), Verdict> {
    world.begin()?;
    world.run_until(Time::ZERO + world.plan.safety)?;
    let quiesced = if world.plan.liveness.is_zero() { Ok(()) } else { await_quiescence(world) };

    if matches!(quiesced, Err(Verdict::Violated { .. } | Verdict::Undecided { .. })) {
        return quiesced;
    }

    // A violation found at the end takes precedence over a liveness failure, but an undecided check does not.
    match world.check_at_end() {
        Ok(()) => quiesced,
        Err(Verdict::Undecided { .. }) if quiesced.is_err() => quiesced,
        Err(verdict) => Err(verdict),
    }
}

/// How often the simulator asks whether the core (the healed nodes) has recovered.
pub(crate) const LIVENESS_CHECKS: u32 = 16;

/// Runs the liveness phase: heals the core, and waits until it has recovered.
fn await_quiescence<S: Subject>(world: &mut World<'_, S>) -> Result<(), Verdict> {
    let lost = world.lost;
    let survivable = world.subject.disks_lost_max(world.plan);
    if lost.len() > survivable {
        let why = format!("{lost} lost their disks, but the subject tolerates the loss of only {survivable}");
        return Err(Verdict::Unrecoverable { why });
    }

    if let Some(endurance) = world.subject.endurance(world.plan) {
        world.endure(endurance)?;
    }

    let healed_at = world.now;
    let core = world.subject.core(world.plan, world.healthy(), &mut world.rng.fork(streams::CORE));
    world
        .recorder
        .add(healed_at, || Happening::Phase { text: format!("liveness: the core {core} is healed") });
    world.heal(core)?;

    let last_command = world.plan.commands.iter().map(|command| command.at).max().unwrap_or(Time::ZERO);
    let mut quiesced = Ok(());
    for check in 1..=LIVENESS_CHECKS {
        let until = healed_at + world.plan.liveness / LIVENESS_CHECKS * check;
        world.run_until(until)?;
        quiesced = world.check_quiescent();
        if quiesced.is_ok() && last_command <= until {
            break;
        }
    }

    quiesced
}

fn report<S: Subject>(mut world: World<'_, S>, verdict: Verdict) -> Report {
    for node in &world.nodes {
        let mut hasher = SipHasher13::new();
        if let Some(machine) = &node.machine {
            // If a machine has panicked, its state may be inconsistent, so no digests are taken.
            if !world.in_machine {
                machine.digest(&mut hasher);
            }
        }
        world.fingerprint.word(core::hash::Hasher::finish(&hasher));
        world.fingerprint.word(node.incarnation);
    }
    Report {
        fingerprint: world.fingerprint.value(),
        events: world.events,
        virtual_time: world.now.since(Time::ZERO),
        verdict,
        explanation: world.explanation,
        counters: world.counters,
        marks: world.marks,
        recording: world.recorder.into_recording(world.plan.nodes),
    }
}

pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "no message".to_owned())
}
