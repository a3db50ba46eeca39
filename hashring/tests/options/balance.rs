//! Compares preference lists with draws by weight without replacement.
#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]

use std::collections::BTreeMap;

use quorate_hashring::{NodeIx, Nodes};

/// A count is wrong if it is this many standard deviations from the expected one.
const DEVIATIONS_MAX: f64 = 6.5;

/// The probability of each list of `length` different nodes.
fn probabilities(nodes: &Nodes, length: usize) -> BTreeMap<Vec<NodeIx>, f64> {
    let mut lists = BTreeMap::from([(Vec::new(), 1.0)]);
    for _ in 0..length {
        let mut longer = BTreeMap::new();
        for (list, probability) in lists {
            let others: Vec<_> = nodes.iter().filter(|(index, _)| !list.contains(index)).collect();
            let total: u32 = others.iter().map(|(_, node)| node.weight().get()).sum();
            for (index, node) in others {
                let share = f64::from(node.weight().get()) / f64::from(total);
                longer.insert([&list[..], &[index]].concat(), probability * share);
            }
        }
        lists = longer;
    }
    lists
}

/// Checks the first `length` nodes of the lists: each position alone, and the first two together. The lists vary like a
/// random sample of the size `samples`.
pub(crate) fn check(nodes: &Nodes, lists: &[Vec<NodeIx>], length: usize, samples: f64, label: &str) {
    let length = length.min(nodes.len());
    let probabilities = probabilities(nodes, length);

    for positions in [0..1, 1..2, 2..3, 0..2].into_iter().filter(|positions| positions.end <= length) {
        let mut expected = BTreeMap::new();
        for (list, probability) in &probabilities {
            *expected.entry(&list[positions.clone()]).or_insert(0.0) += probability;
        }

        let mut seen = BTreeMap::new();
        for list in lists {
            *seen.entry(&list[positions.clone()]).or_insert(0.0) += 1.0 / lists.len() as f64;
        }

        for (part, expected) in expected {
            let seen = seen.get(part).copied().unwrap_or(0.0);
            // The root makes the deviation of a small count nearly normal.
            let root = |share: f64| (share * samples + 0.4).sqrt();
            let deviations = 2.0 * (root(seen) - root(expected)).abs();
            assert!(
                deviations <= DEVIATIONS_MAX,
                "{label}: {part:?} at {positions:?} has the share {seen:.3} instead of {expected:.3}"
            );
        }
    }
}
