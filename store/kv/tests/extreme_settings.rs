//! Extreme settings of the store, which passes its settings on to a `Replica`.

use quorate_kv::{
    Operation, Query,
    core::{Command, Config, Core, Event},
};
use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{Started, Trial, check, payload, raft_config, start_member};

fn start(lab: &mut Lab<Core>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config { snapshot_log_bytes_min: 100, ..Config::new(raft_config(id, trial)) };
    trial.vary("memory_bytes_max", &mut config.memory_bytes_max);
    trial.vary("commands_max", &mut config.commands_max);
    trial.vary("give_up_after", &mut config.give_up_after);
    trial.vary("retry_after", &mut config.retry_after);
    trial.vary("snapshot_log_bytes_min", &mut config.snapshot_log_bytes_min);
    trial.vary("snapshot_piece_bytes", &mut config.snapshot_piece_bytes);

    start_member(lab, id, config, Command::NewCluster)
}

fn commands(_: &Core, number: usize) -> Vec<Command> {
    vec![
        Command::Read { at_ms: 1, queries: vec![Query::Get { key: payload(number) }] },
        Command::Write { at_ms: 1, operations: vec![Operation::Increment { key: payload(number), by: 1 }] },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(
        start,
        commands,
        |_, _, event| matches!(event, Event::Answered { replies, .. } if !replies.is_empty()),
    );
}
