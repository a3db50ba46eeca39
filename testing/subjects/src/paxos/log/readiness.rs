//! A membership change waits for its new voters.

use std::collections::BTreeSet;

use quorate_machine::{Effect, Input, InputOf, NodeId};
use quorate_paxos::{
    identity::Peer,
    log::{Body, Command, Log, Members, Message, Record, Role},
};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Node, Step, StepKind, View};

use super::{Cluster, voters_in};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(ChangesWait::default())]
}

/// A node appends or forwards its membership change only after a quorum of the new voters has responded, and each
/// node that it adds.
#[derive(Default)]
struct ChangesWait {
    changes: Vec<Change>,
}

struct Change {
    node: NodeId,
    voters: Voters,
    /// The WALs that have reported their logs to the node since the submission.
    responded: BTreeSet<Peer>,
}

impl Invariant<Cluster> for ChangesWait {
    fn name(&self) -> &'static str {
        "changes wait for their voters"
    }

    fn before(&mut self, node: NodeId, input: &InputOf<Log>) {
        match input {
            Input::Submit { command: Command::ChangeVoters(voters), .. } => {
                self.changes.push(Change { node, voters: voters.clone(), responded: BTreeSet::new() });
            }
            Input::Receive { from, message: Message { envelope, body: Body::Fetched { .. }, .. } } => {
                for change in self.changes.iter_mut().filter(|change| change.node == node) {
                    change.responded.insert(Peer { node: *from, wal: envelope.from });
                }
            }
            _ => {}
        }
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.changes.retain(|change| change.node != step.node);
        }

        // A leader records the changes of other nodes as soon as it receives them, and its own when it is woken.
        let Some(log) = view.node(step.node).and_then(Node::machine) else { return Ok(()) };
        let appends_own = log.role() == Role::Leader && step.kind == StepKind::Wake;

        for effect in step.effects {
            let entries = match effect {
                Effect::Send { message: Message { body: Body::Forward { entries, .. }, .. }, .. } => entries,
                Effect::Persist { record: Record::Append { entries, .. }, .. } if appends_own => entries,
                _ => continue,
            };
            for voters in entries.iter().filter_map(voters_in) {
                self.check(log, voters)?;
            }
        }
        Ok(())
    }
}

impl ChangesWait {
    fn check(&self, log: &Log, new: &Members) -> Result<(), String> {
        let own = log.identity().own;
        let is_ready = |change: &Change| {
            let has_responded = |node| {
                new.peers().any(|peer| peer.node == node && (peer == own || change.responded.contains(&peer)))
            };
            let mut added = new.incoming().filter(|node| !log.voters().contains(*node));
            new.has_quorum(has_responded) && added.all(has_responded)
        };

        let mut changes =
            self.changes.iter().filter(|change| change.node == own.node && change.voters == *new.voters());
        if changes.any(is_ready) {
            return Ok(());
        }
        Err(format!("{own:?} proposes {new:?}, of which too few have responded"))
    }
}
