//! What must happen when an action is pending until its timeout.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::{Clock, Effect, NodeId, Time};
use quorate_sim::{Invariant, Step, StepKind, View};
use quorate_txn::saga::{
    End, Key, Record, Report,
    executor::{Command, Event, Run},
};

use super::{CALL_TIMEOUT, CALL_TIMEOUT_MIN, RETRY_AFTER_MAX, RUNNING_MAX, Vms, response};
use crate::{observe::events, txn::limits::has_limits};

/// The call that has been reported as pending in this step, if any.
fn reported_pending(view: &View<'_, Vms>, step: &Step<'_, Vms>) -> Option<Key> {
    let Command::Pending { key } = response(view, step)? else { return None };
    Some(*key)
}

/// Whether this step records that the outcome of the action is unknown.
fn abandons(step: &Step<'_, Vms>, key: Key) -> bool {
    let unknown = Record::Step { number: key.saga.number, step: key.step, end: End::Unknown };
    step.effects.iter().any(|effect| matches!(effect, Effect::Persist { record, .. } if *record == unknown))
}

/// Whether an action is abandoned because it is pending, in a saga that has neither failed nor been cancelled.
pub(super) fn has_expired(view: &View<'_, Vms>, step: &Step<'_, Vms>) -> bool {
    let Some(key) = reported_pending(view, step) else { return false };
    let Some(machine) = view.node(step.node).and_then(quorate_sim::Node::machine) else { return false };
    abandons(step, key) && machine.list().any(|status| status.saga == key.saga && !status.is_compensating)
}

/// Whether an action is abandoned although its service has refused it.
pub(super) fn has_refused_after_wait(view: &View<'_, Vms>, step: &Step<'_, Vms>) -> bool {
    let Some(Command::Report { key, report: Report::Failed(_) }) = response(view, step) else { return false };
    abandons(step, *key)
}

/// No timer abandons a pending action, since its report may have been lost. The action is called again first.
#[derive(Debug, Default)]
pub(super) struct WaitsEndWithACall {
    /// The calls that were reported as pending, and have not been made since.
    waiting: BTreeSet<Key>,
}

impl Invariant<Vms> for WaitsEndWithACall {
    fn name(&self) -> &'static str {
        "waits end with a call"
    }

    fn after(&mut self, view: &View<'_, Vms>, step: &Step<'_, Vms>) -> Result<(), String> {
        let is_local = |key: &Key| key.saga.node == step.node;
        if step.kind == StepKind::Started {
            self.waiting.retain(|key| !is_local(key));
        }
        if step.kind == StepKind::Wake
            && let Some(key) = self.waiting.iter().find(|key| is_local(key) && abandons(step, **key))
        {
            return Err(format!("the pending call {key} is abandoned without being made again"));
        }

        self.waiting.extend(reported_pending(view, step));
        for event in events(step) {
            match event {
                Event::Run(run) => {
                    self.waiting.remove(&run.key);
                }
                Event::Ended { saga, .. } => self.waiting.retain(|key| key.saga != *saga),
                _ => {}
            }
        }
        Ok(())
    }
}

/// The calls after a wait have at most the node's timeout. None follows a refusal or a notice that the action is
/// still pending. If the saga fails, the step is compensated, whatever its service has responded.
///
/// It does not know the policies of the steps, so it follows only the waits that begin before any timeout.
#[derive(Debug, Default)]
pub(super) struct WaitsExpire {
    /// The compensable actions since their node started.
    actions: BTreeMap<Key, Phase>,
    /// A node's time stands still while its clock is behind an earlier reading.
    clocks: BTreeMap<NodeId, Clock>,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// It was called at this time, and is not known to have waited.
    Called(Time),
    Waiting,
    AfterWait(Attempt),
}

/// The latest attempt after a wait.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    Running {
        number: u32,
        times_out_by: Time,
    },
    TimedOut {
        retried_by: Time,
    },
    /// It has a result or an unknown outcome.
    Reported,
    /// The service has refused, or the action is still pending.
    Expired,
}

