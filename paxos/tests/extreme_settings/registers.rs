//! The Paxos registers.

use quorate_machine::{Lab, NodeId};
use quorate_paxos::{
    Voters,
    registers::{Command, Config, Event, Registers},
};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, payload, start_member};

fn start(lab: &mut Lab<Registers>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(id, Voters::majority(NODES)?);
    trial.vary("resend_after", &mut config.resend_after);
    trial.vary("backoff", &mut config.backoff);
    trial.vary("outcome_timeout", &mut config.outcome_timeout);
    trial.vary("key_bytes_max", &mut config.key_bytes_max);
    trial.vary("value_bytes_max", &mut config.value_bytes_max);
    trial.vary("registers_max", &mut config.registers_max);
    trial.vary("outstanding_max", &mut config.outstanding_max);
    trial.vary("unsynced_max", &mut config.unsynced_max);

    start_member(lab, id, config, Command::NewCluster)
}

fn commands(_: &Registers, number: usize) -> Vec<Command> {
    // The version rises slowly, so that some swaps succeed and others are stale.
    let version = number as u64 / 12;
    vec![
        Command::Read { key: payload(number) },
        Command::Swap { key: payload(number % 3), version, value: Some(payload(number)) },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Value { version: 1.., .. }));
}
