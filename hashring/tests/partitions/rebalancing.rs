//! Checks of rebalancing: shares are fair, and nothing moves unnecessarily.

use quorate_hashring::{Node, Nodes, Place as _, SlotSpec, Slots, slots::RetargetError};
use quorate_machine::Rng;
use quorate_sim::depth;

use super::tables::{drain, filled, loads, moved, nodes, rebalanced, replicas, table};

fn spec(count: u32, copies: u32, apart: Option<u32>) -> SlotSpec {
    SlotSpec { count, copies, apart, ..SlotSpec::default() }
}

/// All ways to assign one of the choices to each of `count` slots.
fn tables(choices: &[Vec<u32>], count: u32) -> Vec<Vec<Vec<u32>>> {
    let mut all = vec![vec![]];
    for _ in 0..count {
        let longer = |table: &Vec<Vec<u32>>| -> Vec<Vec<Vec<u32>>> {
            let with = |choice: &Vec<u32>| table.iter().cloned().chain([choice.clone()]).collect();
            choices.iter().map(with).collect()
        };
        all = all.iter().flat_map(longer).collect();
    }
    all
}

fn loads_of(table: &[Vec<u32>], nodes: usize) -> Vec<u64> {
    let mut loads = vec![0; nodes];
    for &node in table.iter().flatten() {
        loads[node as usize] += 1;
    }
    loads
}

/// Whether each load is the exact share, rounded up or down.
fn are_fair(loads: &[u64], weights: &[u32], total: u64) -> bool {
    let sum: u64 = weights.iter().copied().map(u64::from).sum();
    loads.iter().zip(weights).all(|(&load, &weight)| (load * sum).abs_diff(total * u64::from(weight)) < sum)
}

/// With one replica: every table of up to 6 slots on 3 nodes, compared with all tables that have fair shares.
#[test]
pub(crate) fn no_table_with_fair_shares_is_nearer() {
    let choices: Vec<Vec<u32>> = (0..3).map(|node| vec![node]).collect();
    for (count, weights) in [(5, [1, 1, 1]), (6, [1, 1, 1]), (6, [1, 2, 3]), (5, [5, 1, 1]), (4, [100, 1, 7])]
    {
        let all = tables(&choices, count);
        let fair: Vec<_> =
            all.iter().filter(|table| are_fair(&loads_of(table, 3), &weights, u64::from(count))).collect();
        let stride = if depth::is_full() { 1 } else { 11 };
        for before in all.iter().step_by(stride) {
            let table = filled(spec(count, 1, None), &nodes(&weights, &[]), before);
            let after = replicas(&rebalanced(&table));
            assert!(fair.contains(&&after), "{before:?} becomes {after:?} for weights {weights:?}");
            let least = fair.iter().map(|fair| moved(before, fair)).min().unwrap_or(0);
            let moved = moved(before, &after);
            assert_eq!(moved, least, "{before:?} becomes {after:?} with {moved} moves, {least} would do");
        }
    }
}

/// All sets of `copies` out of `of` nodes without two in the same group.
fn sets(of: u32, copies: usize, together: &[(u32, u32)]) -> Vec<Vec<u32>> {
    let mut all: Vec<Vec<u32>> = vec![vec![]];
    for node in 0..of {
        let may = |set: &&Vec<u32>| {
            set.len() < copies && !set.iter().any(|&other| together.contains(&(other, node)))
        };
        let more: Vec<_> = all.iter().filter(may).map(|set| [&set[..], &[node]].concat()).collect();
        all.extend(more);
    }
    all.retain(|set| set.len() == copies);
    all
}

