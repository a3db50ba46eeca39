//! Faults and commands that are aimed at moments of a run.
#![expect(
    clippy::disallowed_types,
    reason = "the observer of a run and its driver share the pending actions"
)]

use alloc::collections::BTreeMap;
use core::{cell::RefCell, fmt, panic::AssertUnwindSafe, time::Duration};
use std::panic::catch_unwind;

use quorate_machine::{NodeId, Rng, Time};

use crate::{
    fault::{Fault, Loss, NodeSet, Trigger, Who},
    history::History,
    invariant::{Observer, Step, View},
    plan::{Plan, PlannedCommand},
    recording::Recorder,
    report::Verdict,
    runner::quietly,
    subject::{CommandOf, Subject},
    world::{self, ScheduledEvent, World, streams},
};

/// After this many inputs nothing more is added, so that a livelock cannot hang the generator.
const EVENTS_MAX: u64 = 200_000;
/// How many command numbers [`Aim::command`] tries.
const CANDIDATES_MAX: u64 = 1_024;

/// Adds faults and commands to a plan at moments that `choose` picks, such as an election or a membership
/// change. Faults at random times rarely hit states that last for one round trip.
///
/// This simulates the plan's safety phase without invariants, and calls `choose` after each step. What it
/// adds takes effect in that simulation, so later additions react to earlier ones. The result is an ordinary
/// plan with timed faults and commands, which repeats that run, and can be printed, replayed and shrunk. If
/// the subject derives its configuration from the plan's faults, the run may differ.
#[doc(alias("adversary", "nemesis"))]
pub fn aimed<S: Subject>(
    subject: &S,
    mut plan: Plan,
    mut choose: impl FnMut(&View<'_, S>, &Step<'_, S>, &mut Aim<'_, S>),
) -> Plan {
    let Added { faults, commands } = simulate(subject, &plan, &mut choose);
    plan.faults.extend(faults);
    plan.commands.extend(commands);
    plan.commands.sort_by_key(|command| command.at);
    plan
}

/// Adds faults and commands to the plan of [`aimed`]. Delays count from the current step, and are rounded up
/// to the next microsecond. Whatever falls after the safety phase is dropped.
pub struct Aim<'a, S> {
    subject: &'a S,
    plan: &'a Plan,
    now: Time,
    rng: Rng,
    /// The lowest command number that is still unused.
    next_command: u64,
    /// The additions that the simulation has not reached yet.
    pending: BTreeMap<ExecutionOrder, Action>,
    /// How many actions were added so far.
    count: u64,
}

/// Sorts actions in the order in which a run executes them.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ExecutionOrder {
    at: Time,
    /// At equal times, faults come before commands.
    is_command: bool,
    sequence: u64,
}

#[derive(Clone, Copy)]
enum Action {
    Fault(Fault),
    Command { node: NodeId, k: u64 },
}

impl<S: Subject> Aim<'_, S> {
    /// Random numbers that depend only on the plan's seed.
    pub const fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    /// Adds a fault, unless its target is [`Who::It`], which a timed fault cannot have.
    pub fn fault(&mut self, delay: Duration, fault: Fault) {
        if !fault.targets_trigger() {
            self.add(delay, Action::Fault(fault));
        }
    }

    /// Adds a random fault of this duration around `node`: a crash, a pause, a slow disk, or a partition in
    /// one or both directions that loses or holds messages.
    pub fn disturb(&mut self, delay: Duration, node: NodeId, span: Duration) {
        let who = Who::Node(node);
        let all = NodeSet::first(self.plan.nodes);
        let rng = &mut self.rng;

        // One side of the partition is the node, in half of all cases with about a third of the others.
        let includes_others = rng.below(2) == 0;
        let mut side = NodeSet::EMPTY;
        for id in all.iter() {
            let joins_node = id != node && includes_others && rng.below(3) == 0;
            if id == node || joins_node {
                side = side.with(id);
            }
        }
        let rest: NodeSet = all.iter().filter(|id| !side.contains(*id)).collect();
        let (from, to) = if rng.below(3) == 0 { (side, rest) } else { (rest, side) };
        let both = rng.below(2) == 0;
        let loss = if rng.below(2) == 0 { Loss::All } else { Loss::Suffix };

        // The choices from 4 on are partitions, which need two sides.
        let choices = if rest.is_empty() { 4 } else { 8 };
        let fault = match rng.below(choices) {
            0 => Fault::Crash { who, down: span, loss },
            1 => Fault::Crash { who, down: super::draw::round_to_micros(span / 100), loss },
            2 => Fault::Pause { who, span },
            3 => Fault::Slow { who, by: span, span },
            4 => Fault::Clog { from, to, both, span },
            _ => Fault::Cut { from, to, both, span },
        };

        self.fault(delay, fault);
    }

    /// Adds a client command for `node`: the next [command](Subject::command) of the subject that is
    /// `wanted`. Adds nothing if none of the next 1,024 is.
    pub fn command(&mut self, delay: Duration, node: NodeId, wanted: impl Fn(&CommandOf<S>) -> bool) {
        let mut candidates = self.next_command..self.next_command.saturating_add(CANDIDATES_MAX);
        if let Some(k) = candidates.find(|k| wanted(&world::command(self.subject, self.plan.seed, *k))) {
            self.next_command = k + 1;
            self.add(delay, Action::Command { node, k });
        }
    }

    fn add(&mut self, delay: Duration, action: Action) {
        let micros = (self.now + delay).as_nanos() / 1_000 + 1;
        let at = Time::from_nanos(micros.saturating_mul(1_000));
        self.count += 1;
        if at < Time::ZERO + self.plan.safety {
            let is_command = matches!(action, Action::Command { .. });
            self.pending.insert(ExecutionOrder { at, is_command, sequence: self.count }, action);
        }
    }
}

