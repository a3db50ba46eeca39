//! The plans, and the settings of their steps, which each start of a node draws again.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{NodeId, Rng};
use quorate_sim::Plan;
use quorate_txn::saga::{self, Step};

use super::{CALL_TIMEOUT, CALL_TIMEOUT_MIN, Cloud, RETRY_AFTER_MAX, disks};
use crate::txn::limits::{Limits, has_limits};

/// The settings of all steps.
#[derive(Debug)]
pub(in crate::txn) struct Settings {
    policies: BTreeMap<&'static str, Policy>,
    /// Both plans have steps named `disk`, so their limits can disagree.
    vm_limits: Limits,
    backup_limits: Limits,
}

/// Each setting is either that of the node or a random one.
#[derive(Debug, Default)]
struct Policy {
    call_timeout: Option<Duration>,
    retry_after: Option<Duration>,
    attempts_max: Option<u32>,
}

impl Policy {
    fn draw(rng: &mut Rng) -> Self {
        let mut policy = Self::default();
        if rng.below(2) == 0 {
            policy.call_timeout = Some(CALL_TIMEOUT_MIN + Duration::from_millis(rng.below(400)));
        }
        if rng.below(2) == 0 {
            policy.retry_after = Some(rng.span(Duration::from_millis(1)..RETRY_AFTER_MAX));
        }
        if rng.below(2) == 0 {
            policy.attempts_max = Some(1 + u32::try_from(rng.below(5)).unwrap_or(0));
        }
        policy
    }

    fn apply(&self, mut step: Step) -> Step {
        if let Some(timeout) = self.call_timeout {
            step = step.call_timeout(timeout);
        }
        if let Some(backoff) = self.retry_after {
            step = step.retry_after(backoff);
        }
        if let Some(attempts) = self.attempts_max {
            step = step.attempts_max(attempts);
        }
        step
    }
}

impl Settings {
    /// The settings of a node that starts now.
    pub(super) fn at_start(id: NodeId, plan: &Plan, cloud: &Cloud) -> Self {
        let mut rng = Rng::new(plan.seed).fork(id.0).fork(cloud.called.len() as u64);
        Self::draw(plan, &mut rng)
    }

    pub(in crate::txn) fn draw(plan: &Plan, rng: &mut Rng) -> Self {
        let names = ["ip", "disk", "boot", "dns", "catalog", "label"];
        let policies = names.into_iter().map(|name| (name, Policy::draw(rng))).collect();

        let mut settings = Self { policies, vm_limits: Limits::default(), backup_limits: Limits::default() };
        if has_limits(plan) {
            settings.vm_limits = Limits::draw(&["ip", "disk", "boot", "dns"], 3, rng);
            settings.backup_limits = Limits::draw(&["disk", "catalog", "label"], 3, rng);
        }
        settings
    }

    pub(super) fn call_timeout(&self, step: &str) -> Duration {
        self.policies[step].call_timeout.unwrap_or(CALL_TIMEOUT)
    }

    pub(super) fn limits(&self, plan: &str) -> &Limits {
        if plan == "vm" { &self.vm_limits } else { &self.backup_limits }
    }

    fn step(&self, plan: &str, kind: fn(&'static str) -> Step, name: &'static str) -> Step {
        let step = self.policies[name].apply(kind(name));
        self.limits(plan).apply(name, step)
    }

    /// They have the same steps for any settings.
    pub(in crate::txn) fn plans(&self) -> Vec<saga::Plan> {
        vec![self.vm(), self.backup()]
    }

    fn vm(&self) -> saga::Plan {
        let ip = self.step("vm", Step::undoable, "ip");
        let disk = self.step("vm", Step::undoable, "disk").takes("ip");
        let boot = self.step("vm", Step::pivot, "boot").takes("disk");
        let dns = self.step("vm", Step::surely, "dns");

        let vm = saga::Plan::from_input("vm", move |plan, input| {
            let disks = (0..disks(input)?).map(|n| disk.clone().indexed(n));
            Some(plan.stage([ip.clone()]).stage(disks))
        });
        vm.stage([boot]).stage([dns])
    }

    /// It has no pivot, and its indexes descend.
    fn backup(&self) -> saga::Plan {
        let disk = self.step("backup", Step::undoable, "disk");
        let catalog = self.step("backup", Step::undoable, "catalog").takes("disk");
        let label = self.step("backup", Step::undoable, "label").takes("catalog");

        let backup = saga::Plan::from_input("backup", move |plan, input| {
            let disks = (0..disks(input)?).rev().map(|n| disk.clone().indexed(n));
            Some(plan.stage(disks).stage([catalog.clone()]))
        });
        backup.stage([label])
    }
}
