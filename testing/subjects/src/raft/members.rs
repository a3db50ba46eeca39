//! A Raft cluster with membership changes while clients write and read.

#[path = "../cluster/mod.rs"]
mod cluster;
mod commands;
#[path = "elections.rs"]
mod elections;
#[path = "invariants.rs"]
mod invariants;
mod joint;
mod learners;
pub(super) mod leases;
mod marks;
#[path = "reads.rs"]
mod reads;

use core::time::Duration;

use quorate_machine::{NodeId, Rng};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Command, Config, Event, Image, Index, RaftNode};
use quorate_sim::{Invariant, Plan, View};

pub use self::cluster::Service;
use self::cluster::{Protocol, adaptive::Stage};
use super::cluster::Protocol as _;
use crate::raft_spec::{self, Report, Settings};

/// The interface of the replicated log, for the files that several clusters share.
mod api {
    use quorate_machine::NodeId;
    use quorate_sim::View;

    pub(super) use super::super::api::{
        Command, Config, Entry, Event, Image, Index, Log, LogId, Payload, Record, Refusal, Role, Setup,
        Status, Term, compaction, id_of, number, rejection, setup, term, term_at, term_of,
    };

    /// Whether the entry is a membership, which is neither a no-op nor a proposal.
    pub(super) fn names_voters(entry: &Entry) -> bool {
        !entry.payload.is_empty() && entry.payload.data().is_none()
    }

    pub(super) fn uses_leases(plan: &quorate_sim::Plan) -> bool {
        super::leases::are_used(plan)
    }

    pub(super) fn has_quorum(
        log: &Log,
        _: &View<'_, super::Cluster>,
        is_in: impl Fn(NodeId) -> bool,
    ) -> bool {
        log.members().voters().has_quorum(is_in)
    }
}

/// The initial members are the first three nodes.
const INITIAL_MEMBERS: u64 = 3;

/// Raft with one register service per node. Clients also add, remove and replace members, and make leaders
/// step down.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

/// [`five_nodes`](crate::plans::five_nodes), half of them for leases: their clocks do not jump, and drift up
/// to the limit.
pub fn plan(seed: u64) -> Plan {
    let mut plan = crate::plans::five_nodes(seed);
    Cluster.adapt_plan(&mut plan);
    plan
}

/// Plans that all use leases, and are hard on them.
pub fn lease_plan(seed: u64) -> Plan {
    let mut rng = Rng::new(seed);
    let mut lease_seed = rng.draw();
    while !leases::are_selected_by(lease_seed) {
        lease_seed = rng.draw();
    }

    let mut plan = plan(lease_seed);
    leases::add_stress(&mut plan);
    plan
}

/// Whether this is a joining node that is started with only one of the initial members.
const fn has_one_contact(id: NodeId, plan: &Plan) -> bool {
    id.0 > INITIAL_MEMBERS && (plan.seed / 8).is_multiple_of(2)
}

/// The nodes that are up and know who the members are, or once were. A joining node knows only its contacts
/// at first.
fn informed<'a>(view: &View<'a, Cluster>) -> impl Iterator<Item = &'a RaftNode> {
    let up = view.nodes().iter().filter_map(|node| Some((node.id(), node.machine()?)));
    up.filter(|(id, member)| id.0 <= INITIAL_MEMBERS || member.members().at() > Index::ZERO)
        .map(|(_, member)| member)
}

pub(super) fn config(id: NodeId, plan: &Plan, applied: Index) -> Config {
    Cluster.configure(id, plan, applied)
}

pub(super) fn adapt_plan(plan: &mut Plan) {
    Cluster.adapt_plan(plan);
}

impl Protocol for Cluster {
    fn configure(&self, id: NodeId, plan: &Plan, applied: Index) -> Config {
        let initial_count = INITIAL_MEMBERS.min(u64::from(plan.nodes));
        let contact = 1 + plan.seed / 16 % initial_count;
        let ids = if has_one_contact(id, plan) { contact..=contact } else { 1..=initial_count };
        let voters = ids.map(NodeId);
        let raft = super::Cluster.configure(id, plan, applied);

        Config {
            voters: Voters::majority(voters).expect("distinct ids"),
            // A snapshot chunk and a proposal must be large enough for the member list.
            snapshot_part_bytes_max: 200,
            proposal_bytes_max: 200,
            log_bytes_max: raft.log_bytes_max.max(1_500),
            lease_reads: leases::are_used(plan),
            ..raft
        }
    }

