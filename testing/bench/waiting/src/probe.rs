//! The course of a case: commands pile up, further inputs are counted, and the fault ends.

use std::time::Duration;

use quorate_machine::Machine;

use crate::{
    meter::{Meter, Phase},
    net::{Net, Watch, ms},
};

/// Filling and the idle phase take this long each. Together, they are shorter than the default election timeout.
const PHASE: Duration = ms(100);

const FURTHER_COMMANDS: usize = 10;
const FURTHER_GAP: Duration = Duration::from_micros(100);
/// The number of the first further command, which is above those of the waiting ones.
const FURTHER_FIRST: usize = 1_000_000;

const RECOVERY_STEP: Duration = ms(10);
const RECOVERY_STEPS_MAX: usize = 500;

/// Makes the command with a number.
pub(crate) type Commands<'a, M> = &'a dyn Fn(usize) -> <M as Machine>::Command;

/// The nodes that matter while inputs are counted.
#[derive(Clone, Copy)]
pub(crate) struct Roles {
    /// It gets the further commands.
    pub(crate) submitter: usize,
    /// Its inputs are counted.
    pub(crate) watched: usize,
}

impl Roles {
    pub(crate) const FIRST_NODE: Self = Self { submitter: 0, watched: 0 };
}

impl<M: Machine> Net<M> {
    /// Requests commands at evenly spaced times.
    pub(crate) fn fill(&mut self, node: usize, count: usize, commands: Commands<'_, M>) {
        self.fill_in_batches(node, count, count, commands);
    }

    /// Requests commands in equal batches, at evenly spaced times.
    pub(crate) fn fill_in_batches(
        &mut self,
        node: usize,
        count: usize,
        batches: usize,
        commands: Commands<'_, M>,
    ) {
        let gap = PHASE / u32::try_from(batches).expect("a small number");
        let batch = count / batches;
        for number in 0..count {
            self.request(node, commands(number));
            if (number + 1) % batch == 0 {
                self.run(gap);
            }
        }
    }

    /// Counts inputs while a few further commands arrive, and while none do. Then ends all faults, and counts inputs
    /// until the commands have ended.
    pub(crate) fn probe(&mut self, meter: &mut Meter<'_>, roles: Roles, commands: Commands<'_, M>) {
        self.probe_with(meter, roles, commands, |net| net.waiting);
    }

    /// Like [`Self::probe`], for a backlog whose size no event shows.
    pub(crate) fn probe_with(
        &mut self,
        meter: &mut Meter<'_>,
        roles: Roles,
        commands: Commands<'_, M>,
        backlog: fn(&Self) -> usize,
    ) {
        meter.measurement.waiting = backlog(self);
        let mut watch = Watch { node: roles.watched, meter };

        watch.meter.phase = Phase::Busy;
        for number in 0..FURTHER_COMMANDS {
            self.request(roles.submitter, commands(FURTHER_FIRST + number));
            self.run_watched(FURTHER_GAP, Some(&mut watch));
        }

        watch.meter.phase = Phase::Idle;
        self.run_watched(PHASE, Some(&mut watch));

        watch.meter.phase = Phase::Recovery;
        self.end_faults();
        for _ in 0..RECOVERY_STEPS_MAX {
            if backlog(self) == 0 {
                break;
            }
            self.run_watched(RECOVERY_STEP, Some(&mut watch));
        }
        watch.meter.measurement.left = backlog(self);
    }
}
