use quorate_machine::Time;

use crate::{fault::Trigger, plan::Plan};

/// The plan's timed faults and commands, as indexes into the plan. This takes four bytes each, which matters
/// for a run with millions of commands.
pub(crate) struct TimedEvents {
    /// Faults first, then commands, numbered in one sequence. The next one to happen is last.
    places: Vec<u32>,
}

#[derive(Clone, Copy)]
pub(crate) enum Planned {
    Fault(usize),
    Command(usize),
}

impl TimedEvents {
    pub(crate) fn new(plan: &Plan) -> Self {
        let all = u32::try_from(plan.faults.len() + plan.commands.len()).unwrap_or(u32::MAX);
        let mut places: Vec<u32> = (0..all).filter(|place| at(plan, *place).is_some()).collect();
        places.sort_by_key(|place| at(plan, *place));
        places.reverse();
        Self { places }
    }

    pub(crate) fn next_at(&self, plan: &Plan) -> Option<Time> {
        self.places.last().and_then(|place| at(plan, *place))
    }

    pub(crate) fn pop(&mut self, plan: &Plan) -> Option<Planned> {
        self.places.pop().map(|place| planned(plan, place))
    }
}

fn planned(plan: &Plan, place: u32) -> Planned {
    let place = place as usize;
    place.checked_sub(plan.faults.len()).map_or(Planned::Fault(place), Planned::Command)
}

/// When it happens; `None` if an event triggers it.
fn at(plan: &Plan, place: u32) -> Option<Time> {
    match planned(plan, place) {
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
