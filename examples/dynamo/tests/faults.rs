//! Runs the example `dynamo` in the simulator. Each client reads a cart, merges its siblings, adds an item and writes it
//! back. So no write may ever remove an item, and the checks need not trust the store's version vectors.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_gossip as gossip;
use quorate_machine::{
    Effect,
    Either::{First, Second},
    Input, InputOf, Machine as _, NodeId, OutboxOf, Rng, Tag, Time,
};
use quorate_sim::{
    Answers, App, Bounds, Check, ConfigOf, Invariant, Marks, NodeSet, Plan, Step, Subject, Verdict, View,
    depth, generate, sweep,
};

use crate::dynamo::{
    message::{Command, Event, Message, Outcome, Values, Write},
    node::{self, Node, NodeCommand, NodeEvent},
    store::Store,
};

const CARTS: u64 = 3;
const TWO_COPIES: &str = "an acknowledged item has two copies, but for crashes";

/// An item is the number of the client command that adds it.
fn items(values: &Values) -> BTreeSet<&str> {
    values.values().flat_map(|value| value.split(' ')).collect()
}

#[derive(Default)]
struct Clients {
    /// The cart and the new item of each open get and put.
    gets: BTreeMap<Tag, (String, String)>,
    puts: BTreeMap<Tag, String>,
    acknowledged: Vec<String>,
}

impl App<Node> for Clients {
    type Op = ();

    fn on_start(&mut self, answers: &mut Answers<'_, NodeCommand, ()>) {
        answers.submit(First(gossip::Command::Join(vec!["n1".into(), "n2".into()])));
    }

    fn on_client(&mut self, k: u64, tag: Tag, command: &NodeCommand, _: &mut Answers<'_, NodeCommand, ()>) {
        if let Second(Command::Get { key }) = command {
            self.gets.insert(tag, (key.clone(), k.to_string()));
        }
    }

    fn on_event(&mut self, event: &NodeEvent, answers: &mut Answers<'_, NodeCommand, ()>) {
        if let Some(command) = node::react(event) {
            answers.submit(command);
        }

        let Second(Event { tag, outcome: Outcome::Values(values) }) = event else { return };
        if let Some((key, item)) = self.gets.remove(tag) {
            let mut cart = Vec::from_iter(items(values));
            cart.push(&item);
            let write = Write { value: cart.join(" "), context: values.context() };
            self.puts.insert(answers.submit(Second(Command::Put { key, write })), item);
        }
        if let Some(item) = self.puts.remove(tag) {
            self.acknowledged.push(item);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Bug {
    /// A replica responds to a `Merge` without storing it.
    AcknowledgesWithoutStoring,
    /// A write replaces all values of its replica, not only those that its client has read.
    LastWriteWins,
}

struct Dynamo {
    bug: Option<Bug>,
}

impl Subject for Dynamo {
    type Machine = Node;
    type App = Clients;

    fn config(&self, id: NodeId, _: &Plan, _: &Clients) -> ConfigOf<Self> {
        node::config(id, id.to_string())
    }

    fn step_machine(
        &self,
        _: &Plan,
        node: &mut Node,
        now: Time,
        mut input: InputOf<Node>,
        out: &mut OutboxOf<Node>,
    ) {
        if let Input::Receive { message: Second(message), .. } = &mut input {
            match (self.bug, message) {
                (Some(Bug::AcknowledgesWithoutStoring), Message::Merge { values, .. }) => {
                    *values = Values::new();
                }
                (Some(Bug::LastWriteWins), Message::Write { key, write, .. }) => {
                    write.context = node.second().replica.get(key).context();
                }
                _ => {}
            }
        }
        node.step(now, input, out);
    }

    fn app(&self, _: NodeId, _: &Plan) -> Clients {
        Clients::default()
    }

    fn command(&self, _: u64, rng: &mut Rng) -> NodeCommand {
        Second(Command::Get { key: format!("cart {}", rng.below(CARTS)) })
    }

    fn tag_of(&self, event: &NodeEvent) -> Option<Tag> {
        event.tag(gossip::Event::tag, |event| Some(event.tag))
    }

    fn resolve(&self, event: &NodeEvent) -> Option<(NodeId, NodeId)> {
        node::resolve(event)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![Box::new(Copies::default())]
    }

    fn marks(&self) -> &'static [&'static str] {
        &["siblings are read", "a request times out", "a key is handed off", "gossip declares a node dead"]
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        for effect in step.effects {
            match effect {
                Effect::Emit(Second(Event { outcome: Outcome::Values(values), .. })) if values.len() > 1 => {
                    marks.hit("siblings are read");
                }
                Effect::Emit(Second(Event { outcome: Outcome::Timeout, .. })) => {
                    marks.hit("a request times out");
                }
                Effect::Emit(First(gossip::Event::Gone { why: gossip::Why::Silent { .. }, .. })) => {
                    marks.hit("gossip declares a node dead");
                }
                Effect::Send { message: Second(Message::Repair { key, .. }), .. }
                    if store(view, step.node)
                        .is_some_and(|it| !it.peers.owners(key).contains(&step.node)) =>
                {
                    marks.hit("a key is handed off");
                }
                Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_) => {}
            }
        }
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    /// All nodes know each other, and each key is on exactly its owners, with the same values.
    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        for id in view.core().iter() {
            let Store { peers, replica, has_caught_up, .. } = store(view, id).ok_or("a node is down")?;
            if !has_caught_up {
                return Err(format!("{id} still fetches its keys"));
            }
            if !peers.ids().eq(view.core().without(id).iter()) {
                return Err(format!("{id} has the wrong peers"));
            }

            for key in replica.keys() {
                let owners = peers.owners(key);
                let agrees = |owner: &NodeId| {
                    store(view, *owner).is_some_and(|it| it.replica.get(key) == replica.get(key))
                };
                if owners.len() != 3 || !owners.contains(&id) || !owners.iter().all(agrees) {
                    return Err(format!("{id} has {key}, which belongs on {owners:?}"));
                }
            }
        }
        Ok(())
    }
}

fn store<'a>(view: &View<'a, Dynamo>, id: NodeId) -> Option<&'a Store> {
    view.node(id)?.machine().map(Node::second)
}

