//! A replica whose state is in a database.

use std::{collections::BTreeMap, mem};

use quorate_machine::{Lab, NodeId};
use quorate_replica::{
    Command, Config, Event,
    detached::{self, Detached},
    persistent::{Applier, Owner, Persistent, initialize},
};

use super::{CommandOf, EventOf, INTERVAL, Started, Trial, Workload, check, raft};
use crate::state_machines::Words;

type Read = fn(&Words);

#[derive(Default)]
struct Cluster {
    /// Each holds the database of its node, which survives a crash.
    appliers: BTreeMap<NodeId, Applier<Words, Read>>,
    is_created: bool,
}

impl Workload for Cluster {
    type Machine = Detached<Persistent<Words>, Read>;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config::new(raft::config(id, trial));
        trial.vary("commands_max", &mut config.commands_max);
        trial.vary("give_up_after", &mut config.give_up_after);
        trial.vary("retry_after", &mut config.retry_after);
        trial.vary("snapshot_log_bytes_min", &mut config.snapshot_log_bytes_min);
        trial.vary("snapshot_piece_bytes", &mut config.snapshot_piece_bytes);

        let settings = &mut config.persistent;
        settings.trailing_log_bytes = trial.get("trailing_log_bytes").unwrap_or(100);
        settings.archive_bytes_max = trial.get("archive_bytes_max").unwrap_or(1 << 30);
        settings.sync_interval = trial.get("sync_interval").unwrap_or(INTERVAL);
        settings.stream_bytes_per_second = trial.get("stream_bytes_per_second").unwrap_or(1 << 20);
        settings.stream_timeout = trial.get("stream_timeout").unwrap_or(INTERVAL);
        settings.backlog_bytes_max = trial.get("backlog_bytes_max").unwrap_or(1 << 30);
        settings.sessions_max = trial.get("sessions_max").unwrap_or(16);

        let previous = self.appliers.remove(&id);
        let words = previous.as_ref().map_or_default(|applier| applier.state().clone());
        let mut state = Persistent::new(words);
        let owner = Owner::new("cluster", id, 1);
        if previous.is_none() {
            initialize(&mut state, &owner).unwrap();
        }

        let applier = Applier::open(state, config, &owner).unwrap();
        lab.start(id, applier.setup())?;
        if !mem::replace(&mut self.is_created, true) {
            lab.submit(id, detached::Command::Ask(Command::NewCluster));
        }
        self.appliers.insert(id, applier);
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<CommandOf<Self>> {
        let commands = [Command::Write(number.to_string()), Command::ReadBarrier, Command::OpenSession];
        commands.map(detached::Command::Ask).into()
    }

    fn is_success(_: NodeId, event: &EventOf<Self>) -> bool {
        matches!(event, detached::Event::Tell(Event::Applied { .. }))
    }

    fn respond(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, event: EventOf<Self>) {
        let detached::Event::Work(job) = event else { return };

        let applier = self.appliers.get_mut(&id).unwrap();
        applier.push(job);
        while let Some(done) = applier.work(lab.now()) {
            lab.submit(id, detached::Command::Done(done));
        }
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
