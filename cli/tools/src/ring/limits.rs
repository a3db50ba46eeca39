//! Rejects rings and plans that would take minutes or gigabytes, before they are built.

use std::collections::BTreeMap;

use quorate_hashring::Node;

use crate::{problem::Problem, terminal::format_count};

/// The most tokens (virtual nodes) of one ring.
const TOKENS_MAX: u64 = 1 << 25;
/// The limit for the tokens of a ring in a plan, multiplied by the replication factor.
const CHANGE_TOKENS_MAX: u64 = 1 << 24;
/// The most moves of a plan.
const MOVES_MAX: u64 = 1 << 21;
/// The most tokens that a plan may visit to find all replicas, and the most moves that its schedule may
/// visit.
const VISITS_MAX: u64 = 1 << 32;

const HINT: &str = "divide the weights by a common factor, lower --tokens, or use --by slots";

/// The number of tokens of a ring with `per_weight` tokens per unit of weight.
pub(super) fn tokens(nodes: &[Node], per_weight: u32) -> u64 {
    nodes.iter().map(weight).sum::<u64>().saturating_mul(per_weight.into())
}

pub(super) fn check_ring(nodes: &[Node], per_weight: u32) -> Result<(), Problem> {
    check("the ring would have", tokens(nodes, per_weight), "tokens", TOKENS_MAX)
}

/// Checks the ring before or after a membership change, which has this many tokens.
pub(super) fn check_ring_of_plan(nodes: &[Node], tokens: u64, copies: u16) -> Result<(), Problem> {
    let copies = usize::from(copies).clamp(1, nodes.len().max(1));
    check("the ring would have", tokens, "tokens", CHANGE_TOKENS_MAX / copies as u64)?;

    // The search for the last replica skips the tokens of the nodes that have the other replicas. In the worst
    // case, those are the heaviest nodes.
    let mut weights: Vec<_> = nodes.iter().map(weight).collect();
    weights.sort_unstable();
    let total_weight: u64 = weights.iter().sum();
    let remaining_weight: u64 = weights.iter().rev().skip(copies - 1).sum();
    let visits = tokens.saturating_mul(total_weight / remaining_weight.max(1));
    check("with such uneven weights, the plan would visit", visits, "tokens", VISITS_MAX)
}

/// Checks the tokens that a change adds or removes, each of which may move an arc for every replica.
pub(super) fn check_changed_tokens(
    before: &[Node],
    after: &[Node],
    per_weight: u32,
    copies: u16,
) -> Result<(), Problem> {
    let mut old_weights: BTreeMap<_, _> = before.iter().map(|node| (node.name(), weight(node))).collect();
    let mut changed_weight = 0;
    for node in after {
        let old_weight = old_weights.remove(node.name()).unwrap_or(0);
        changed_weight += weight(node).abs_diff(old_weight);
    }
    // The nodes that remain in the map are removed by the change.
    changed_weight += old_weights.values().sum::<u64>();

    let changed_tokens = changed_weight.saturating_mul(per_weight.into());
    check("the plan would have up to", changed_tokens.saturating_mul(copies.into()), "moves", MOVES_MAX)
}

pub(super) fn check_moves(moves: u32) -> Result<(), Problem> {
    check("the plan has", moves.into(), "moves", MOVES_MAX)
        .map_err(|problem| problem.hint("use fewer tokens or slots"))
}

/// Checks the cost of a schedule, which visits all moves for each wave. A wave is a set of concurrent moves.
pub(super) fn check_waves(waves: usize, moves: u32) -> Result<(), Problem> {
    let max = VISITS_MAX / u64::from(moves.max(1));
    check(&format!("{} moves would take at least", format_count(moves.into())), waves as u64, "waves", max)
        .map_err(|problem| problem.hint("raise --per-node, or use fewer tokens or slots"))
}

fn check(subject: &str, number: u64, unit: &str, max: u64) -> Result<(), Problem> {
    if number <= max {
        return Ok(());
    }
    Err(Problem::new(format!(
        "{subject} {} {unit}; the limit is {}",
        format_count(number),
        format_count(max)
    ))
    .hint(HINT))
}

fn weight(node: &Node) -> u64 {
    node.weight().get().into()
}
