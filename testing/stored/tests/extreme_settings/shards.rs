//! A node with shards.

use quorate_machine::{Lab, NodeId};
use quorate_shards::{
    Layout,
    machine::{Command, Config, Event, Node},
};

use super::{NODES, Started, Trial, Workload, check};
use crate::state_machines::Accounts;

#[derive(Default)]
struct Cluster;

impl Workload for Cluster {
    type Machine = Node;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config::new::<Accounts>(id, NODES);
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
        trial.vary("piece_bytes", &mut settings.piece_bytes);

        let is_first_start = lab.disk(id).is_none();
        lab.start(id, config)?;
        if is_first_start && id == NODES[0] {
            lab.submit(id, Command::new_cluster());
        }
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
        let account = number.to_string();
        vec![
            Command::read::<Accounts>(&account, &()),
            Command::transact::<Accounts>([(account, 1), ("bank".into(), -1)]),
        ]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Done { result: Ok(replies), .. } if !replies.is_empty())
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
