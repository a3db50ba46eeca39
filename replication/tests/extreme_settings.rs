//! Extreme settings of the leaderless store.

use quorate_machine::{Lab, NodeId};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Store},
};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, payload};

fn start(lab: &mut Lab<Store>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(id, NODES);
    trial.vary("compare_every", &mut config.compare_every);
    trial.vary("give_up_after", &mut config.give_up_after);
    trial.vary("requests_max", &mut config.requests_max);
    trial.vary("key_bytes_max", &mut config.key_bytes_max);
    trial.vary("value_bytes_max", &mut config.value_bytes_max);
    trial.vary("siblings_max", &mut config.siblings_max);
    trial.vary("sibling_bytes_max", &mut config.sibling_bytes_max);
    trial.vary("bytes_max", &mut config.bytes_max);
    trial.vary("message_bytes_max", &mut config.message_bytes_max);

    lab.start(id, config)?;
    Ok(())
}

fn commands(_: &Store, number: usize) -> Vec<Command> {
    vec![
        Command::Get { key: payload(number), copies: Copies::All, seen: Seen::default() },
        Command::Put {
            key: payload(number % 3),
            value: Some(payload(number)),
            copies: Copies::Majority,
            seen: Seen::default(),
        },
    ]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(start, commands, |_, _, event| matches!(event, Event::Stored { .. }));
}