impl<S> fmt::Debug for Aim<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Aim").field("now", &self.now).finish_non_exhaustive()
    }
}

type Choose<'a, S> = dyn FnMut(&View<'_, S>, &Step<'_, S>, &mut Aim<'_, S>) + 'a;

/// The observer that calls the caller's `choose` after each step.
struct Chooser<'a, 'b, S: Subject> {
    aim: &'b RefCell<Aim<'a, S>>,
    choose: &'b mut Choose<'b, S>,
    /// Whether `choose` is running. A panic is then the caller's, and is passed on.
    is_choosing: bool,
}

impl<S: Subject> Observer<S> for Chooser<'_, '_, S> {
    fn after(&mut self, view: &View<'_, S>, step: &Step<'_, S>) {
        let mut aim = self.aim.borrow_mut();
        aim.now = view.now();
        self.is_choosing = true;
        (self.choose)(view, step, &mut aim);
        self.is_choosing = false;
    }
}

#[derive(Default)]
struct Added {
    faults: Vec<(Trigger, Fault)>,
    commands: Vec<PlannedCommand>,
}

fn simulate<S: Subject>(subject: &S, plan: &Plan, choose: &mut Choose<'_, S>) -> Added {
    let aim = RefCell::new(Aim {
        subject,
        plan,
        now: Time::ZERO,
        rng: Rng::new(plan.seed).fork(streams::AIM),
        next_command: plan.commands.iter().map(|command| command.k.saturating_add(1)).max().unwrap_or(0),
        pending: BTreeMap::new(),
        count: 0,
    });

    let mut chooser = Chooser { aim: &aim, choose, is_choosing: false };
    let mut world = World::new(subject, plan, Recorder::new(0), Some(&mut chooser));
    world.invariants = Vec::new();
    world.history = History::unkept();

    let mut added = Added::default();
    // A failure of the subject ends the simulation. The run of the plan repeats and reports it.
    let ended =
        quietly(|| catch_unwind(AssertUnwindSafe(|| run_with_additions(&mut world, &aim, &mut added))));
    drop(world);
    match ended {
        Err(panic) if chooser.is_choosing => std::panic::resume_unwind(panic),
        Ok(_) | Err(_) => added,
    }
}

fn run_with_additions<S: Subject>(
    world: &mut World<'_, S>,
    aim: &RefCell<Aim<'_, S>>,
    added: &mut Added,
) -> Result<(), Verdict> {
    world.begin()?;
    while world.events < EVENTS_MAX {
        // Run until just before the next addition, or else to the end of the safety phase.
        let next = aim.borrow().pending.first_key_value().map(|(order, _)| order.at);
        let end = next.map_or(Time::ZERO + world.plan.safety, |at| Time::from_nanos(at.as_nanos() - 1));
        if world.advance(end)? {
            continue;
        }

        let Some((ExecutionOrder { at, .. }, action)) = aim.borrow_mut().pending.pop_first() else { break };
        world.now = at;
        match action {
            Action::Fault(fault) => {
                added.faults.push((Trigger::At(at), fault));
                world.inject(fault, None)?;
            }
            Action::Command { node, k } => {
                let command = PlannedCommand { at, node, k };
                added.commands.push(command);
                world.dispatch(ScheduledEvent::Client { command })?;
            }
        }
    }

    Ok(())
}
