//! The balance of second and later preferences.

use quorate_hashring::PlaceExt as _;
use quorate_sim::depth;

use super::{
    chance::{chi_square, is_one_of_a_hundred},
    keys::{FAMILIES, counts, hashes, tables},
};

const SEEDS: u64 = 100;

/// First, second and third preferences are balanced like random ones. The test fails if more than 10 of 300
/// chi-squares exceed the 99th percentile: a false alarm rate of 3 · 10⁻⁴ for each of nine tables.
#[test]
fn every_rank_of_preferences_is_even() {
    let mut rejected: Vec<(&str, u32)> = tables(0, 1, 2).into_iter().map(|(name, _)| (name, 0)).collect();
    for seed in 0..depth::scaled(SEEDS) {
        let hashes = hashes(seed, seed % FAMILIES, 3_000);
        for ((_, table), (_, rejected)) in tables(seed, 10, 1_009).iter().zip(&mut rejected) {
            let mut ranks = [const { Vec::new() }; 3];
            for &hash in &hashes {
                for (rank, node) in ranks.iter_mut().zip(table.preferences_of(hash)) {
                    rank.push(node);
                }
            }
            for rank in ranks {
                let counts = counts(table, rank.into_iter());
                if is_one_of_a_hundred(chi_square(&counts, &[1.0; 10]), 9) {
                    *rejected += 1;
                }
            }
        }
    }
    assert!(rejected.iter().all(|(_, rejected)| *rejected <= 10), "uneven ranks: {rejected:?}");
}

/// If a node failed, its keys would spread evenly over all others. The test fails if more than 6 of 100
/// chi-squares of second preferences exceed the 99th percentile: a false alarm rate of 10⁻⁴ for each of nine
/// tables.
#[test]
pub(crate) fn a_removed_nodes_keys_spread_over_all_others() {
    let mut rejected: Vec<(&str, u32)> = tables(0, 1, 2).into_iter().map(|(name, _)| (name, 0)).collect();
    for seed in 0..depth::scaled(SEEDS) {
        let hashes = hashes(seed, seed % FAMILIES, 20_000);
        for ((name, table), (_, rejected)) in tables(seed, 10, 1_009).iter().zip(&mut rejected) {
            let failed = table.nodes().by_name().nth(4).map(|(index, _)| index);
            let of_failed = hashes.iter().filter(|&&hash| table.locate(hash) == failed);
            let seconds = of_failed.filter_map(|&hash| table.preferences_of(hash).nth(1));
            let mut counts = counts(table, seconds);
            counts.remove(4);
            if is_one_of_a_hundred(chi_square(&counts, &[1.0; 9]), 8) {
                *rejected += 1;
            }
            assert!(*rejected <= 6, "{name}: {rejected} of {} failures spread unevenly", seed + 1);
        }
    }
}
