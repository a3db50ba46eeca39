//! Extreme settings of a node with shards.

use quorate_machine::{Lab, NodeId};
use quorate_shards::{
    Layout,
    machine::{Command, Config, Event, Node},
};
use quorate_subjects::extreme_settings::{NODES, Started, Trial, check, start_member};

use crate::bank::Bank;

fn start(lab: &mut Lab<Node>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new::<Bank>(id, NODES);
    let settings = &mut config.settings;
    settings.snapshot_log_bytes_min = 100;

    settings.layout = Layout::Hash(trial.get("layout").unwrap_or(2));
    trial.vary("copies", &mut settings.copies);
    trial.vary("moves_max", &mut settings.moves_max);
    trial.vary("heartbeat", &mut settings.heartbeat);
    trial.vary("election_timeout", &mut settings.election_timeout);
    trial.vary("call_timeout", &mut settings.call_timeout);
    trial.vary("calls_max", &mut settings.calls_max);
    trial.vary("calls_bytes_max", &mut settings.calls_bytes_max);
    trial.vary("snapshot_log_bytes_min", &mut settings.snapshot_log_bytes_min);
    trial.vary("log_bytes_max", &mut settings.log_bytes_max);
    trial.vary("piece_bytes", &mut settings.piece_bytes);

    start_member(lab, id, config, Command::new_cluster())
}

fn commands(_: &Node, number: usize) -> Vec<Command> {
    let account = number as u64;
    vec![Command::read::<Bank>(&account, &()), Command::transact::<Bank>([(account, 1), (1_000, 1)])]
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check(
        start,
        commands,
        |_, _, event| matches!(event, Event::Done { result: Ok(replies), .. } if !replies.is_empty()),
    );
}
