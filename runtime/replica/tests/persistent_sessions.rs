//! The sessions of a persistent state machine, on a single node.

use std::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_replica::{
    Command, Event, Failure, detached,
    persistent::{Applier, Owner, Persistent, initialize},
};

use crate::{
    databases::{LedgerQuery, Node, TICK, config},
    lab::started_lab,
    ledger::Ledger,
};

const ID: NodeId = NodeId(1);

/// A node that keeps two sessions.
struct SingleNode {
    lab: Lab<Node>,
    applier: Applier<Ledger, LedgerQuery>,
}

impl SingleNode {
    fn new() -> Self {
        let mut config = config(ID);
        let owner = Owner::new("test", ID, 1);
        config.raft.voters = Voters::majority([ID]).unwrap();
        config.persistent.sessions_max = 2;
        let mut ledger = Persistent::new(Ledger::default());
        initialize(&mut ledger, &owner).unwrap();

        let applier = Applier::open(ledger, config, &owner).unwrap();
        let mut lab = started_lab(1, &[ID], |_| applier.setup());
        lab.run(Duration::from_secs(1));
        Self { lab, applier }
    }

    /// Submits a command, and returns the id of the new session or the reply.
    fn submit(&mut self, command: Command<(u64, String), LedgerQuery>) -> Result<u64, Failure> {
        self.lab.submit(ID, detached::Command::Ask(command));
        let mut outcome = None;
        for _ in 0..10 {
            self.lab.run(TICK);
            for (_, event) in self.lab.take_events() {
                match event {
                    detached::Event::Work(job) => self.applier.push(job),
                    detached::Event::Tell(
                        Event::SessionOpened { session: value, .. } | Event::Applied { reply: value, .. },
                    ) => outcome = Some(Ok(value)),
                    detached::Event::Tell(Event::Failed { failure, .. }) => outcome = Some(Err(failure)),
                    detached::Event::Tell(_) => {}
                }
            }

            while let Some(done) = self.applier.work(self.lab.now()) {
                self.lab.submit(ID, detached::Command::Done(done));
            }
        }

        outcome.unwrap()
    }

    fn write(&mut self, session: u64, number: u64, id: u64) -> Result<u64, Failure> {
        self.submit(Command::WriteOnce { session, number, command: (id, String::new()) })
    }

    fn applied_ids(&self) -> Vec<u64> {
        self.applier.state().lines.iter().map(|line| line.id).collect()
    }
}

#[test]
pub(crate) fn a_command_is_applied_once_and_never_after_a_later_one() {
    let mut node = SingleNode::new();
    let session = node.submit(Command::OpenSession).unwrap();
    assert_eq!(node.write(session, 1, 10), Ok(10));
    assert_eq!(node.write(session, 1, 11), Ok(10));
    assert_eq!(node.write(session, 3, 30), Ok(30));
    assert_eq!(node.write(session, 2, 20), Err(Failure::Expired));
    assert_eq!(node.applied_ids(), [10, 30]);
}

#[test]
pub(crate) fn the_least_recently_used_session_expires() {
    let mut node = SingleNode::new();
    let [first, second] = [(); 2].map(|()| node.submit(Command::OpenSession).unwrap());
    assert_eq!(node.write(first, 1, 10), Ok(10));
    let third = node.submit(Command::OpenSession).unwrap();
    assert_eq!(node.write(second, 1, 20), Err(Failure::Expired));
    assert_eq!(node.write(first, 1, 11), Ok(10));
    assert_eq!(node.write(third, 1, 30), Ok(30));
    assert_eq!(node.applied_ids(), [10, 30]);
}
