//! `Subject::resolve` redirects messages in simulations and explorations.

use std::{convert::Infallible, hash::Hasher};

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Seed, Tag, Time};
use quorate_sim::{
    Bounds, Plan, Step, Subject, View,
    explore::{self, Breach, Explored, explore},
    generate, run,
};

const ALIAS: NodeId = NodeId(100);
const OTHER_ALIAS: NodeId = NodeId(101);

/// At its start, n1 sends numbered messages to aliases. Its events are routes.
#[derive(Clone, Debug)]
struct Caller {
    /// How many steps of sending are left.
    steps: u8,
    received: Vec<u8>,
}

impl Machine for Caller {
    type Message = u8;
    type Command = ();
    type Record = ();
    type Event = (NodeId, NodeId);

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Wake if self.steps == 2 => {
                self.steps = 1;
                out.send(ALIAS, 1); // before its route
                out.emit((ALIAS, NodeId(2)));
                out.emit((OTHER_ALIAS, NodeId(3)));
                out.send(ALIAS, 2);
                out.send(OTHER_ALIAS, 3);
                out.send(NodeId(2), 4);
                out.emit((ALIAS, NodeId(1)));
                out.send(ALIAS, 5); // to itself
                out.emit((ALIAS, NodeId(3)));
                out.send(ALIAS, 6);
                out.send(NodeId(3), 7);
            }
            Input::Receive { from, message: 7 } => out.send(from, 8),
            Input::Receive { message: 8, .. } => {
                self.steps = 0;
                out.send(ALIAS, 9); // in a later step
            }
            Input::Receive { message, .. } => {
                self.received.push(message);
                self.received.sort_unstable();
            }
            Input::Submit { .. } | Input::Persisted(_) | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        (self.steps == 2).then_some(Time::ZERO)
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_u8(self.steps);
        hasher.write(&self.received);
    }
}

impl Durable for Caller {
    type Config = NodeId;
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), (): ()) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover(id: NodeId, (): (), _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { steps: if id == NodeId(1) { 2 } else { 0 }, received: Vec::new() })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(())) {}
}

/// What each node must receive.
const EXPECTED: [&[u8]; 3] = [&[], &[2, 4], &[3, 6]];

struct Cluster {
    resolves: bool,
}

impl Subject for Cluster {
    type Machine = Caller;
    type App = ();

    fn config(&self, id: NodeId, _: &Plan, (): &()) -> NodeId {
        id
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, _: u64, _: &mut Rng) {}

    fn tag_of(&self, _: &(NodeId, NodeId)) -> Option<Tag> {
        None
    }

    fn resolve(&self, route: &(NodeId, NodeId)) -> Option<(NodeId, NodeId)> {
        self.resolves.then_some(*route)
    }

    fn core(&self, _: &Plan, healthy: quorate_sim::NodeSet, _: &mut Rng) -> quorate_sim::NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let callers = view.nodes().iter().filter_map(|node| node.machine());
        if is_complete(callers) { Ok(()) } else { Err("other messages have arrived".into()) }
    }
}

fn is_complete<'a>(callers: impl Iterator<Item = &'a Caller>) -> bool {
    callers.map(|caller| (caller.steps, &caller.received[..])).eq(EXPECTED.map(|expected| (0, expected)))
}

impl Explored for Cluster {
    type Ghost = ();

    /// The search reports the expected state as a violation.
    fn check(
        &self,
        view: &explore::View<'_, Self>,
        step: &Step<'_, Self>,
        (): &mut (),
    ) -> Result<(), Breach> {
        let routes = step.effects.iter().filter(|effect| matches!(effect, Effect::Emit(_))).count();
        assert!(routes == 0 || routes == 4, "the events are kept");
        if is_complete(view.nodes().map(explore::Node::machine)) {
            return Err(Breach::new("complete", "all messages have arrived"));
        }
        Ok(())
    }
}

#[test]
fn a_simulation_delivers_the_later_messages_of_the_step() {
    let mut plan = generate::calm(0, &Bounds { nodes: 3..=3, ..Bounds::default() });
    plan.commands.clear();
    for resolves in [true, false] {
        let verdict = run(&Cluster { resolves }, &plan).verdict;
        assert_eq!(verdict == quorate_sim::Verdict::Passed, resolves, "{verdict}");
    }
}

#[test]
fn an_exploration_delivers_them_too() {
    let scope = "nodes 3, commands 0, wakes 0, crashes 0".parse().unwrap();
    for resolves in [true, false] {
        let report = explore(&Cluster { resolves }, &scope);
        let is_complete = report.to_string().contains("all messages have arrived");
        assert_eq!(is_complete, resolves, "{report}");
    }
}
