//! Three-phase commit. Its only transaction begins just before its coordinator crashes.

use quorate_machine::{Lab, NodeId};
use quorate_txn::three_phase::{Command, Config, Event, Site};

use super::{INTERVAL, NODES, Started, Trial, Workload, check, payload, run::INTERRUPTED_COMMAND};

#[derive(Default)]
struct Cluster;

impl Workload for Cluster {
    type Machine = Site;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let timeout = trial.get("timeout").unwrap_or(INTERVAL);
        lab.start(id, Config { id, nodes: NODES.into(), timeout })?;
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
        if number == INTERRUPTED_COMMAND {
            vec![Command::Begin(payload(number))]
        } else {
            vec![Command::Vote(true)]
        }
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Finish(_))
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
