//! The Paxos registers.

use quorate_machine::{Lab, NodeId};
use quorate_paxos::{
    Voters,
    registers::{Command, Config, Event, Registers},
};

use super::{NODES, Started, Trial, Workload, check, payload};

#[derive(Default)]
struct Cluster {
    is_requested: bool,
}

impl Workload for Cluster {
    type Machine = Registers;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config::new(id, Voters::majority(NODES).unwrap());
        trial.vary("resend_after", &mut config.resend_after);
        trial.vary("backoff", &mut config.backoff);
        trial.vary("outcome_timeout", &mut config.outcome_timeout);
        trial.vary("key_bytes_max", &mut config.key_bytes_max);
        trial.vary("value_bytes_max", &mut config.value_bytes_max);
        trial.vary("registers_max", &mut config.registers_max);
        trial.vary("outstanding_max", &mut config.outstanding_max);
        trial.vary("unsynced_max", &mut config.unsynced_max);

        lab.start(id, config)?;
        if !self.is_requested {
            self.is_requested = true;
            lab.submit(id, Command::NewCluster);
        }
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
        // The version rises slowly, so that some swaps succeed and others are stale.
        let version = number as u64 / 12;
        vec![
            Command::Read { key: payload(number) },
            Command::Swap { key: payload(number % 3), version, value: Some(payload(number)) },
        ]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Value { version: 1.., .. })
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