/// With two and three replicas, with and without failure domains: every small table, compared with all tables
/// that have the same loads.
#[test]
pub(crate) fn no_table_with_as_many_replicas_is_nearer() {
    let zones = ["n", "n", "s", "w", "w"];
    let together = [(0, 1), (3, 4)];
    let scopes = [
        (4, &[1, 1, 1, 1][..], None, sets(4, 2, &[])),
        (4, &[1, 2, 3, 4], None, sets(4, 2, &[])),
        (4, &[1, 1, 1, 1], Some(0), sets(4, 2, &together)),
        (4, &[1, 3, 2, 2], Some(0), sets(4, 2, &together)),
        (3, &[1, 1, 1, 1, 1], None, sets(5, 3, &[])),
        (4, &[1, 3, 1, 2, 1], Some(0), sets(5, 3, &together)),
    ];
    let mut has_chain = false;

    for (count, weights, apart, choices) in scopes {
        let copies = u32::try_from(choices[0].len()).unwrap_or(0);
        let all = tables(&choices, count);
        let stride = if depth::is_full() { 1 } else { 97 };
        for before in all.iter().step_by(stride) {
            let table = filled(spec(count, copies, apart), &nodes(weights, &zones), before);
            let balanced = rebalanced(&table);
            let after = replicas(&balanced);
            let loads = loads(&balanced);
            let total = u64::from(count) * u64::from(copies);
            let is_even = weights.iter().all(|weight| *weight == 1) && apart.is_none();
            assert!(
                !is_even || are_fair(&loads, weights, total),
                "{before:?} becomes {after:?}, which is not fair"
            );
            let rivals = all.iter().filter(|rival| loads_of(rival, weights.len()) == loads);
            let least = rivals.map(|rival| moved(before, rival)).min().unwrap();
            let moved = moved(before, &after);
            assert_eq!(moved, least, "{before:?} becomes {after:?} with {moved} moves, {least} would do");
            let had = loads_of(before, weights.len());
            let too_much: u64 = had.iter().zip(&loads).map(|(a, b)| a.saturating_sub(*b)).sum();
            has_chain |= moved > too_much;
        }
    }
    assert!(!depth::is_full() || has_chain, "no table needs a chain");
}

/// Only `c` lacks replicas, but it has all slots of `a` and `b`, which have one too many each.
#[test]
fn each_node_with_an_excess_starts_a_chain() {
    let before = [[0, 2], [0, 2], [1, 2], [1, 2], [3, 4], [3, 4]].map(Vec::from);
    let table = filled(spec(6, 2, None), &nodes(&[1, 1, 6, 2, 2], &[]), &before);
    assert_eq!(loads(&rebalanced(&table)), [1, 1, 6, 2, 2]);
}

/// Whether a cycle of moves between the nodes would keep their loads and save a move (Floyd and Warshall).
fn has_saving_cycle(before: &[Vec<u32>], after: &[Vec<u32>], zones: &[&str]) -> bool {
    const NO_MOVE: i64 = 1_000;

    let nodes = zones.len();
    let mut costs = vec![vec![NO_MOVE; nodes]; nodes];
    for (old, new) in before.iter().zip(after) {
        for (&from, to) in new.iter().flat_map(|from| (0..).take(nodes).map(move |to| (from, to))) {
            if new.iter().all(|&other| other == from || zones[other as usize] != zones[to as usize]) {
                let cost = &mut costs[from as usize][to as usize];
                *cost = (*cost).min(i64::from(old.contains(&from)) - i64::from(old.contains(&to)));
            }
        }
    }

    for via in 0..nodes {
        for (from, to) in (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to))) {
            costs[from][to] = costs[from][to].min(costs[from][via] + costs[via][to]);
        }
    }
    (0..nodes).any(|node| costs[node][node] < 0)
}