impl WaitsExpire {
    fn on_response(&mut self, response: &Command, now: Time) {
        let (Command::Pending { key } | Command::Report { key, .. }) = response else { return };
        let Some(phase) = self.actions.remove(key) else { return };
        let next = match (phase, response) {
            (Phase::Called(at), Command::Pending { .. }) if now < at + CALL_TIMEOUT_MIN => Phase::Waiting,
            (Phase::Waiting, Command::Pending { .. }) => Phase::Waiting,
            (Phase::Called(_) | Phase::Waiting, _) => return,
            (_, Command::Pending { .. } | Command::Report { report: Report::Failed(_), .. }) => {
                Phase::AfterWait(Attempt::Expired)
            }
            _ => Phase::AfterWait(Attempt::Reported),
        };
        self.actions.insert(*key, next);
    }

    fn on_run(&mut self, run: &Run, now: Time) -> Result<(), String> {
        let action = Key { undo: false, ..run.key };
        let phase = self.actions.remove(&action);
        if run.key.undo || matches!(run.step, "boot" | "dns") {
            return Ok(());
        }

        let next = match phase {
            None | Some(Phase::Called(_)) => Phase::Called(now),
            Some(Phase::AfterWait(Attempt::Expired)) => {
                return Err(format!("{action} is called although it has expired"));
            }
            Some(Phase::Waiting | Phase::AfterWait(_)) => {
                Phase::AfterWait(Attempt::Running { number: run.attempt, times_out_by: now + CALL_TIMEOUT })
            }
        };
        self.actions.insert(action, next);
        Ok(())
    }

    /// A timeout has no effect of its own, so this checks the retry that must follow it.
    fn on_wake(&mut self, view: &View<'_, Vms>, node: NodeId, now: Time) -> Result<(), String> {
        for (key, phase) in self.actions.iter_mut().filter(|(key, _)| key.saga.node == node) {
            let Phase::AfterWait(attempt) = phase else { continue };
            match *attempt {
                Attempt::Running { number, times_out_by } if times_out_by <= now => {
                    let backoff = RETRY_AFTER_MAX * 2_u32.pow(number - 1);
                    let jitter_max = backoff / 2;
                    *attempt = Attempt::TimedOut { retried_by: now + backoff + jitter_max };
                }
                Attempt::TimedOut { retried_by } if retried_by <= now && can_run(view, *key) => {
                    return Err(format!("{key} has outlasted the node's timeout after its wait"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Whether this call is open, its node has a slot for every open call, and no limit of its name can delay it.
fn can_run(view: &View<'_, Vms>, key: Key) -> bool {
    let Some(machine) = view.node(key.saga.node).and_then(quorate_sim::Node::machine) else { return false };
    let calls: Vec<_> = machine.list().flat_map(|status| status.calls).collect();
    let Some(call) = calls.iter().find(|call| call.key == key) else { return false };

    let shares_name = calls.iter().any(|other| other.step == call.step && other.key != key);
    let may_be_limited = has_limits(view.plan()) && shares_name;
    calls.len() <= RUNNING_MAX && !may_be_limited
}

impl Invariant<Vms> for WaitsExpire {
    fn name(&self) -> &'static str {
        "waits expire"
    }

    fn after(&mut self, view: &View<'_, Vms>, step: &Step<'_, Vms>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.actions.retain(|key, _| key.saga.node != step.node);
            self.clocks.remove(&step.node);
        }

        let clock = self.clocks.entry(step.node).or_insert(Clock::starting(step.local));
        let now = clock.advance(step.local);

        // A response can free a slot, so it precedes the calls of its step.
        let is_accepted = events(step).any(|event| matches!(event, Event::Noted { .. }));
        if let Some(response) = response(view, step)
            && is_accepted
        {
            self.on_response(response, now);
        }

        for event in events(step) {
            match event {
                Event::Run(run) => self.on_run(run, now)?,
                Event::Ended { saga, outcome, .. } => {
                    let mut actions = self.actions.iter().filter(|(key, _)| key.saga == *saga);
                    let has_waited = actions.any(|(_, phase)| matches!(phase, Phase::AfterWait(_)));
                    if has_waited && outcome.is_err() {
                        return Err(format!("{saga} has not compensated a step whose wait was over"));
                    }
                    self.actions.retain(|key, _| key.saga != *saga);
                }
                _ => {}
            }
        }

        if step.kind == StepKind::Wake {
            self.on_wake(view, step.node, now)?;
        }
        Ok(())
    }
}
