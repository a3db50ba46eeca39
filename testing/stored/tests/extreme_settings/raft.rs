//! Raft.

use quorate_machine::{Lab, NodeId};
use quorate_raft::{
    Config, Voters,
    node::{Builder, Command, Event, RaftNode},
};

use super::{NODES, Started, Trial, Workload, check, payload};

/// The state machines that are built on Raft use this too.
pub(super) fn config(id: NodeId, trial: &mut Trial) -> Config {
    let mut config = Config::new(id, Voters::majority(NODES).unwrap());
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

#[derive(Default)]
struct Cluster {
    is_requested: bool,
}

impl Workload for Cluster {
    type Machine = RaftNode;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut builder = Builder::from(config(id, trial)).lease_reads(true);
        if let Some(timeout) = trial.get("builder's election_timeout") {
            builder = builder.election_timeout(timeout);
        }
        if let Some(bytes) = trial.get("max_message_bytes") {
            builder = builder.max_message_bytes(bytes);
        }

        lab.start(id, builder)?;
        if !self.is_requested {
            self.is_requested = true;
            lab.submit(id, Command::NewCluster);
        }
        Ok(())
    }

    fn commands(node: &Self::Machine, number: usize) -> Vec<Command> {
        vec![
            Command::Propose(payload(number)),
            Command::Read,
            Command::Compact { upto: node.status().committed, state: payload(number) },
        ]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Proposed { .. })
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
