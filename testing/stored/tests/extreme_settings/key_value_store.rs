//! The example store, which passes its settings on to a `Replica`.

use core::mem;

use quorate_kv::{
    Operation, Query,
    core::{Command, Config, Core, Event},
};
use quorate_machine::{Lab, NodeId};

use super::{Started, Trial, Workload, check, payload, raft};

#[derive(Default)]
struct Cluster {
    is_created: bool,
}

impl Workload for Cluster {
    type Machine = Core;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config { snapshot_log_bytes_min: 100, ..Config::new(raft::config(id, trial)) };
        trial.vary("memory_bytes_max", &mut config.memory_bytes_max);
        trial.vary("commands_max", &mut config.commands_max);
        trial.vary("give_up_after", &mut config.give_up_after);
        trial.vary("retry_after", &mut config.retry_after);
        trial.vary("snapshot_log_bytes_min", &mut config.snapshot_log_bytes_min);
        trial.vary("snapshot_piece_bytes", &mut config.snapshot_piece_bytes);

        lab.start(id, config)?;
        if !mem::replace(&mut self.is_created, true) {
            lab.submit(id, Command::NewCluster);
        }
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
        vec![
            Command::Read { at_ms: 1, queries: vec![Query::Get { key: payload(number) }] },
            Command::Write {
                at_ms: 1,
                operations: vec![Operation::Increment { key: payload(number), by: 1 }],
            },
        ]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Answered { replies, .. } if !replies.is_empty())
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
