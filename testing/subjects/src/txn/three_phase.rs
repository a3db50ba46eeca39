//! Nodes that run one transaction with three-phase commit.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{Effect, NodeId, Rng, Tag, Ticket, Time};
use quorate_sim::{
    Answers, App, Fault, Invariant, Loss, Node, NodeSet, Plan, PlannedCommand, Portrait, Step, StepKind,
    Subject, Trigger, View, Who,
};
use quorate_txn::{
    commit::Outcome,
    three_phase::{Command, Config, Event, Message, Site, State},
};

/// The first node begins a transaction.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sites;

impl Subject for Sites {
    type Machine = Site;
    type App = Voter;

    fn config(&self, id: NodeId, plan: &Plan, _: &Voter) -> Config {
        Config {
            id,
            nodes: (1..=u64::from(plan.nodes)).map(NodeId).collect(),
            timeout: Duration::from_millis(50),
        }
    }

    fn app(&self, _: NodeId, _: &Plan) -> Voter {
        Voter
    }

    /// The first command begins the transaction. The others are votes for which nobody has asked.
    fn command(&self, k: u64, _: &mut Rng) -> Command {
        if k == 0 { Command::Begin(Bytes::new()) } else { Command::Vote(true) }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    quorate_sim::harness::encode_with_postcard!();

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![
            Box::new(SameOutcome(None)),
            Box::new(PreparedAndNotified::default()),
            Box::new(DurableFirst::default()),
        ]
    }

    fn portrait(&self, site: &Site) -> Portrait {
        Portrait { role: String::new(), state: format!("{:?}", site.state()) }
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let states: Vec<_> = view.nodes().iter().filter_map(|node| Some(node.machine()?.state())).collect();
        let is_over = states.iter().all(|state| state.outcome().is_some() || *state == State::Initial);
        if is_over { Ok(()) } else { Err(format!("undecided: {states:?}")) }
    }
}

/// Usually votes yes.
#[derive(Clone, Copy, Debug)]
pub struct Voter;

impl App<Site> for Voter {
    type Op = ();

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, ()>) {
        if let Event::Prepare(_) = event {
            let yes = answers.rng().below(10) > 0;
            answers.submit(Command::Vote(yes));
        }
    }
}

/// All nodes that end the transaction have the same outcome.
#[derive(Debug)]
struct SameOutcome(Option<Outcome>);

impl Invariant<Sites> for SameOutcome {
    fn name(&self) -> &'static str {
        "same outcome"
    }

    fn after(&mut self, _: &View<'_, Sites>, step: &Step<'_, Sites>) -> Result<(), String> {
        for effect in step.effects {
            let Effect::Emit(Event::Finish(outcome)) = effect else { continue };
            if self.0.replace(*outcome).is_some_and(|known| known != *outcome) {
                return Err(format!("{} ends with {outcome:?}, and others did not", step.node));
            }
        }
        Ok(())
    }
}

/// A node sends an outcome only once it is durable. Harm is rare otherwise: it takes several more crashes.
#[derive(Debug, Default)]
struct DurableFirst {
    /// For each node, the ticket of the record with its outcome, while that is not durable.
    unsynced: BTreeMap<NodeId, Option<Ticket>>,
}

impl Invariant<Sites> for DurableFirst {
    fn name(&self) -> &'static str {
        "outcomes are durable before they are sent"
    }

    fn after(&mut self, _: &View<'_, Sites>, step: &Step<'_, Sites>) -> Result<(), String> {
        let unsynced = self.unsynced.entry(step.node).or_default();
        match (step.kind, *unsynced) {
            (StepKind::Started, _) => *unsynced = None,
            (StepKind::Persisted(upto), Some(ticket)) if upto >= ticket => *unsynced = None,
            _ => {}
        }

        for effect in step.effects {
            match effect {
                Effect::Persist { ticket, record } if record.outcome().is_some() => *unsynced = *ticket,
                Effect::Send {
                    message: Message::Finish(_) | Message::Knows(State::Committed | State::Aborted),
                    ..
                } if unsynced.is_some() => return Err(format!("{} can still lose its outcome", step.node)),
                _ => {}
            }
        }
        Ok(())
    }
}

