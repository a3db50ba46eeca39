//! Adds up the instructions of each kind of input.

use std::collections::BTreeMap;

use crate::callgrind::{Callgrind, counted};

/// A column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Command,
    Message,
    Sync,
    Wake,
    /// All inputs after the fault has ended.
    Recovery,
}

impl Kind {
    pub(crate) const ALL: [Self; 5] = [Self::Command, Self::Message, Self::Sync, Self::Wake, Self::Recovery];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Command => "command",
            Self::Message => "message",
            Self::Sync => "sync",
            Self::Wake => "wake",
            Self::Recovery => "recovery",
        }
    }
}

/// Phases are counted separately, so that the cheap inputs of one do not hide the expensive inputs of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Further commands arrive.
    Busy,
    /// No commands arrive.
    Idle,
    /// The fault has ended.
    Recovery,
}

/// The inputs whose costs are averaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Class {
    pub(crate) kind: Kind,
    pub(crate) phase: Phase,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) instructions: u64,
    pub(crate) inputs: usize,
    pub(crate) effects: usize,
}

/// The result of one case with one number of commands.
#[derive(Debug, Default)]
pub(crate) struct Measurement {
    /// The commands that waited when the counting began.
    pub(crate) waiting: usize,
    /// The commands that still waited at the end.
    pub(crate) left: usize,
    pub(crate) costs: BTreeMap<Class, Cost>,
}

pub(crate) struct Meter<'a> {
    /// The number of commands that the case must submit.
    pub(crate) size: usize,
    pub(crate) phase: Phase,
    pub(crate) measurement: Measurement,
    callgrind: &'a mut Callgrind,
    /// The class whose instructions callgrind holds. Reading them takes a file, so that waits for another class.
    open: Option<Class>,
}

impl<'a> Meter<'a> {
    pub(crate) fn new(size: usize, callgrind: &'a mut Callgrind) -> Self {
        Self { size, phase: Phase::Busy, measurement: Measurement::default(), callgrind, open: None }
    }

    /// Counts one input. `work` handles it, and returns the number of its effects.
    pub(crate) fn count(&mut self, kind: Kind, work: &mut dyn FnMut() -> usize) {
        let kind = if self.phase == Phase::Recovery { Kind::Recovery } else { kind };
        let class = Class { kind, phase: self.phase };
        if self.open != Some(class) {
            self.collect();
            self.open = Some(class);
        }

        let mut effects = 0;
        counted(&mut || effects = work());

        let cost = self.measurement.costs.entry(class).or_default();
        cost.inputs += 1;
        cost.effects += effects;
    }

    pub(crate) fn finish(mut self) -> Measurement {
        self.collect();

        // A recovery has a cost per waiting command, however many inputs it takes.
        let class = Class { kind: Kind::Recovery, phase: Phase::Recovery };
        if let Some(cost) = self.measurement.costs.get_mut(&class) {
            cost.inputs = self.size;
            cost.effects = 0;
        }
        self.measurement
    }

    fn collect(&mut self) {
        let Some(class) = self.open else { return };
        let instructions = self.callgrind.take().expect("callgrind has written its counts");
        self.measurement.costs.entry(class).or_default().instructions += instructions;
    }
}
