//! Faults that are aimed at lost disks. A node is wiped just after it has voted or acknowledged, and the
//! cluster is disturbed while the node requests its barrier and catches up.
//!
//! The *barrier* is an entry that the leader commits at the node's request. The node counts for a quorum
//! again only once it has that entry.

use core::time::Duration;

use quorate_machine::{Chance, Effect, NodeId, Time};
use quorate_raft::{Body, Image, RaftNode, Record, Role};
use quorate_sim::{
    Bounds, Fault, Loss, Node, NodeSet, Plan, Step, StepKind, View, Who,
    generate::{self, Aim},
};

use super::{
    Cluster,
    cluster::{
        Protocol,
        adaptive::{random_delay, random_node, request_change, submit_writes},
    },
};
use crate::plans::{ELECTION_TIMEOUT, HEARTBEAT, allow_for_narrow_links, churn};

impl Cluster {
    /// A plan for five nodes that lose their disks one after another, and rejoin.
    #[doc(hidden)]
    pub fn rejoin_plan(&self, seed: u64) -> Plan {
        let safety = Duration::from_secs(8);
        let bounds =
            Bounds { nodes: 5..=5, disks_lost_max: 0, faults_max: 3, commands_max: 40, safety, ..churn() };
        let mut plan = allow_for_narrow_links(generate::swarm(seed, &bounds));
        if seed % 2 == 0 {
            // Messages from before a loss arrive after it.
            plan.network.replay = Chance::ppm(200_000);
            plan.network.replay_span = 8 * ELECTION_TIMEOUT;
        }

        self.adapt_plan(&mut plan);

        let mut next_wipe = Time::ZERO;
        generate::aimed(self, plan, |view, step, aim| {
            let Some(member) = view.node(step.node).and_then(Node::machine) else { return };
            if member.is_rejoining() {
                disturb_rejoin(view, step, aim, member);
            } else if view.now() >= next_wipe
                && is_worth_forgetting(step, aim)
                && may_wipe(view, aim, step.node)
            {
                wipe(view, aim, step.node);
                next_wipe = view.now() + HEARTBEAT + random_delay(aim, 4 * ELECTION_TIMEOUT);
            }
        })
    }
}

/// The image of an empty WAL, as `Builder::rejoin` changes it.
pub(in crate::raft) fn image_after_loss(stamp: u64) -> Image {
    let mut image = Image::default();
    image.rejoin_if_empty(stamp);
    image
}

/// Whether to wipe the node after this step, so that it forgets what it has just sent. Votes are rare, so
/// they are chosen more often than appends and their acknowledgements.
fn is_worth_forgetting(step: &Step<'_, Cluster>, aim: &mut Aim<'_, Cluster>) -> bool {
    step.effects.iter().any(|effect| {
        let Effect::Send { message, .. } = effect else { return false };
        match message.body {
            Body::Voted { granted: true } | Body::Vote { .. } => aim.rng().below(3) == 0,
            Body::Appended { .. } | Body::Append { .. } => aim.rng().below(32) == 0,
            _ => false,
        }
    })
}

/// A loss that leaves no quorum stops the cluster permanently. That must be safe too, so it is allowed in one
/// of 64 cases.
fn may_wipe(view: &View<'_, Cluster>, aim: &mut Aim<'_, Cluster>, victim: NodeId) -> bool {
    let is_intact = |id: NodeId| {
        let member = view.node(id).and_then(Node::machine);
        id != victim && member.is_some_and(|member| !member.is_rejoining())
    };

    let Some(member) = view.node(victim).and_then(Node::machine) else { return false };
    let keeps_quorum = member.members().voters().has_quorum(is_intact);
    keeps_quorum || aim.rng().below(64) == 0
}

fn wipe(view: &View<'_, Cluster>, aim: &mut Aim<'_, Cluster>, victim: NodeId) {
    // The node's last messages may still be in flight when it returns.
    if aim.rng().below(3) == 0 {
        let from = NodeSet::EMPTY.with(victim);
        let to = NodeSet::EMPTY.with(random_node(aim, NodeSet::first(view.plan().nodes)));
        let span = HEARTBEAT + random_delay(aim, 2 * ELECTION_TIMEOUT);
        if from != to {
            aim.fault(Duration::ZERO, Fault::Clog { from, to, both: false, span });
        }
    }

    let down = Duration::from_millis(1) + random_delay(aim, HEARTBEAT);
    aim.fault(Duration::ZERO, Fault::Wipe { who: Who::Node(victim), down });
}

/// Adds faults and commands when the node starts, and when it accepts its barrier.
fn disturb_rejoin(
    view: &View<'_, Cluster>,
    step: &Step<'_, Cluster>,
    aim: &mut Aim<'_, Cluster>,
    member: &RaftNode,
) {
    let begins_incarnation = step
        .effects
        .iter()
        .any(|effect| matches!(effect, Effect::Persist { record: Record::Incarnation(_), .. }));
    if !begins_incarnation {
        return;
    }

    let is_admitted = matches!(step.kind, StepKind::Receive(_));
    if is_admitted && aim.rng().below(2) == 0 {
        let delay = random_delay(aim, view.plan().disk.sync.end * 2);
        let down = Duration::from_millis(1);
        aim.fault(delay, Fault::Crash { who: Who::Node(member.status().id), down, loss: Loss::Suffix });
    }

    let leads = |node: &&Node<Cluster>| node.machine().is_some_and(|member| member.role() == Role::Leader);
    let Some(leader) = view.nodes().iter().find(leads).map(Node::id) else { return };
    let delay = random_delay(aim, HEARTBEAT);
    let span = ELECTION_TIMEOUT + random_delay(aim, 3 * ELECTION_TIMEOUT);

    match aim.rng().below(6) {
        0 | 1 => aim.disturb(delay, leader, span),
        2 => {
            let other = random_node(aim, NodeSet::first(view.plan().nodes));
            aim.disturb(delay, other, span);
        }
        3 => request_change(aim, leader),
        _ => submit_writes(aim, delay, step.node, 2),
    }
}
