//! Each numeric setting of a state machine, at 0, 1 and its maximum. Either it is rejected with an error,
//! or three nodes run a workload with a crash, a restart and message loss, and none panics or spins.

mod run;
mod trial;

use std::{error::Error, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, Machine, NodeId};

pub use self::{run::INTERRUPTED_COMMAND, trial::Trial};
use self::{run::count_successes, trial::Extreme};

pub const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
pub const INTERVAL: Duration = Duration::from_millis(100);

pub type Started = Result<(), Box<dyn Error>>;
type Handle<'a, M> = dyn Fn(&mut Lab<M>, NodeId, <M as Machine>::Event) -> bool + 'a;

/// The arguments of [`check`].
struct Workload<'a, M: Durable> {
    start: &'a dyn Fn(&mut Lab<M>, NodeId, &mut Trial) -> Started,
    commands: fn(&M, usize) -> Vec<M::Command>,
    handle: &'a Handle<'a, M>,
}

/// Tries each setting alone at each extreme, and then many together.
///
/// - `start` starts a node, unless its settings are rejected. It must ask the trial for each numeric setting.
/// - `commands` returns the next commands for a node. Its number counts from 0 in each run.
/// - `handle` responds to an event as an application would, and returns whether the event shows useful work.
pub fn check<M: Durable>(
    start: impl Fn(&mut Lab<M>, NodeId, &mut Trial) -> Started,
    commands: fn(&M, usize) -> Vec<M::Command>,
    handle: impl Fn(&mut Lab<M>, NodeId, M::Event) -> bool,
) {
    let workload = &Workload { start: &start, commands, handle: &handle };
    let mut ordinary = Trial::default();
    assert!(count_successes(workload, &mut ordinary) > 0, "nothing succeeds with ordinary settings");

    let mut successes = 0;
    for setting in &ordinary.settings {
        for extreme in Extreme::ALL {
            successes += count_successes(workload, &mut ordinary.with(setting, extreme));
        }
    }
    assert!(successes > 0, "nothing succeeds with any extreme setting");

    // Extreme timers and thresholds stop most work, so the limits are also combined without them.
    let all = Vec::from_iter(ordinary.settings);
    let limits = all.iter().copied().filter(|setting| setting.ends_with("_max")).collect();
    for settings in [all, limits] {
        run_together(workload, &settings, &[Extreme::Zero, Extreme::One]);
        run_together(workload, &settings, &[Extreme::One]);
        run_together(workload, &settings, &[Extreme::Largest, Extreme::Larger, Extreme::Large]);
    }
}

/// Runs with each setting at the first of these extremes that is accepted together with the others.
fn run_together<M: Durable>(workload: &Workload<'_, M>, settings: &[&'static str], extremes: &[Extreme]) {
    let mut accepted = Trial::default();

    // A value may be accepted only after a later setting has changed, so each gets a second turn.
    for setting in settings.repeat(2) {
        for extreme in extremes {
            let mut trial = accepted.with(setting, *extreme);
            if (workload.start)(&mut Lab::new(), NODES[0], &mut trial).is_ok() {
                accepted = trial;
                break;
            }
        }
    }

    count_successes(workload, &mut accepted);
}

/// Starts a node. At the first start of the first node, it also submits the command that creates the cluster.
pub fn start_member<M: Durable<Error: Error + 'static>>(
    lab: &mut Lab<M>,
    id: NodeId,
    config: M::Config,
    new_cluster: M::Command,
) -> Started {
    let is_first_start = lab.disk(id).is_none();
    lab.start(id, config)?;
    if is_first_start && id == NODES[0] {
        lab.submit(id, new_cluster);
    }
    Ok(())
}

/// The settings of Raft, also for the state machines that are built on it.
#[cfg(feature = "raft")]
pub fn raft_config(id: NodeId, trial: &mut Trial) -> quorate_raft::Config {
    let mut config = quorate_raft::Config::new(id, quorate_raft::Voters::majority(NODES).unwrap());
    config.log_keep_entries = 0; // so that the node that restarts needs a snapshot

    trial.vary("applied", &mut config.applied.0);
    trial.vary("election_timeout", &mut config.election_timeout);
    trial.vary("heartbeat", &mut config.heartbeat);
    trial.vary("disk_timeout", &mut config.disk_timeout);
    trial.vary("outcome_timeout", &mut config.outcome_timeout);
    trial.vary("proposal_bytes_max", &mut config.proposal_bytes_max);
    trial.vary("batch_bytes_max", &mut config.batch_bytes_max);
    trial.vary("batch_entries_max", &mut config.batch_entries_max);
    trial.vary("inflight_messages_max", &mut config.inflight_messages_max);
    trial.vary("inflight_bytes_max", &mut config.inflight_bytes_max);
    trial.vary("log_bytes_max", &mut config.log_bytes_max);
    trial.vary("outstanding_max", &mut config.outstanding_max);
    trial.vary("snapshot_part_bytes_max", &mut config.snapshot_part_bytes_max);
    trial.vary("snapshot_parts_max", &mut config.snapshot_parts_max);
    trial.vary("log_keep_entries", &mut config.log_keep_entries);
    config
}

/// Some payloads fit even a limit of 0 or 1 bytes.
pub fn payload(number: usize) -> Bytes {
    const SIZES: [usize; 5] = [0, 1, 2, 30, 300];
    vec![b'x'; SIZES[number % SIZES.len()]].into()
}
