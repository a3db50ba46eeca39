//! Extreme settings of causal broadcast.

use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, payload};
use quorate_vclock::broadcast::{Broadcast, Command, Config, Event};

fn start(lab: &mut Lab<Broadcast>, id: NodeId, trial: &mut Trial) -> Started {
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

fn commands(node: &Broadcast, number: usize) -> Vec<Command> {
    vec![
        Command::Broadcast(payload(number)),
        Command::Compact { cut: node.delivered().clone(), state: payload(number) },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Stable { .. }));
}
