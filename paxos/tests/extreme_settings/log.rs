//! The Paxos log.

use quorate_machine::{Lab, NodeId};
use quorate_paxos::{
    Voters,
    log::{Command, Config, Event, Log},
};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, payload, start_member};

fn start(lab: &mut Lab<Log>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(id, Voters::majority(NODES)?);
    config.log_keep_entries = 0; // so that the node that restarts needs a snapshot
    config = config.with_max_message_bytes(trial.get("max_message_bytes").unwrap_or(1 << 20));

    trial.vary("applied", &mut config.applied.0);
    trial.vary("election_timeout", &mut config.election_timeout);
    trial.vary("heartbeat", &mut config.heartbeat);
    trial.vary("disk_timeout", &mut config.disk_timeout);
    trial.vary("outcome_timeout", &mut config.outcome_timeout);
    trial.vary("proposal_bytes_max", &mut config.proposal_bytes_max);
    trial.vary("batch_bytes_max", &mut config.batch_bytes_max);
    trial.vary("batch_entries_max", &mut config.batch_entries_max);
    trial.vary("inflight_bytes_max", &mut config.inflight_bytes_max);
    trial.vary("log_bytes_max", &mut config.log_bytes_max);
    trial.vary("outstanding_max", &mut config.outstanding_max);
    trial.vary("snapshot_part_bytes_max", &mut config.snapshot_part_bytes_max);
    trial.vary("snapshot_parts_max", &mut config.snapshot_parts_max);
    trial.vary("log_keep_entries", &mut config.log_keep_entries);

    start_member(lab, id, config, Command::NewCluster)
}

fn commands(node: &Log, number: usize) -> Vec<Command> {
    vec![
        Command::Propose(payload(number)),
        Command::Read,
        Command::Compact { upto: node.status().committed, state: payload(number) },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Proposed { .. }));
}
