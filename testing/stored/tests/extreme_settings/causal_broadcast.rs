//! Causal broadcast.

use quorate_machine::{Lab, NodeId};
use quorate_vclock::broadcast::{Broadcast, Command, Config, Event};

use super::{NODES, Started, Trial, Workload, check, payload};

#[derive(Default)]
struct Cluster;

impl Workload for Cluster {
    type Machine = Broadcast;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config::new(id, NODES.into());
        trial.vary("digest_interval", &mut config.digest_interval);
        trial.vary("payload_bytes_max", &mut config.payload_bytes_max);
        trial.vary("batch_bytes_max", &mut config.batch_bytes_max);
        trial.vary("repair_bytes_max", &mut config.repair_bytes_max);
        trial.vary("window_max", &mut config.window_max);
        trial.vary("store_bytes_max", &mut config.store_bytes_max);
        trial.vary("snapshot_bytes_max", &mut config.snapshot_bytes_max);
        trial.vary("members_max", &mut config.members_max);
        trial.vary("origins_max", &mut config.origins_max);

        lab.start(id, config)?;
        Ok(())
    }

    fn commands(node: &Self::Machine, number: usize) -> Vec<Command> {
        vec![
            Command::Broadcast(payload(number)),
            Command::Compact { cut: node.delivered().clone(), state: payload(number) },
        ]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Stable { .. })
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
