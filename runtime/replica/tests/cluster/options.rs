//! The options that a plan's seed draws for all nodes of a cluster, and the faults that go with them.

use core::time::Duration;

use quorate_machine::{NodeId, Rng, Time};
use quorate_quorum::Voters;
use quorate_raft::Image;
use quorate_sim::{Fault, Loss, NodeSet, Plan, Trigger, Who, harness::pick};

use crate::lab::{founded_image, image_without_id};

/// Leases are safe while no clock runs a third faster than another: (1 + 0.14) / (1 − 0.14) is just below
/// that.
const LEASE_DRIFT_PPM_MAX: u64 = 140_000;

// Each purpose draws from its own stream of the plan's random numbers. The values are arbitrary.
pub(crate) const LIMITS_STREAM: u64 = 0x6c69_6d69;
const OPTIONS_STREAM: u64 = 0x6f70_7473;
const DRIFT_STREAM: u64 = 0x64_7269;
const SLOW_REPLAY_STREAM: u64 = 0x66_6974;

#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is drawn by itself")]
pub(crate) struct Options {
    /// The nodes set `raft.lease_reads`.
    pub(crate) uses_leases: bool,
    /// The driver calls `Durable::expect_checkpoints`.
    pub(crate) expects_checkpoints: bool,
    /// Entries are delivered one by one, and each takes so long that a replay outlasts an election.
    pub(crate) replays_slowly: bool,
    /// The application keeps its state on a disk of its own, and sets `raft.applied`.
    pub(crate) keeps_state: bool,
    /// A joining node is configured with one member, not with all.
    pub(crate) has_one_contact: bool,
    /// The initial members have disks with the id zero, so the cluster begins with positions, and migrates.
    has_old_disks: bool,
    /// The applier of a detached node replies to callers itself, as in a service.
    pub(crate) replies_as_service: bool,
}

impl Options {
    /// The options of a plan. Shrinking a plan may change its seed, so leases are used only if the plan's
    /// clocks allow that.
    pub(crate) fn of(plan: &Plan) -> Self {
        let options = Self::draw(plan.seed);
        let is_in_bound = u64::from(plan.clocks.drift_ppm) <= LEASE_DRIFT_PPM_MAX;
        Self {
            uses_leases: options.uses_leases && is_in_bound && !plan.faults.iter().any(is_clock_jump),
            ..options
        }
    }

    /// The configuration of a node, in a cluster with `initial` initial members.
    pub(crate) fn raft(self, id: NodeId, initial: u8) -> quorate_raft::Config {
        let known = if id.0 > initial.into() && self.has_one_contact { 1 } else { initial };
        let voters = Voters::majority(NodeSet::first(known).iter()).unwrap();
        quorate_raft::Config { lease_reads: self.uses_leases, ..quorate_raft::Config::new(id, voters) }
    }

    /// The first disk of a node, in a cluster with `initial` initial members.
    pub(crate) fn first_image(self, id: NodeId, initial: u8) -> Image {
        let members = NodeSet::first(initial);
        if self.has_old_disks && members.contains(id) {
            image_without_id()
        } else {
            founded_image(id, members.iter())
        }
    }

    fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed).fork(OPTIONS_STREAM);
        let mut one_in = |count| rng.below(count) == 0;
        Self {
            uses_leases: one_in(3),
            expects_checkpoints: one_in(3),
            replays_slowly: one_in(4),
            keeps_state: one_in(4),
            has_one_contact: one_in(2),
            has_old_disks: one_in(3),
            replies_as_service: one_in(2),
        }
    }
}

const fn is_clock_jump((_, fault): &(Trigger, Fault)) -> bool {
    matches!(fault, Fault::Jump { .. })
}

/// Draws Raft's limits. In some clusters the log is often full, and snapshots take several batches.
pub(crate) fn draw_limits(raft: &mut quorate_raft::Config, plan: &Plan, rng: &mut Rng) {
    raft.log_bytes_max = pick(rng, &[600, 3_000, 256 << 20]);
    raft.log_keep_entries = pick(rng, &[0, 2, 1_000]);
    raft.batch_entries_max = pick(rng, &[2, 4_096, 4_096]);
    raft.inflight_messages_max = pick(rng, &[2, 64, 64]);
    raft.inflight_bytes_max = pick(rng, &[200, 8 << 20, 8 << 20]);
    raft.outstanding_max = pick(rng, &[3, 65_536, 65_536]);
    raft.proposal_bytes_max = 200;
    raft.batch_bytes_max = 400;
    raft.snapshot_part_bytes_max = 64;
    raft.outcome_timeout = Duration::from_secs(1);
    if Options::of(plan).replays_slowly {
        raft.batch_entries_max = 1;
        raft.log_bytes_max = pick(rng, &[3_000, 256 << 20]);
    }
}

/// If the plan's seed draws leases, its clocks drift within their bound and never jump.
pub(crate) fn fit_clocks(plan: &mut Plan) {
    if Options::draw(plan.seed).uses_leases {
        plan.faults.retain(|fault| !is_clock_jump(fault));
        let drift_ppm = Rng::new(plan.seed).fork(DRIFT_STREAM).below(LEASE_DRIFT_PPM_MAX + 1);
        plan.clocks.drift_ppm = u32::try_from(drift_ppm).unwrap();
    }
}

/// Fits a plan to the options of its seed.
pub(crate) fn fit(mut plan: Plan) -> Plan {
    fit_clocks(&mut plan);
    let options = Options::of(&plan);
    let mut rng = Rng::new(plan.seed).fork(SLOW_REPLAY_STREAM);
    if options.replays_slowly {
        let step = Duration::from_millis(40 + rng.below(120));
        plan.clocks.lateness = step;
        plan.batching = Duration::ZERO..step;
        // If all nodes restart, the next leader is one that replays.
        for third in [1, 2] {
            let at =
                Trigger::At(Time::ZERO + plan.safety / 3 * third + Duration::from_millis(rng.below(500)));
            let crash = |node| Fault::Crash { who: Who::Node(node), down: step, loss: Loss::All };
            plan.faults.extend(NodeSet::first(plan.nodes).iter().map(|node| (at, crash(node))));
        }
    }

    plan
}
