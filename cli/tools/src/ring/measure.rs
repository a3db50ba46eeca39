//! Measures a table by placing many keys: balance, moved keys and lookup time.

use std::{collections::BTreeMap, hint::black_box, time::Instant};

use quorate_hashring::{Node, Place};
use serde::Serialize;

/// Keys like those of real programs: a word and a number.
pub(super) fn keys(count: u32) -> impl ExactSizeIterator<Item = String> {
    (0..count).map(|number| format!("key-{number}"))
}

/// How even the shares are, relative to the fair shares by weight.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(super) struct Balance {
    /// The largest share, as a multiple of the fair one.
    pub(super) most: f64,
    /// The smallest share, as a multiple of the fair one.
    pub(super) least: f64,
    /// The standard deviation of the shares, relative to the fair share.
    pub(super) deviation: f64,
}

/// The fraction of the keys that a node has, and the fraction that its weight entitles it to.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Share {
    pub(super) node: String,
    pub(super) weight: u32,
    #[serde(rename = "share")]
    pub(super) actual: f64,
    pub(super) fair: f64,
}

/// The shares of all nodes by name, where `actual` computes the share of a node.
pub(super) fn shares(table: &dyn Place, actual: impl Fn(&Node) -> f64) -> Vec<Share> {
    let total_weight = to_f64(table.nodes().weight());
    let share = |node: &Node| Share {
        node: node.name().to_owned(),
        weight: node.weight().get(),
        actual: actual(node),
        fair: f64::from(node.weight().get()) / total_weight,
    };
    table.nodes().by_name().map(|(_, node)| share(node)).collect()
}

/// Estimates the shares of the nodes by placing these keys.
pub(super) fn sampled(table: &dyn Place, keys: impl ExactSizeIterator<Item: AsRef<str>>) -> Vec<Share> {
    let total = to_f64(keys.len() as u64).max(1.0);
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for key in keys {
        if let Some(node) = table.owner(key.as_ref().as_bytes()) {
            *counts.entry(node.name()).or_default() += 1;
        }
    }
    shares(table, |node| to_f64(counts.get(node.name()).copied().unwrap_or(0)) / total)
}

pub(super) fn balance(shares: &[Share]) -> Balance {
    let ratios: Vec<f64> = shares.iter().map(|share| share.actual / share.fair).collect();
    let squares: f64 = ratios.iter().map(|ratio| (ratio - 1.0).powi(2)).sum();
    Balance {
        most: ratios.iter().copied().fold(0.0, f64::max),
        least: ratios.iter().copied().fold(f64::INFINITY, f64::min),
        deviation: (squares / to_f64(ratios.len() as u64).max(1.0)).sqrt(),
    }
}

/// The number of keys that a change moves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Moved {
    pub(super) keys: u64,
    /// The keys that moved between two nodes that exist before and after the change, with the same weight.
    pub(super) needless: u64,
}

pub(super) fn moved(before: &dyn Place, after: &dyn Place, keys: &[String]) -> Moved {
    let mut moved = Moved::default();
    let is_unchanged = |node: &Node| {
        let weight = |table: &dyn Place| {
            let index = table.nodes().find(node.name())?;
            Some(table.nodes().get(index)?.weight())
        };
        weight(before) == weight(after)
    };

    for key in keys {
        let (Some(from), Some(to)) = (before.owner(key.as_bytes()), after.owner(key.as_bytes())) else {
            continue;
        };
        if from.name() != to.name() {
            moved.keys += 1;
            moved.needless += u64::from(is_unchanged(from) && is_unchanged(to));
        }
    }

    moved
}

/// The smallest fraction of the keys that has to move: the growth of all nodes whose relative weight grows.
pub(super) fn minimum_moved(before: &[Node], after: &[Node]) -> f64 {
    let weight_fractions = |nodes: &[Node]| -> BTreeMap<String, f64> {
        let total: f64 = nodes.iter().map(|node| f64::from(node.weight().get())).sum();
        nodes.iter().map(|node| (node.name().to_owned(), f64::from(node.weight().get()) / total)).collect()
    };
    let before = weight_fractions(before);
    let after = weight_fractions(after);

    // `Iterator::sum` would return -0.0 if there are no nodes.
    let mut growth = 0.0;
    for (name, fraction) in &after {
        growth += (fraction - before.get(name).copied().unwrap_or(0.0)).max(0.0);
    }
    growth
}

/// Measures the time in nanoseconds from the bytes of a key to its node, for sequential lookups. Returns the
/// best of several rounds.
pub(super) fn lookup_nanos(table: &dyn Place, keys: &[String]) -> f64 {
    const ROUNDS: u32 = 5;
    let round = || {
        let started = Instant::now();
        for key in keys {
            black_box(table.locate(table.hash(black_box(key.as_bytes()))));
        }
        started.elapsed()
    };

    let best = (0..ROUNDS).map(|_| round()).min().unwrap_or_default();
    best.as_secs_f64() * 1e9 / to_f64(keys.len() as u64).max(1.0)
}

#[expect(clippy::cast_precision_loss, reason = "the result is only displayed")]
pub(super) fn to_f64(count: u64) -> f64 {
    count as f64
}