    fn expects_checkpoints(seed: u64) -> bool {
        seed.is_multiple_of(3)
    }

    fn vary_settings(builder: Builder, plan: &Plan, seed: u64) -> Builder {
        leases::vary_settings(builder, plan, seed)
    }

    fn election_timeout_max(plan: &Plan) -> Duration {
        leases::election_timeout_max(plan)
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        super::are_equivalent(checkpoint, records)
    }

    fn voters_of<'a>(&self, config: &'a mut Config) -> Option<&'a mut Voters> {
        Some(&mut config.voters)
    }

    fn deciding_voters(&self, view: &View<'_, Self>) -> Option<Voters> {
        let core = view.core();
        let up = || informed(view);
        let can_decide = |voters: &Voters| voters.has_quorum(|id| core.contains(id));
        // A removed leader may keep an uncommitted membership forever, at a higher index than the real one.
        let latest = up().max_by_key(|member| (member.status().last.term, member.members().at()))?;
        up().all(|member| can_decide(member.members().voters())).then(|| latest.members().voters().clone())
    }

    fn protocol_invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let settings = |plan: &Plan| Settings { voters: INITIAL_MEMBERS.min(plan.nodes.into()) };
        let spec = vec![raft_spec::invariant::<Self>(settings, |member| member, |event| Report::of(event))];

        let rules = [
            spec,
            invariants::all(),
            elections::all(),
            reads::all(),
            learners::all(),
            leases::all(),
            joint::all(),
        ];
        rules.into_iter().flatten().collect()
    }

    fn changes_members(&self) -> bool {
        true
    }

    fn random_membership_change(&self, rng: &mut Rng) -> Option<Command> {
        match rng.below(64) {
            0..6 => Some(commands::any_change(rng)),
            6 => Some(commands::any_transfer(rng)),
            _ => None,
        }
    }

    /// When a membership is committed, asks for one in which this node votes. It may just have been removed
    /// or demoted.
    fn react(event: &Event, node: NodeId, rng: &mut Rng) -> Option<Command> {
        let Event::Committed { entries, .. } = event else { return None };
        let reacts = entries.iter().any(api::names_voters) && rng.below(3) == 0;
        reacts.then(|| commands::change_with_voter(node, rng))
    }

    fn correct(event: &Event) -> Option<Command> {
        let Event::Rejected { error, .. } = event else { return None };
        commands::correct(&error.command, error.reason)
    }

    fn adapt_plan(&self, plan: &mut Plan) {
        if leases::are_selected_by(plan.seed) {
            leases::allow(plan);
        }
    }

    fn stage(&self, member: &RaftNode) -> Stage {
        Stage {
            membership: member.members().at(),
            is_settled: member.are_members_settled(),
            is_joint: member.members().voters().is_joint(),
            is_transferring: member.status().is_transferring,
        }
    }

    fn unfinished_change(&self, leader: &RaftNode) -> Option<(Voters, Vec<NodeId>)> {
        let members = leader.members();
        if !members.are_changing() {
            return None;
        }
        Some((Voters::majority(members.target()).expect("distinct ids"), members.joining().collect()))
    }

    fn messages_per_heartbeat(&self) -> Option<u32> {
        Some(super::MESSAGES_PER_HEARTBEAT + 1) // the promise for a lease
    }

    fn uncommitted_bytes(&self, member: &RaftNode, plan: &Plan) -> Option<(usize, usize)> {
        let limit = self.configure(NodeId(1), plan, Index::ZERO).log_bytes_max;
        Some((super::uncommitted_bytes(member), limit))
    }

    fn learners(&self, leader: &RaftNode) -> Vec<NodeId> {
        leader.members().learners().iter().copied().collect()
    }

    fn first_image(&self, id: NodeId, plan: &Plan) -> Image {
        super::founded_image(id, INITIAL_MEMBERS.min(plan.nodes.into()))
    }
}
