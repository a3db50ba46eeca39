//! The settings of a node, drawn from the seed of the fault schedule.

use std::time::Duration;

use quorate_machine::{NodeId, Rng};
use quorate_raft::Builder;
use quorate_sim::Plan;
use quorate_txn::saga::{
    Config,
    replicated::{Limits, Settings},
};

use super::orders::{BACKUP, VM};

#[derive(Clone, Debug)]
pub(crate) struct Setup {
    pub(super) seed: u64,
    pub(super) raft: Builder,
    pub(super) limits: Limits,
    /// `None` if the node has no runner.
    pub(super) config: Option<Config>,
    /// After how many entries the node takes a snapshot.
    pub(super) snapshot_every: u64,
    /// The longest time that a read of the log takes.
    pub(super) read_max: Duration,
    /// One of so many entries is written late, and as many are written twice.
    pub(super) late_one_in: u64,
}

pub(super) fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[usize::try_from(rng.below(choices.len() as u64)).expect("an index")]
}

pub(super) fn millis(rng: &mut Rng, max: u64) -> Duration {
    rng.span(Duration::from_micros(1)..Duration::from_millis(max))
}

impl Setup {
    pub(super) fn draw(id: NodeId, plan: &Plan) -> Self {
        let rng = &mut Rng::new(plan.seed).fork(0x5a6a);
        let limits = Limits {
            entry_bytes_max: Limits::ENTRY_BYTES_MIN * pick(rng, &[1, 1, 1, 4]),
            owner_timeout: Duration::from_millis(pick(rng, &[400, 600, 1_200])),
        };
        let settings = draw_settings(rng);

        // One of three nodes may lack its runner, or a script. So each majority can run all sagas.
        let is_odd = id.0 == 1 + rng.below(3) && plan.nodes > 1;
        let plans = match rng.below(4) {
            0 if is_odd => None,
            1 if is_odd => Some(vec![BACKUP.plan()]),
            _ => Some(vec![BACKUP.plan(), VM.plan()]),
        };

        let members = (1..=u64::from(plan.nodes)).map(|id| (NodeId(id), ""));
        let raft = Builder::new(id, members).expect("valid members").without_wal_ids();
        let raft = raft.election_timeout(Duration::from_millis(200)).configure(|config| {
            config.heartbeat = Duration::from_millis(70);
            config.outcome_timeout = Duration::from_millis(300);
            config.proposal_bytes_max = limits.entry_bytes_max;
            config.log_keep_entries = pick(rng, &[0, 0, 16]);
        });

        Self {
            seed: plan.seed,
            raft,
            limits,
            config: plans.map(|plans| settings.config(plans, limits)),
            snapshot_every: pick(rng, &[3, 10, 50]),
            read_max: Duration::from_millis(pick(rng, &[1, 5, 20])),
            late_one_in: pick(rng, &[5, 20, 1_000]),
        }
    }
}

fn draw_settings(rng: &mut Rng) -> Settings {
    let mut settings = Settings::default();
    settings.call_timeout = Duration::from_millis(pick(rng, &[60, 150]));
    settings.retry_after = Duration::from_millis(pick(rng, &[2, 20]));
    settings.attempts_max = pick(rng, &[1, 3, 3, 8]);
    settings.running_max = pick(rng, &[2, 4, 4, 100]);
    settings.sagas_max = pick(rng, &[2, 100, 100]);
    settings.remember_for = Duration::from_millis(pick(rng, &[10, 300, 3_600_000]));
    settings.remember_bytes = pick(rng, &[0, 2_000, 1 << 20]);
    settings.remembered_max = pick(rng, &[2, 100, 100]);
    settings
}