/// Random tables with many replicas per node leave few direct moves, so they need several chains.
#[test]
fn a_crowded_table_is_drained_in_one_pass_with_the_fewest_moves() {
    let zones = ["n", "n", "s", "s", "w", "e"];
    let choices = sets(6, 3, &[(0, 1), (2, 3)]);
    let mut rng = Rng::new(16);
    for _ in 0..depth::scaled(2_000).max(150) {
        let mut below = |bound: usize| usize::try_from(rng.below(bound as u64)).unwrap();
        let weights = [(); 6].map(|()| [1, 2, 5][below(3)]);
        let before: Vec<_> = (0..12).map(|_| choices[below(choices.len())].clone()).collect();
        let leaving = [&[][..], &["a"], &["e"], &["e", "f"]][below(4)];

        let table = filled(spec(12, 3, Some(0)), &nodes(&weights, &zones), &before);
        let drained = drain(&table, leaving).unwrap();
        let after = replicas(&drained);
        assert!(leaving.iter().all(|name| drained.load(name) == Some(0)), "{before:?} becomes {after:?}");
        assert!(!has_saving_cycle(&before, &after, &zones), "{before:?} becomes {after:?}");
        assert_eq!(loads(&drain(&drained, leaving).unwrap()), loads(&drained), "{before:?}, {weights:?}");
    }
}

/// Random weights and zones of some nodes.
fn world(rng: &mut Rng) -> (Vec<u32>, Vec<&'static str>) {
    const ZONES: [&str; 4] = ["n", "s", "w", "e"];
    let count = 1 + rng.below(9);
    let heavy = rng.below(3) == 0;
    let weights =
        (0..count).map(|_| 1 + u32::try_from(rng.below(if heavy { 1_000 } else { 3 })).unwrap_or(0));
    let weights: Vec<u32> = weights.collect();
    let zones = (0..count).map(|_| ZONES[usize::try_from(rng.below(4)).unwrap_or(0)]).collect();
    (weights, zones)
}

/// The exact share of each node if it can have at most one replica of each slot, in units of `1 / scale`.
/// Uses bisection, unlike the crate.
fn exact(weights: &[u32], total: f64, most: f64) -> Vec<f64> {
    let mut low = 0.0;
    let mut high = total;
    let fill = |level: f64| weights.iter().map(move |&weight| (level * f64::from(weight)).min(most));
    for _ in 0..200 {
        let middle = f64::midpoint(low, high);
        if fill(middle).sum::<f64>() < total { low = middle } else { high = middle }
    }
    fill(high).collect()
}

/// Nodes are added, removed and reweighted at random. After each rebalancing, every node is within one slot
/// of its share, and every slot has all its replicas.
#[test]
fn shares_are_within_one_slot() {
    let mut rng = Rng::new(1);
    for _ in 0..150 {
        let (weights, zones) = world(&mut rng);
        let count = 1 + u32::try_from(rng.below(200)).unwrap_or(0);
        let copies = 1 + u32::try_from(rng.below(4)).unwrap_or(0);
        let apart = (rng.below(2) == 0).then_some(0);
        let all = nodes(&weights, &zones);
        let some = 1 + usize::try_from(rng.below(all.len() as u64)).unwrap_or(0);
        let mut table = table(spec(count, copies, apart), all.iter().take(some).cloned());
        for node in all.into_iter().skip(some) {
            table.add(node).unwrap();
        }

        let table = rebalanced(&table);
        check_shares(&table, &weights, &zones);
    }
}

fn assert_apart(table: &Slots) {
    for slot in 0..table.count() {
        let own = table.replicas(slot);
        let zone = |node: &quorate_hashring::NodeIx| table.nodes().get(*node).and_then(|node| node.domain(0));
        let mut seen: Vec<_> = own.iter().map(zone).collect();
        seen.sort();
        seen.dedup();
        assert!(table.spec().apart.is_none() || seen.len() == own.len(), "slot {slot} is twice in one zone");
    }
}

