//! Three-phase commit. Its only transaction begins just before its coordinator crashes.

use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{
    INTERRUPTED_COMMAND, INTERVAL, NODES, Started, Trial, check, payload,
};
use quorate_txn::three_phase::{Command, Config, Event, Site};

fn start(lab: &mut Lab<Site>, id: NodeId, trial: &mut Trial) -> Started {
    let timeout = trial.get("timeout").unwrap_or(INTERVAL);
    lab.start(id, Config { id, nodes: NODES.into(), timeout })?;
    Ok(())
}

fn commands(_: &Site, number: usize) -> Vec<Command> {
    if number == INTERRUPTED_COMMAND {
        vec![Command::Begin(payload(number))]
    } else {
        vec![Command::Vote(true)]
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Finish(_)));
}
