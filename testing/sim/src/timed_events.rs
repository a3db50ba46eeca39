use quorate_machine::Time;

use crate::{fault::Trigger, plan::Plan};

/// The plan's timed faults and commands, as indexes into the plan. This takes four bytes each, which matters
/// for a run with millions of commands.
pub(crate) struct TimedEvents {
    /// Faults first, then commands, numbered in one sequence. The next one to happen is last.
    indexes: Vec<u32>,
}

/// An index into the plan's faults or into its commands.
#[derive(Clone, Copy)]
pub(crate) enum Planned {
    Fault(usize),
    Command(usize),
}

impl TimedEvents {
    pub(crate) fn new(plan: &Plan) -> Self {
        let all = u32::try_from(plan.faults.len() + plan.commands.len()).unwrap_or(u32::MAX);
        let mut indexes: Vec<u32> = (0..all).filter(|index| time_of(plan, *index).is_some()).collect();
        indexes.sort_by_key(|index| time_of(plan, *index));
        indexes.reverse();
        Self { indexes }
    }

    pub(crate) fn next_at(&self, plan: &Plan) -> Option<Time> {
        self.indexes.last().and_then(|index| time_of(plan, *index))
    }

    pub(crate) fn pop(&mut self, plan: &Plan) -> Option<Planned> {
        self.indexes.pop().map(|index| planned(plan, index))
    }
}

fn planned(plan: &Plan, index: u32) -> Planned {
    let index = index as usize;
    let faults = plan.faults.len();
    if index < faults { Planned::Fault(index) } else { Planned::Command(index - faults) }
}

/// The time of a fault or command, or `None` for a fault that an event triggers.
fn time_of(plan: &Plan, index: u32) -> Option<Time> {
    match planned(plan, index) {
        Planned::Command(command) => plan.commands.get(command).map(|command| command.at),
        Planned::Fault(fault) => match plan.faults.get(fault)?.0 {
            Trigger::At(at) => Some(at),
            Trigger::AfterPersist { .. }
            | Trigger::AfterSend { .. }
            | Trigger::AfterEvent { .. }
            | Trigger::AfterLeader { .. } => None,
        },
    }
}
