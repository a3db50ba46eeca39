//! Each numeric setting of each state machine, at 0, 1 and its maximum. Either it is rejected with an error,
//! or three nodes run a workload with a crash, a restart and message loss, and none panics or spins.

mod run;
mod trial;

// Each of these has the `Workload` of one state machine.
mod causal_broadcast;
mod failure_monitor;
mod gossip;
mod key_value_store;
mod leaderless_store;
mod on_leader;
mod paxos_log;
mod paxos_registers;
mod persistent_replica;
mod raft;
mod sagas;
mod shards;
mod three_phase_commit;
mod two_phase_commit;

use std::{error::Error, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, Machine, NodeId};

use self::{
    run::count_successes,
    trial::{Extreme, Trial},
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const INTERVAL: Duration = Duration::from_millis(100);

type Started = Result<(), Box<dyn Error>>;
type CommandOf<W> = <<W as Workload>::Machine as Machine>::Command;
type EventOf<W> = <<W as Workload>::Machine as Machine>::Event;

/// How to start and use a state machine.
trait Workload: Default {
    type Machine: Durable;

    /// Starts a node, unless its settings are rejected. It must ask the trial for each numeric setting.
    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started;

    /// The next commands for this node. `number` counts from 0 in each run.
    fn commands(node: &Self::Machine, number: usize) -> Vec<CommandOf<Self>>;

    /// Whether this event shows that the cluster has done useful work.
    fn is_success(id: NodeId, event: &EventOf<Self>) -> bool;

    /// Responds to an event as an application would.
    fn respond(&mut self, _: &mut Lab<Self::Machine>, _: NodeId, _: EventOf<Self>) {}
}

/// Tries each setting alone at each extreme, and then many together.
fn check<W: Workload>() {
    let mut ordinary = Trial::default();
    assert!(count_successes::<W>(&mut ordinary) > 0, "nothing succeeds with ordinary settings");

    let mut successes = 0;
    for setting in &ordinary.settings {
        for extreme in Extreme::ALL {
            successes += count_successes::<W>(&mut ordinary.with(setting, extreme));
        }
    }
    assert!(successes > 0, "nothing succeeds with any extreme setting");

    // Extreme timers and thresholds stop most work, so the limits are also combined without them.
    let all = Vec::from_iter(ordinary.settings);
    let limits = all.iter().copied().filter(|setting| setting.ends_with("_max")).collect();
    for settings in [all, limits] {
        run_together::<W>(&settings, &[Extreme::Zero, Extreme::One]);
        run_together::<W>(&settings, &[Extreme::One]);
        run_together::<W>(&settings, &[Extreme::Largest, Extreme::Larger, Extreme::Large]);
    }
}

/// Runs with each setting at the first of these extremes that is accepted together with the others.
fn run_together<W: Workload>(settings: &[&'static str], extremes: &[Extreme]) {
    let mut accepted = Trial::default();

    // A value may be accepted only after a later setting has changed, so each gets a second turn.
    for setting in settings.repeat(2) {
        for extreme in extremes {
            let mut trial = accepted.with(setting, *extreme);
            if W::default().start(&mut Lab::new(), NODES[0], &mut trial).is_ok() {
                accepted = trial;
                break;
            }
        }
    }

    count_successes::<W>(&mut accepted);
}

/// Some payloads fit even a limit of 0 or 1 bytes.
fn payload(number: usize) -> Bytes {
    const SIZES: [usize; 5] = [0, 1, 2, 30, 300];
    vec![b'x'; SIZES[number % SIZES.len()]].into()
}
