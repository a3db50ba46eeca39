//! The share of each node.

use quorate_hashring::{Hrw, Maglev, MaglevSize, Node, Nodes, Place, Weight};
use quorate_sim::depth;

use super::{
    chance::{chi_square, deviations, float, is_one_of_a_hundred},
    keys::{FAMILIES, counts, hashes, hashing, nodes, tables},
};

/// 400 hash keys, each with 20,000 keys of one of five families, on ten nodes. The test fails if more than 12
/// of the 400 chi-squares exceed the 99th percentile: a false alarm rate of 3 · 10⁻⁴ for each of nine tables.
/// (Maglev's slots are uneven by one in a thousand, which adds 0.02 to a chi-square of 9.)
#[test]
pub(crate) fn nodes_have_equal_shares_of_any_keys() {
    const SEEDS: u64 = 400;
    let mut rejected: Vec<(&str, u32)> = tables(0, 1, 2).into_iter().map(|(name, _)| (name, 0)).collect();
    for seed in 0..depth::scaled(SEEDS) {
        let hashes = hashes(seed, seed % FAMILIES, 20_000);
        for ((name, table), (_, rejected)) in tables(seed, 10, 1_009).iter().zip(&mut rejected) {
            let counts = counts(table, hashes.iter().filter_map(|&hash| table.locate(hash)));
            if is_one_of_a_hundred(chi_square(&counts, &[1.0; 10]), 9) {
                *rejected += 1;
            }
            assert!(*rejected <= 12, "{name}: {rejected} of {} tables are uneven", seed + 1);
        }
    }
}

/// With `n` nodes and `K` keys, no node has more than `1 + 1.25 √(2 n ln n / K)` times the mean. The false
/// alarm rate is `n · P(z > 1.25 √(2 ln n))`: 2 · 10⁻³ for 1000 nodes, and 7 · 10⁻³ for 100.
#[test]
fn the_largest_share_is_near_the_mean() {
    for (nodes, keys, slots) in
        [(100_u32, if depth::is_full() { 100_000_u64 } else { 10_000 }, 10_007), (1_000, 1_000_000, 655_373)]
            .into_iter()
            .take(if depth::is_full() { 2 } else { 1 })
    {
        let hashes = hashes(77, 2, keys);
        for (name, table) in tables(77, nodes, slots) {
            if name == "rendezvous" && nodes > 100 {
                continue; // this would take a second and show nothing new
            }
            let counts = counts(&table, hashes.iter().filter_map(|&hash| table.locate(hash)));
            let mean = float(keys) / f64::from(nodes);
            let most = float(counts.into_iter().max().unwrap_or(0)) / mean;
            let bound = 1.0 + 1.25 * (2.0 * f64::from(nodes).ln() / mean).sqrt();
            assert!(most <= bound, "{name} of {nodes}: {most:.3} times the mean, above {bound:.3}");
        }
    }
}

/// Weights from 1 to 10, and groups of many nodes whose weights differ by a factor of a million, with 100
/// hash keys each. The test fails if more than 6 of 100 chi-squares exceed the 99th percentile: a false alarm
/// rate of 10⁻⁴.
#[test]
pub(crate) fn shares_are_in_proportion_to_weights() {
    const SEEDS: u64 = 100;

    /// The number of nodes with each weight.
    const GROUPS: [&[(u32, u32)]; 3] = [
        &[(1, 1), (1, 2), (1, 3), (1, 4), (1, 5), (1, 6), (1, 7), (1, 8), (1, 9), (1, 10)],
        &[(40, 1), (20, 3), (10, 11), (4, 40), (1, 200)],
        &[(300, 7), (300, 13), (1, 1_000), (1, 5_000), (1, 7_000)],
    ];
    let size = MaglevSize::new(65_537).unwrap();

    for groups in GROUPS {
        let mut weighed = Vec::new();
        for &(count, weight) in groups {
            let weight = Weight::new(weight).unwrap();
            weighed.extend((0..count).map(|number| Node::new(format!("{weight}/{number}")).weighing(weight)));
        }

        let weighed = Nodes::of(weighed).unwrap();
        let shares: Vec<_> =
            groups.iter().map(|&(count, weight)| f64::from(count) * f64::from(weight)).collect();
        let group = |node: &Node| groups.iter().position(|&(_, weight)| weight == node.weight().get());
        let mut rejected = [0; 2];
        for seed in 0..depth::scaled(SEEDS) {
            let hrw = Hrw::new(hashing(seed)).with_nodes(weighed.clone()).unwrap();
            let mut tables: Vec<Box<dyn Place>> = vec![Box::new(hrw)];

            // A Maglev table is exact to within a slot, so the distribution of keys over its slots is the
            // same for all of them.
            if seed % 20 == 0 {
                let maglev = Maglev::new(hashing(seed), size).with_nodes(weighed.clone());
                tables.push(Box::new(maglev.unwrap()));
            }
            for (table, rejected) in tables.iter().zip(&mut rejected) {
                let mut counts = vec![0; groups.len()];
                for hash in hashes(seed, seed % FAMILIES, if depth::is_full() { 3_000 } else { 300 }) {
                    let owner = table.locate(hash).and_then(|index| table.nodes().get(index)).unwrap();
                    counts[group(owner).unwrap()] += 1;
                }
                if is_one_of_a_hundred(chi_square(&counts, &shares), groups.len() - 1) {
                    *rejected += 1;
                }
            }
        }
        assert!(rejected[0] <= 6, "{rejected:?} of [{SEEDS}, 5] are not in proportion to {groups:?}");
        assert!(rejected[1] <= 2, "{rejected:?} of [{SEEDS}, 5] are not in proportion to {groups:?}");
    }
}

/// One node weighs a million times as much as each of a hundred others, or 10,000 times as much as each of a
/// thousand. Together the light ones have a share of 10⁻⁴ or 1/11, within 5 standard deviations (6 · 10⁻⁷).
#[test]
fn very_light_nodes_have_their_share() {
    for (light, heavy, keys) in
        [(100_u32, 1_000_000_u32, depth::scaled(400_000)), (1_000, 10_000, depth::scaled(40_000))]
    {
        let heavy = Weight::new(heavy).unwrap();
        let mut nodes = nodes(light);
        let index = nodes.add(Node::new("heavy").weighing(heavy)).unwrap();
        let table = Hrw::new(hashing(5)).with_nodes(nodes).unwrap();
        let hashes = hashes(5, 2, keys);
        let on_light = hashes.iter().filter(|&&hash| table.locate(hash) != Some(index)).count();
        let share = f64::from(light) / (f64::from(light) + f64::from(heavy.get()));
        let off = deviations(on_light, hashes.len(), share);
        assert!(off <= 5.0, "{on_light} of {keys} keys are on light nodes, {off:.1} standard deviations off");
    }
}
