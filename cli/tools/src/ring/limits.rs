//! Rejects rings and plans that would take minutes or gigabytes, before they are built.

use std::collections::BTreeMap;

use quorate_hashring::Node;

use crate::{problem::Problem, terminal::count};

/// The tokens of one ring.
const TOKENS_MAX: u64 = 1 << 25;
/// The tokens of each ring of a change, times the replicas.
const CHANGE_TOKENS_MAX: u64 = 1 << 24;
/// The moves of a plan.
const MOVES_MAX: u64 = 1 << 21;
/// The tokens that a plan visits to find all replicas, or the moves that its schedule visits.
const VISITS_MAX: u64 = 1 << 32;

const HINT: &str = "divide the weights by a common factor, lower --tokens, or use --by slots";

/// The number of tokens of a ring with `per_weight` tokens per unit of weight.
pub(super) fn tokens(nodes: &[Node], per_weight: u32) -> u64 {
    nodes.iter().map(weight).sum::<u64>().saturating_mul(per_weight.into())
}

pub(super) fn check_ring(nodes: &[Node], per_weight: u32) -> Result<(), Problem> {
    check("the ring would have", tokens(nodes, per_weight), "tokens", TOKENS_MAX)
}

/// Checks one of the two rings of a change.
pub(super) fn check_change(nodes: &[Node], tokens: u64, copies: u16) -> Result<(), Problem> {
    let copies = usize::from(copies).clamp(1, nodes.len().max(1));
    check("the ring would have", tokens, "tokens", CHANGE_TOKENS_MAX / copies as u64)?;
    // The search for the last replica passes the tokens of the other replicas, which may be the heaviest.
    let mut weights: Vec<_> = nodes.iter().map(weight).collect();
    weights.sort_unstable();
    let others: u64 = weights.iter().rev().skip(copies - 1).sum();
    let visits = tokens.saturating_mul(weights.iter().sum::<u64>() / others.max(1));
    check("with such uneven weights, the plan would visit", visits, "tokens", VISITS_MAX)
}

/// Checks the tokens that a change adds or removes, each of which may move an arc for every replica.
pub(super) fn check_changed(
    before: &[Node],
    after: &[Node],
    per_weight: u32,
    copies: u16,
) -> Result<(), Problem> {
    let mut old: BTreeMap<_, _> = before.iter().map(|node| (node.name(), weight(node))).collect();
    let changed: u64 =
        after.iter().map(|node| weight(node).abs_diff(old.remove(node.name()).unwrap_or(0))).sum();
    let changed = (changed + old.values().sum::<u64>()).saturating_mul(per_weight.into());
    check("the plan would have up to", changed.saturating_mul(copies.into()), "moves", MOVES_MAX)
}

pub(super) fn check_moves(moves: u32) -> Result<(), Problem> {
    check("the plan has", moves.into(), "moves", MOVES_MAX)
        .map_err(|problem| problem.hint("use fewer tokens or slots"))
}

/// Each wave is chosen from all moves.
pub(super) fn check_waves(waves: usize, moves: u32) -> Result<(), Problem> {
    let max = VISITS_MAX / u64::from(moves.max(1));
    check(&format!("{} moves would take at least", count(moves.into())), waves as u64, "waves", max)
        .map_err(|problem| problem.hint("raise --per-node, or use fewer tokens or slots"))
}

fn check(subject: &str, number: u64, unit: &str, max: u64) -> Result<(), Problem> {
    if number <= max {
        return Ok(());
    }
    Err(Problem::new(format!("{subject} {} {unit}; the limit is {}", count(number), count(max))).hint(HINT))
}

fn weight(node: &Node) -> u64 {
    node.weight().get().into()
}