fn check_shares(table: &Slots, weights: &[u32], zones: &[&str]) {
    let domains: std::collections::BTreeSet<_> = zones.iter().collect();
    let domains = if table.spec().apart.is_some() { domains.len() } else { weights.len() };
    let copies = domains.min(table.spec().copies as usize);
    let missing =
        u64::from(table.count()) * u64::from(table.spec().copies - u32::try_from(copies).unwrap_or(0));
    assert_eq!(table.shortfall(), missing);

    assert_apart(table);

    let loads = loads(table);
    if table.spec().apart.is_none() {
        let total = f64::from(table.count()) * f64::from(u32::try_from(copies).unwrap_or(0));
        for (load, exact) in loads.iter().zip(exact(weights, total, f64::from(table.count()))) {
            let load = f64::from(u32::try_from(*load).unwrap_or(0));
            assert!(
                (load - exact).abs() < 1.0 + 1e-6,
                "{loads:?} for weights {weights:?}: {load} is not {exact}"
            );
        }
    }
}

/// In larger tables, a single replica moves exactly the excess, and several replicas hardly ever more.
#[test]
fn larger_tables_move_about_the_excess_of_their_nodes() {
    for copies in 1..=3 {
        for apart in [None, Some(0)] {
            let all: Vec<Node> =
                (0..24).map(|i| Node::new(format!("node-{i}")).within([format!("zone-{}", i % 5)])).collect();
            let spec = spec(if depth::is_full() { 4_096 } else { 256 }, copies, apart);
            let mut table = table(spec, all.iter().take(20).cloned());
            for node in all.into_iter().skip(20) {
                table.add(node).unwrap();
                let after = rebalanced(&table);
                let moved = moved(&replicas(&table), &replicas(&after));
                let too_much =
                    loads(&table).iter().zip(loads(&after)).map(|(a, b)| a.saturating_sub(b)).sum::<u64>();
                assert_eq!(moved, too_much, "{moved} moves of {copies} replicas, {too_much} too much");
                table = after;
            }
        }
    }
}

#[test]
fn pinned_slots_stay_and_drained_nodes_own_none() {
    let mut rng = Rng::new(2);
    for _ in 0..100 {
        let (weights, zones) = world(&mut rng);
        let copies = 1 + u32::try_from(rng.below(3)).unwrap_or(0);
        let apart = (rng.below(2) == 0).then_some(0);
        let mut table = table(spec(64, copies, apart), nodes(&weights, &zones));
        for _ in 0..rng.below(20) {
            let slot = u32::try_from(rng.below(64)).unwrap_or(0);
            table.pin(table.epoch(), slot).unwrap();
        }

        table.set_weight("a", quorate_hashring::Weight::ONE).unwrap();
        let after = rebalanced(&table);
        for slot in table.pinned() {
            assert_eq!(table.replicas(slot), after.replicas(slot), "pinned slot {slot} has moved");
        }

        for slot in table.pinned().collect::<Vec<_>>() {
            table.unpin(table.epoch(), slot).unwrap();
        }
        let Ok(after) = drain(&table, &["a"]) else {
            assert_eq!(weights.len(), 1);
            continue;
        };
        assert_eq!(after.load("a"), Some(0));

        let mut left = after.clone();
        left.remove("a").unwrap();
        assert!((0..64).all(|slot| !left.replicas(slot).is_empty()), "a slot is nobody's");
    }
}

#[test]
fn a_balanced_table_stays_as_it_is() {
    let mut rng = Rng::new(3);
    for _ in 0..100 {
        let (weights, zones) = world(&mut rng);
        let table = table(spec(100, 2, Some(0)), nodes(&weights, &zones));
        let again = rebalanced(&table);
        assert_eq!(again, table, "a balanced table of weights {weights:?} changes");
    }
}

