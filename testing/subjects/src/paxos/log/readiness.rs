//! A membership change waits for its new voters.

use std::collections::BTreeSet;

use quorate_machine::{Effect, Input, InputOf, NodeId};
use quorate_paxos::log::{Body, Command, Log, Message, Record, Role};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Node, Step, StepKind, View};

use super::{Cluster, voters_in};

pub(super) fn all() -> Vec<Box<dyn Invariant<Cluster>>> {
    vec![Box::new(ChangesWait::default())]
}

/// A node appends or forwards its membership change only after a quorum of the new voters has responded.
#[derive(Default)]
struct ChangesWait {
    changes: Vec<Change>,
}

struct Change {
    node: NodeId,
    voters: Voters,
    /// The node, and those that have reported their logs to it since the submission.
    responded: BTreeSet<NodeId>,
}

impl Invariant<Cluster> for ChangesWait {
    fn name(&self) -> &'static str {
        "changes wait for their voters"
    }

    fn before(&mut self, node: NodeId, input: &InputOf<Log>) {
        match input {
            Input::Submit { command: Command::ChangeVoters(voters), .. } => {
                self.changes.push(Change { node, voters: voters.clone(), responded: [node].into() });
            }
            Input::Receive { from, message: Message { body: Body::Fetched { .. }, .. } } => {
                for change in self.changes.iter_mut().filter(|change| change.node == node) {
                    change.responded.insert(*from);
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
        let log = view.node(step.node).and_then(Node::machine);
        let leads = log.is_some_and(|log| log.role() == Role::Leader);
        let appends_own = leads && step.kind == StepKind::Wake;

        for effect in step.effects {
            let entries = match effect {
                Effect::Send { message: Message { body: Body::Forward { entries, .. }, .. }, .. } => entries,
                Effect::Persist { record: Record::Append { entries, .. }, .. } if appends_own => entries,
                _ => continue,
            };
            for voters in entries.iter().filter_map(voters_in) {
                self.check(step.node, voters)?;
            }
        }
        Ok(())
    }
}

impl ChangesWait {
    fn check(&self, node: NodeId, voters: &Voters) -> Result<(), String> {
        let mut changes =
            self.changes.iter().filter(|change| change.node == node && change.voters == *voters);
        if changes.any(|change| voters.has_quorum(|id| change.responded.contains(&id))) {
            return Ok(());
        }
        Err(format!("{node} proposes {voters:?}, of which no quorum has responded"))
    }
}
