//! Plans that begin with empty write-ahead logs (WALs), and lose some of them during and after the first start.
//!
//! Every start requests a new cluster. Node 1 keeps its WAL, so no second cluster is legal. Other plans begin with WALs
//! that have the id zero.

use core::time::Duration;

use quorate_machine::{Chance, Effect, NodeId, Rng, Time};
use quorate_paxos::{
    identity::{Identity, Stage, WalId},
    registers::{Body, Record},
};
use quorate_sim::{Fault, Invariant, Node, Plan, Step, Trigger, View, Who};

use super::Cluster;
use crate::streams;

/// The upper half of the seeds that select them. The shared properties draw any seed, and need WALs that have their ids.
const LOST_WALS: u64 = 1 << 61;

pub(super) const fn are_lost(plan: &Plan) -> bool {
    plan.seed >> 32 == LOST_WALS >> 32
}

/// The upper half of the seeds whose WALs have the id zero.
const UPGRADED: u64 = 1 << 60;

pub(super) const fn are_upgraded(plan: &Plan) -> bool {
    plan.seed >> 32 == UPGRADED >> 32
}

/// An ordinary plan for a cluster that a release before 0.2 has started once.
pub fn upgraded_plan(seed: u64) -> Plan {
    super::plan(UPGRADED | (seed & 0xffff_ffff))
}

pub fn plan(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::WALS_PLAN);
    let mut plan = super::plan(LOST_WALS | (seed & 0xffff_ffff));
    if rng.below(2) == 0 {
        // Messages of the first start, and of lost WALs, arrive again much later.
        plan.network.replay = Chance::ppm(200_000);
        plan.network.replay_span = plan.safety;
    }

    plan.faults.retain(|(_, fault)| !matches!(fault, Fault::Wipe { .. }));
    for node in (2..=u64::from(plan.nodes)).map(NodeId) {
        let trigger = match rng.below(8) {
            0 => Trigger::AfterPersist { node, nth: 1 + rng.below(8) },
            1 | 2 => Trigger::AfterSend { node, nth: 1 + rng.below(200) },
            3 => Trigger::At(Time::ZERO + plan.safety / 2),
            _ => continue,
        };
        let down = Duration::from_millis(1 + rng.below(100));
        plan.faults.push((trigger, Fault::Wipe { who: Who::Node(node), down }));
    }
    plan
}

/// There is one cluster, and only the WALs that have created it send requests, respond, promise or vote.
#[derive(Default)]
pub(super) struct OnlyInitialWalsCount {
    first: Option<Identity>,
}

impl Invariant<Cluster> for OnlyInitialWalsCount {
    fn name(&self) -> &'static str {
        "only the initial WALs count"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(registers) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        let identity = registers.identity();
        if identity.stage == Stage::Admitted {
            let first = self.first.get_or_insert_with(|| identity.clone());
            let is_initial = identity.own.wal == WalId::ZERO || first.initial.contains(&identity.own);
            if first.cluster == identity.cluster && is_initial {
                return Ok(());
            }
            return Err(format!("{identity:?} is admitted after {first:?}"));
        }

        let takes_part = step.effects.iter().any(|effect| match effect {
            Effect::Send { message, .. } => !matches!(message.body, Body::Hello(_)),
            Effect::Persist { record, .. } => matches!(record, Record::Promise { .. } | Record::Vote { .. }),
            Effect::Emit(_) => false,
        });
        if takes_part { Err(format!("{identity:?} takes part before its admission")) } else { Ok(()) }
    }
}

/// No other node can start from a copy of a WAL that has run, even if that has the id zero.
pub(super) struct CopiesAreRejected;

impl Invariant<Cluster> for CopiesAreRejected {
    fn name(&self) -> &'static str {
        "a WAL rejects another node"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(disk) = view.node(step.node).map(Node::image) else { return Ok(()) };
        // The earlier release has recorded the first start.
        let has_run = disk.incarnation > 1;
        let owner = disk.identity.as_ref().map(|identity| identity.own.node);
        if has_run && owner != Some(step.node) {
            return Err(format!("the WAL of {} has the owner {owner:?}", step.node));
        }
        Ok(())
    }
}
