//! The simulations that measure the speed of quorate-sim: the example register and a Raft cluster, as in their
//! tests.

use core::time::Duration;

use quorate_machine::{Chance, NodeId, Time};
use quorate_sim::{DiskPlan, NetworkPlan, Plan, PlannedCommand};
pub use quorate_subjects::{raft as cluster, register, toy};

/// Five nodes, a network that loses and duplicates 2 % of the messages, and a client that writes all the time.
pub fn long_toy(commands: u32) -> Plan {
    let micros = Duration::from_micros;
    Plan {
        seed: 1,
        nodes: 5,
        network: NetworkPlan {
            latency: micros(100)..micros(500),
            loss: Chance::ppm(20_000),
            duplication: Chance::ppm(20_000),
            ..NetworkPlan::default()
        },
        disk: DiskPlan { sync: micros(100)..micros(300), ..DiskPlan::default() },
        safety: micros(1_000) * commands,
        commands: (0..commands)
            .map(|k| PlannedCommand { at: Time::ZERO + micros(1_000) * k, node: NodeId(1), k: k.into() })
            .collect(),
        ..Plan::default()
    }
}

/// Three Raft nodes on the network of [`long_toy`]. Each has a client that proposes or reads, and writes
/// checkpoints.
pub fn long_raft(commands: u32) -> Plan {
    let Plan { network, disk, .. } = long_toy(0);
    let every = Duration::from_millis(2);
    Plan {
        // With this seed, applications take a snapshot every twelve entries, and limits are wide.
        seed: 1_549,
        nodes: 3,
        network,
        disk: DiskPlan { checkpoint_every: 64, ..disk },
        safety: every * commands,
        commands: (0..commands)
            .map(|k| PlannedCommand {
                at: Time::ZERO + every * k,
                node: NodeId(1 + u64::from(k % 3)),
                k: k.into(),
            })
            .collect(),
        ..Plan::default()
    }
}