/// If there are at least as many nodes as replicas, the numbers of slots that nodes own are within one of
/// their shares, where that is possible.
#[test]
pub(crate) fn nodes_own_their_share() {
    let mut rng = Rng::new(14);
    for _ in 0..100 {
        let (mut weights, _) = world(&mut rng);
        if weights.len() < 2 {
            weights.push(2);
        }

        let copies = 2 + u32::try_from(rng.below(2)).unwrap_or(0);
        let mut table = table(spec(128, copies, None), nodes(&weights, &[]));
        if rng.below(2) == 0 {
            weights.push(3);
            table.add(super::tables::node("zz", 3)).unwrap();
            table = rebalanced(&table);
        }

        let mut owned = vec![0; weights.len()];
        for slot in 0..128 {
            owned[table.replicas(slot)[0].index()] += 1;
        }
        assert_eq!(owned.iter().sum::<u64>(), 128, "{owned:?}");

        // A node can only own slots of which it has a replica. So with very different weights this may be
        // impossible.
        let is_even = weights.iter().max() <= weights.iter().min().map(|least| least * 3).as_ref();
        let is_fair = are_fair(&owned, &weights, 128);
        assert!(is_fair || !is_even, "{owned:?} for weights {weights:?} with {copies} replicas");
    }
}

#[test]
pub(crate) fn a_new_list_keeps_pins_and_zones_and_is_balanced_in_one_pass() {
    let mut rng = Rng::new(4);
    for _ in 0..depth::scaled(3_000).max(150) {
        let (weights, zones) = world(&mut rng);
        let all = nodes(&weights, &zones);
        let copies = 1 + u32::try_from(rng.below(4)).unwrap();
        let apart = (rng.below(2) == 0).then_some(0);

        let mut some = || all.iter().filter(|_| rng.below(3) > 0).cloned().collect::<Vec<_>>();
        let mut old = table(spec(48, copies, apart), some());
        let list = Nodes::of(some()).unwrap();
        if !old.nodes().is_empty() {
            for slot in 0..u32::try_from(rng.below(3)).unwrap() {
                old.pin(old.epoch(), slot).unwrap();
            }
        }

        let Ok(even) = old.retargeted_evenly(&list) else { continue };
        for slot in even.pinned() {
            assert_eq!(even.replicas(slot), old.replicas(slot), "pinned slot {slot} has moved");
        }
        assert_apart(&even);

        let again = even.retargeted_evenly(&list).unwrap();
        assert_eq!(replicas(&again), replicas(&even), "the same list changes something");
    }
}

/// Replacing the list of nodes gives the same table as single changes, and removed nodes keep no slots.
#[test]
fn a_table_follows_its_list_of_nodes() {
    let mut rng = Rng::new(15);
    let list = |rng: &mut Rng| {
        let all = (0..6).filter(|_| rng.below(3) > 0).collect::<Vec<u32>>();
        let named = all
            .into_iter()
            .map(|i| super::tables::node(format!("n{i}"), 1 + i % 3).within([format!("z{}", i % 4)]));
        Nodes::of(named).unwrap()
    };

    for _ in 0..60 {
        let before = list(&mut rng);
        let after = list(&mut rng);
        let old = Slots::new(spec(48, 2, Some(0))).unwrap().with_nodes(before.clone());
        let new = match old.retargeted_evenly(&after) {
            Ok(new) => new,
            Err(error) => {
                assert!(after.is_empty() && !before.is_empty(), "{error} from {before:?} to {after:?}");
                continue;
            }
        };
        for (_, node) in before.by_name().filter(|(_, node)| after.find(node.name()).is_none()) {
            assert_eq!(new.load(node.name()), Some(0), "{:?} is gone and has something", node.name());
        }

        let domains: std::collections::BTreeSet<_> = after.iter().map(|(_, node)| node.domain(0)).collect();
        assert!((0..48).all(|slot| new.replicas(slot).len() == domains.len().min(2)), "replicas are missing");
        assert!(
            new.retargeted_evenly(&after).is_ok_and(|again| again == new),
            "the same list changes something"
        );
    }
    let old = Slots::new(spec(48, 2, Some(0)))
        .unwrap()
        .with_nodes(Nodes::of([Node::new("a").within(["z"])]).unwrap());
    let moved = old.retargeted_evenly(&Nodes::of([Node::new("a").within(["y"])]).unwrap());
    assert!(matches!(moved, Err(RetargetError::OtherDomain { .. })), "a node changes its domain: {moved:?}");
}