/// An application is asked to commit only what it was asked to prepare, and is notified of the outcome that
/// its node knows.
#[derive(Debug, Default)]
struct PreparedAndNotified {
    prepared: BTreeSet<NodeId>,
    notified: BTreeSet<NodeId>,
}

impl Invariant<Sites> for PreparedAndNotified {
    fn name(&self) -> &'static str {
        "asked and told"
    }

    fn after(&mut self, _: &View<'_, Sites>, step: &Step<'_, Sites>) -> Result<(), String> {
        for effect in step.effects {
            match effect {
                Effect::Emit(Event::Prepare(_)) => {
                    self.prepared.insert(step.node);
                }
                Effect::Emit(Event::Finish(Outcome::Commit)) if !self.prepared.contains(&step.node) => {
                    return Err(format!("{} is to commit what it has not prepared", step.node));
                }
                Effect::Emit(Event::Finish(_)) => {
                    self.notified.insert(step.node);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn at_rest(&mut self, view: &View<'_, Sites>) -> Result<(), String> {
        let has_not_notified = |node: &&Node<Sites>| {
            let has_ended = node.machine().is_some_and(|site| site.state().outcome().is_some());
            has_ended && !self.notified.contains(&node.id())
        };
        match view.nodes().iter().find(has_not_notified) {
            Some(node) => Err(format!("{} has not told the outcome", node.id())),
            None => Ok(()),
        }
    }
}

/// A fault schedule with a reliable network, in which any nodes crash: at any moment, repeatedly, or all at
/// the same time.
pub fn crashes(seed: u64) -> Plan {
    let mut rng = Rng::new(seed);
    let nodes = u8::try_from(2 + rng.below(4)).unwrap_or(2);
    let begin = PlannedCommand { at: Time::ZERO, node: NodeId(1), k: 0 };
    let mut plan = Plan { seed, nodes, commands: vec![begin], ..Plan::default() };
    plan.safety = Duration::from_secs(4); // enough for several nodes to take over in turn
    if rng.below(8) == 0 {
        // A node votes although it was not asked.
        let node = NodeId(2 + rng.below(u64::from(nodes) - 1)); // not n1, which is asked to vote immediately
        plan.commands.push(PlannedCommand { at: Time::ZERO, node, k: 1 });
    }

    if rng.below(8) == 0 {
        // All nodes lose power together, early in the transaction.
        let at = Trigger::At(Time::ZERO + rng.span(Duration::ZERO..Duration::from_millis(20)));
        let down = Duration::from_millis(500);
        let power_cut = |node| (at, Fault::Crash { who: Who::Node(node), down, loss: Loss::All });
        plan.faults.extend((1..=u64::from(nodes)).map(NodeId).map(power_cut));
        return plan;
    }

    for node in (1..=u64::from(nodes)).map(NodeId) {
        for _ in 0..rng.below(3) {
            let trigger = match rng.below(6) {
                // The second record is the first that the others cannot predict.
                0 | 1 => Trigger::AfterPersist { node, nth: 2 },
                2 => Trigger::AfterPersist { node, nth: 1 + rng.below(3) },
                3 | 4 => Trigger::AfterSend { node, nth: 1 + rng.below(12) },
                _ => Trigger::At(Time::ZERO + rng.span(Duration::ZERO..Duration::from_millis(1_500))),
            };

            let down_max = Duration::from_millis(if rng.below(4) == 0 { 60 } else { 1_500 });
            let down = rng.span(Duration::from_millis(1)..down_max);

            // A record can be on disk although its sync has not been acknowledged.
            let loss = if rng.below(2) == 0 { Loss::All } else { Loss::Nothing };
            plan.faults.push((trigger, Fault::Crash { who: Who::Node(node), down, loss }));
        }
    }

    plan
}

/// A partition that splits the decision: node 1 sends the pre-commit to node 2 and crashes, and node 2 is
/// partitioned from the others.
pub fn split() -> Plan {
    "quorate plan 2
seed 1
nodes 3
latency 1ms..1ms
sync 1ms..1ms
safety 5s
liveness 0ns
fault after n1 send 3: crash it down 10s lose nothing
fault after n1 send 3: cut n2 <-> n3 for 10s
command 0ns n1 0
"
    .parse()
    .expect("a plan")
}
