//! Extreme settings of the monitor, which must suspect the node that crashes.

use quorate_machine::{Lab, NodeId};
use quorate_phi_detector::{
    Threshold,
    model::Normal,
    monitor::{Command, Config, Duty, Event, Monitor},
};
use quorate_subjects::extreme_settings::{INTERVAL, NODES, Started, Trial, check};

fn start(lab: &mut Lab<Monitor<Normal>>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::for_interval(id, trial.get("interval").unwrap_or(INTERVAL))?;
    config.levels = vec![Threshold::new(trial.get("phi").unwrap_or(8.0))?];
    config.beat = trial.get("beat").or(config.beat);
    config.stall = trial.get("stall").or(config.stall);
    config.unlearned = trial.get("unlearned");
    trial.vary("batch", &mut config.batch);
    trial.vary("peers_max", &mut config.peers_max);
    trial.vary("peers_reserved", &mut config.peers_reserved);
    trial.vary("fires_max", &mut config.fires_max);

    lab.start(id, config)?;
    Ok(())
}

fn commands(_: &Monitor<Normal>, _: usize) -> Vec<Command> {
    NODES.map(|peer| Command::Watch { peer, duty: Duty::Both }).into()
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Reached { peer: NodeId(1), .. }));
}
