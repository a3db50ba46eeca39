//! One row of the table: a scenario, and what is expected of it.

use crate::{
    callgrind::Callgrind,
    meter::{Measurement, Meter},
};

/// What becomes of the commands of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Backlog {
    /// They wait during the fault, and end after it.
    Drains,
    /// They wait for something that never happens.
    Stays,
    /// They end promptly. Such a case shows the ordinary cost of an input.
    None,
}

type Scenario = dyn Fn(&mut Meter<'_>);

pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) backlog: Backlog,
    /// Its cost may grow, because a limit of the state machine bounds it.
    pub(crate) is_exception: bool,
    scenario: Box<Scenario>,
}

impl Case {
    /// The scenario submits [`Meter::size`] commands, and then has further inputs counted.
    pub(crate) fn new(name: impl Into<String>, scenario: impl Fn(&mut Meter<'_>) + 'static) -> Self {
        Self {
            name: name.into(),
            backlog: Backlog::Drains,
            is_exception: false,
            scenario: Box::new(scenario),
        }
    }

    pub(crate) fn backlog(self, backlog: Backlog) -> Self {
        Self { backlog, ..self }
    }

    pub(crate) fn exception(self) -> Self {
        Self { is_exception: true, ..self }
    }

    pub(crate) fn measure(&self, size: usize, callgrind: &mut Callgrind) -> Measurement {
        let mut meter = Meter::new(size, callgrind);
        (self.scenario)(&mut meter);
        meter.finish()
    }
}
