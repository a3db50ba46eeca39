//! Two-phase commit.

use quorate_machine::{Lab, NodeId};
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Vote};

use super::{NODES, Started, Trial, Workload, check, payload};

#[derive(Default)]
struct Cluster;

impl Workload for Cluster {
    type Machine = Commit;

    fn start(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, trial: &mut Trial) -> Started {
        let mut config = Config::new(id);
        trial.vary("vote_timeout", &mut config.vote_timeout);
        trial.vary("resend_after", &mut config.resend_after);
        trial.vary("share_bytes_max", &mut config.share_bytes_max);
        trial.vary("open_max", &mut config.open_max);

        lab.start(id, config)?;
        if lab.node(id).is_some_and(|node| node.wal().is_none()) {
            lab.submit(id, Command::CreateWal);
        }
        Ok(())
    }

    fn commands(_: &Self::Machine, number: usize) -> Vec<Command> {
        let participants = &NODES[number % NODES.len()..];
        let shares = participants.iter().map(|id| (*id, payload(number))).collect();
        vec![Command::Begin { shares }]
    }

    fn is_success(_: NodeId, event: &Event) -> bool {
        matches!(event, Event::Decided { outcome: Outcome::Commit, .. })
    }

    fn respond(&mut self, lab: &mut Lab<Self::Machine>, id: NodeId, event: Event) {
        if let Event::Prepare { txn, .. } = event {
            lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
        } else if let Event::Finish { txn, .. } = event {
            lab.submit(id, Command::Done { txn });
        }
    }
}

#[test]
fn settings_are_rejected_or_cause_no_panic() {
    check::<Cluster>();
}
