//! A replica whose state is in a database.
#![expect(clippy::disallowed_types, reason = "the starts and the events of a node share its database")]

use std::{cell::RefCell, collections::BTreeMap};

use quorate_machine::{Lab, Machine, NodeId};
use quorate_replica::{
    Command, Config, Event,
    detached::{self, Detached},
    persistent::{Applier, Owner, Persistent, initialize},
};
use quorate_subjects::extreme_settings::{INTERVAL, Started, Trial, check, raft_config, start_member};

use crate::ledger::Ledger;

type Read = fn(&Ledger);
type Node = Detached<Persistent<Ledger>, Read>;
/// Each holds the database of its node, which survives a crash.
type Appliers = BTreeMap<NodeId, Applier<Ledger, Read>>;

fn start(appliers: &mut Appliers, lab: &mut Lab<Node>, id: NodeId, trial: &mut Trial) -> Started {
    let mut config = Config::new(raft_config(id, trial));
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

    let is_new = lab.disk(id).is_none();
    let mut state = Persistent::new(if is_new { Ledger::default() } else { appliers[&id].state().clone() });
    let owner = Owner::new("cluster", id, 1);
    if is_new {
        initialize(&mut state, &owner).unwrap();
    }

    let applier = Applier::open(state, config, &owner).unwrap();
    start_member(lab, id, applier.setup(), detached::Command::Ask(Command::NewCluster))?;
    appliers.insert(id, applier);
    Ok(())
}

fn commands(_: &Node, number: usize) -> Vec<<Node as Machine>::Command> {
    let commands =
        [Command::Write((number as u64, String::new())), Command::ReadBarrier, Command::OpenSession];
    commands.map(detached::Command::Ask).into()
}

fn handle(appliers: &mut Appliers, lab: &mut Lab<Node>, id: NodeId, event: <Node as Machine>::Event) -> bool {
    let detached::Event::Work(job) = event else {
        return matches!(event, detached::Event::Tell(Event::Applied { .. }));
    };

    let applier = appliers.get_mut(&id).unwrap();
    applier.push(job);
    while let Some(done) = applier.work(lab.now()) {
        lab.submit(id, detached::Command::Done(done));
    }
    false
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    let appliers = RefCell::default();
    check(
        |lab, id, trial| start(&mut appliers.borrow_mut(), lab, id, trial),
        commands,
        |lab, id, event| handle(&mut appliers.borrow_mut(), lab, id, event),
    );
}
