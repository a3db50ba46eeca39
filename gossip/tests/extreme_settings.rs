//! Extreme settings of gossip.

use quorate_gossip::{Command, Config, Event, Gossip};
use quorate_machine::{Lab, NodeId};
use quorate_subjects::extreme_settings::{INTERVAL, NODES, Started, Trial, check, payload};

const SEED_NODE: NodeId = NODES[1];

fn start(lab: &mut Lab<Gossip>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(id, id.to_string());
    config.probe_timeout = INTERVAL;
    config.probe_every = 2 * INTERVAL;

    trial.vary("probe_every", &mut config.probe_every);
    trial.vary("probe_timeout", &mut config.probe_timeout);
    trial.vary("gossip_every", &mut config.gossip_every);
    trial.vary("heal_every", &mut config.heal_every);
    trial.vary("forget_after", &mut config.forget_after);
    trial.vary("message_bytes_max", &mut config.message_bytes_max);
    trial.vary("members_max", &mut config.members_max);
    trial.vary("state_bytes_max", &mut config.state_bytes_max);
    trial.vary("fanout", &mut config.fanout);
    trial.vary("indirect_probes", &mut config.indirect_probes);
    trial.vary("suspicion_multiplier", &mut config.suspicion_multiplier);
    config.tombstone_ttl = Some(trial.get("tombstone_ttl").unwrap_or(10 * INTERVAL));

    lab.resolve(|event| if let Event::Contact { id, .. } = event { Some((*id, SEED_NODE)) } else { None });
    lab.start(id, config)?;
    Ok(())
}

fn commands(_: &Gossip, number: usize) -> Vec<Command> {
    let value = if number.is_multiple_of(4) { None } else { Some(payload(number)) };
    vec![
        Command::Join(vec![SEED_NODE.to_string().into()]),
        Command::Tell(payload(number)),
        Command::Set { key: payload(number % 3), value },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, id, event| matches!(event, Event::Told { from, .. } if from != id));
}
