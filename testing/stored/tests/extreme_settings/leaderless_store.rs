//! The leaderless store.

use quorate_machine::{Lab, NodeId};
use quorate_replication::{
    Seen,
    store::{Command, Config, Copies, Event, Store},
};

use super::{NODES, Started, Trial, Workload, check, payload};

#[derive(Default)]
struct Cluster;

impl Workload for Cluster {
    type Machine = Store;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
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

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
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

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Stored { .. })
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
