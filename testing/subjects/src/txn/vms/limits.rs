//! What the limit of a step name allows, and what it must not delay.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::NodeId;
use quorate_sim::{Invariant, Step, StepKind, View};
use quorate_txn::saga::executor::{Command, Event, OpenCall, Run, Status};

use super::{CALL_TIMEOUT, RUNNING_MAX, Settings, Vms, disks, response};
use crate::{
    observe::events,
    txn::limits::{NAME, RunningCalls, has_limits},
};

/// No call exceeds the lowest limit that an open saga has for its name. A call waits only for the slots of its node,
/// or for the limit of its own name.
#[derive(Debug, Default)]
pub(super) struct LimitsHold(BTreeMap<NodeId, Process>);

/// A node since its latest start.
#[derive(Debug)]
struct Process {
    settings: Settings,
    running: RunningCalls,
    /// The sagas up to this number were resumed, so their calls can wait for other reasons.
    resumed: u64,
}

impl Process {
    /// The shortest timeout that this call can have. A later attempt may follow a wait.
    fn timeout(&self, run: &Run) -> Duration {
        if run.key.undo {
            return CALL_TIMEOUT;
        }

        let timeout = self.settings.call_timeout(run.step);
        if run.attempt == 1 { timeout } else { timeout.min(CALL_TIMEOUT) }
    }

    fn limit(&self, step: &str, open: &[Status]) -> usize {
        let has_step = |saga: &&Status| step != "disk" || disks(&saga.input) != Some(0);
        let limits = open.iter().filter(has_step).map(|saga| self.settings.limits(saga.plan).of(step));
        limits.min().unwrap_or(usize::MAX)
    }

    fn check_none_waits_needlessly(&self, open: &[Status]) -> Result<(), String> {
        for call in waiting_beside_a_free_slot(open) {
            // A saga whose start is not durable is not listed, but its limits apply.
            let vm_limit = self.settings.limits("vm").of(call.step);
            let backup_limit = self.settings.limits("backup").of(call.step);
            let made = made_calls(open).filter(|other| other.step == call.step).count();

            if made < vm_limit.min(backup_limit) && call.key.saga.number > self.resumed {
                return Err(format!("{call:?} waits, although neither its node nor its name is at a limit"));
            }
        }
        Ok(())
    }
}

/// The open calls that have been made. They include all that run.
fn made_calls(open: &[Status]) -> impl Iterator<Item = &OpenCall> {
    open.iter().flat_map(|saga| &saga.calls).filter(|call| call.attempts > 0)
}

/// The calls that have not been made, if the node certainly has a free slot.
fn waiting_beside_a_free_slot(open: &[Status]) -> Vec<&OpenCall> {
    if made_calls(open).count() >= RUNNING_MAX {
        return Vec::new();
    }
    open.iter().flat_map(|saga| &saga.calls).filter(|call| call.attempts == 0).collect()
}

/// Whether a sync has left an action waiting, although its node has a free slot.
pub(super) fn waits_for_a_limit(view: &View<'_, Vms>, step: &Step<'_, Vms>) -> bool {
    if !has_limits(view.plan()) || !matches!(step.kind, StepKind::Persisted(_)) {
        return false;
    }

    let Some(machine) = view.node(step.node).and_then(quorate_sim::Node::machine) else { return false };
    let open: Vec<_> = machine.list().collect();
    waiting_beside_a_free_slot(&open).iter().any(|call| !call.key.undo)
}

impl Invariant<Vms> for LimitsHold {
    fn name(&self) -> &'static str {
        NAME
    }

    fn after(&mut self, view: &View<'_, Vms>, step: &Step<'_, Vms>) -> Result<(), String> {
        if !has_limits(view.plan()) {
            return Ok(());
        }

        let Some(node) = view.node(step.node) else { return Ok(()) };
        if step.kind == StepKind::Started {
            let settings = Settings::at_start(step.node, view.plan(), node.app());
            let running = RunningCalls::new(step.local);
            self.0.insert(step.node, Process { settings, running, resumed: node.image().begun });
        }

        let Some(process) = self.0.get_mut(&step.node) else { return Ok(()) };
        process.running.advance(step.local);
        let response = response(view, step);
        if let Some(Command::Pending { key } | Command::Report { key, .. } | Command::Settle { key }) =
            response
        {
            process.running.on_response(*key);
        }

        let Some(machine) = node.machine() else { return Ok(()) };
        let open: Vec<_> = machine.list().collect();
        for event in events(step) {
            let Event::Run(run) = event else { continue };
            let timeout = process.timeout(run);
            let limit = process.limit(run.step, &open);
            process.running.on_run(run.key, run.step, timeout, limit)?;
        }

        process.check_none_waits_needlessly(&open)
    }
}