/// What each process held after its latest step. A crashed process keeps its entry, so an item can be lost only if
/// two processes have crashed with it.
#[derive(Default)]
struct Copies {
    held: BTreeMap<(NodeId, u64), Held>,
    /// How many acknowledged items have been checked.
    checked: usize,
}

#[derive(Default)]
struct Held {
    carts: Vec<Values>,
    items: BTreeSet<String>,
}

impl Invariant<Dynamo> for Copies {
    fn name(&self) -> &'static str {
        TWO_COPIES
    }

    fn after(&mut self, view: &View<'_, Dynamo>, step: &Step<'_, Dynamo>) -> Result<(), String> {
        let Some(Store { replica, .. }) = store(view, step.node) else { return Ok(()) };
        let carts: Vec<Values> = replica.keys().map(|key| replica.get(key)).collect();
        let held = self.held.entry((step.node, view.node(step.node).unwrap().incarnation())).or_default();
        let acknowledged = || view.nodes().iter().flat_map(|node| &node.app().acknowledged);
        if held.carts == carts && self.checked == acknowledged().count() {
            return Ok(());
        }

        held.items = carts.iter().flat_map(items).map(str::to_owned).collect();
        held.carts = carts;
        self.checked = acknowledged().count();

        for item in acknowledged() {
            let copies = self.held.values().filter(|held| held.items.contains(item)).count();
            if copies < 2 {
                return Err(format!("item {item} has {copies}"));
            }
        }
        Ok(())
    }
}

/// Outages are long enough for gossip to declare a node dead. There is no disk to lose.
fn plan(seed: u64) -> Plan {
    let bounds = Bounds {
        nodes: 3..=6,
        commands_max: 60,
        safety: Duration::from_secs(20),
        outage_max: Duration::from_secs(12),
        liveness: Duration::from_secs(120),
        disks_lost_max: 0,
        ..Bounds::default()
    };
    generate::mix(seed, &bounds)
}

#[test]
fn only_two_crashes_lose_an_acknowledged_write() {
    let seeds = if depth::is_full() { 60 } else { 4 };
    match sweep(&Dynamo { bug: None }, 0..seeds, plan) {
        Ok(tally) => depth::assert_marks(&tally),
        Err(failure) => panic!("{failure}"),
    }
}

#[test]
fn planted_bugs_lose_acknowledged_writes() {
    let check = Check { twice: false, shrink_runs: 0, environment: false, ..Check::default() };
    for bug in [Bug::AcknowledgesWithoutStoring, Bug::LastWriteWins] {
        let failure = check.run(&Dynamo { bug: Some(bug) }, 0..100, plan).unwrap_err();
        let verdict = &failure.report.verdict;
        assert!(matches!(verdict, Verdict::Violated { invariant: TWO_COPIES, .. }), "{bug:?}: {failure}");
    }
}
