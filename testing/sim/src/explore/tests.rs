//! Compares the search with one that skips nothing.

use alloc::collections::BTreeSet;
use core::time::Duration;

use quorate_machine::{Effect, NodeId, Rng, Tag, register};

use super::{Breach, Explored, View, transition::Explorer, visited::VisitedSet};
use crate::{invariant::Step, plan::Plan, subject::Subject};

struct Toy;

impl Subject for Toy {
    type Machine = register::Register;
    type App = ();

    fn config(&self, id: NodeId, plan: &Plan, (): &()) -> register::Config {
        let members = (1..=u64::from(plan.nodes)).map(NodeId).collect();
        register::Config { id, writer: NodeId(1), members, resend_after: Duration::from_millis(50) }
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, k: u64, _: &mut Rng) -> u64 {
        100 + k
    }

    fn tag_of(&self, event: &register::Event) -> Option<Tag> {
        match event {
            register::Event::Written { tag, .. } | register::Event::Refused { tag, .. } => Some(*tag),
        }
    }
}

impl Explored for Toy {
    /// How many writes were acknowledged.
    type Ghost = u8;

    fn check(&self, _: &View<'_, Self>, step: &Step<'_, Self>, written: &mut u8) -> Result<(), Breach> {
        let is_written = |effect: &_| matches!(effect, Effect::Emit(register::Event::Written { .. }));
        *written += u8::from(step.effects.iter().any(is_written));
        Ok(())
    }
}

/// Whether the search skips the deliveries that change nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pruning {
    On,
    Off,
}

struct Reached {
    /// Every combination of node states (as hashes) and ghost state.
    combinations: BTreeSet<(Vec<u128>, u8)>,
    /// The number of states, which also differ in their messages and budgets.
    states: usize,
}

fn search(scope: &str, pruning: Pruning) -> Reached {
    let scope = scope.parse().unwrap_or_else(|error| panic!("{scope}: {error}"));
    let mut explorer = Explorer::new(&Toy, &scope);
    let first = explorer.begin().unwrap_or_else(|breach| panic!("{breach}"));
    let mut visited = VisitedSet::new();
    let mut combinations = BTreeSet::new();
    let mut actions = Vec::new();
    let mut to_visit = vec![first];

    while let Some(mut state) = to_visit.pop() {
        combinations.insert((state.nodes.iter().map(|node| node.hash).collect(), state.ghost));
        state.actions(&mut actions);
        for action in actions.drain(..) {
            let delta = explorer.transition(&mut state, action).unwrap_or_else(|breach| panic!("{breach}"));
            let is_pruned = pruning == Pruning::On && delta.changes_nothing(&state, action);
            if !is_pruned && visited.insert(delta.hash) {
                to_visit.push(delta.apply(&state));
            }
        }
    }

    Reached { combinations, states: visited.len() }
}

#[test]
fn pruning_loses_no_combination_of_node_states() {
    let full = ["nodes 3, commands 1, wakes 2, crashes 1", "nodes 3, commands 2, wakes 1, crashes 1"];
    let quick = ["nodes 2, commands 1, wakes 1, crashes 1"];
    let scopes = if crate::depth::is_full() { &full[..] } else { &quick };

    for scope in scopes {
        let all = search(&format!("{scope}, duplicates 1, drops 2"), Pruning::Off);
        let pruned = search(&format!("{scope}, duplicates 1"), Pruning::On);
        assert!(pruned.states < all.states, "pruning leaves {} of {} states", pruned.states, all.states);
        assert!(
            all.combinations == pruned.combinations,
            "pruning leaves {} of {} combinations",
            pruned.combinations.len(),
            all.combinations.len()
        );
    }
}
