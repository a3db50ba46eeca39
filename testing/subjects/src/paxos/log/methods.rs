//! Plans in which clients call the methods of the log instead of submitting commands. Their membership changes
//! therefore wait for the new voters.
#![expect(deprecated, reason = "`Command::ChangeVoters` stands for the method, as it does in rejections")]

use std::collections::BTreeSet;

use quorate_machine::{Effect, Input, InputOf, Machine as _, NodeId, OutboxOf, Time};
use quorate_paxos::log::{Body, Command, Event, Log, Message, Record, Role};
use quorate_quorum::Voters;
use quorate_sim::{Invariant, Node, Plan, Step, StepKind, View};

use super::{Cluster, voters_in};

/// The bit of a plan's seed that selects the methods. Half of the random seeds of the property tests have it.
const METHODS: u64 = 1 << 62;

/// Turns a seed into one whose plans call `Log::change_voters_when_ready` and the other methods.
pub const fn seed_with_methods(seed: u64) -> u64 {
    seed | METHODS
}

pub(super) const fn are_used(plan: &Plan) -> bool {
    plan.seed & METHODS != 0
}

pub(super) fn feed(plan: &Plan, log: &mut Log, now: Time, input: InputOf<Log>, out: &mut OutboxOf<Log>) {
    let (tag, command) = match input {
        Input::Submit { tag, command } if are_used(plan) => (tag, command),
        input => {
            log.step(now, input, out);
            return;
        }
    };

    let result = match command {
        Command::Propose(payload) => log.propose(now, tag, payload),
        Command::ProposeAll(payloads) => log.propose_all(now, tag, payloads),
        Command::ChangeVoters(voters) => log.change_voters_when_ready(now, tag, voters),
        Command::Read => log.read(now, tag),
        Command::Compact { .. } => {
            log.step(now, Input::Submit { tag, command }, out);
            Ok(())
        }
    };
    if let Err((command, refusal)) = result {
        out.emit(Event::Refused { tag, command, refusal });
    }
}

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
            // The heartbeats of a leader count too.
            Input::Receive {
                from,
                message: Message { body: Body::Fetched { .. } | Body::Accept { .. }, .. },
            } => {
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
        if !are_used(view.plan()) {
            return Ok(());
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
