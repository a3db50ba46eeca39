//! Checks that a plan is exactly the difference between two tables.

use core::num::NonZeroU32;
use std::{cmp::Ordering, sync::Arc};

use quorate_hashring::{
    Elastic as _, Hashing, Hrw, KeyHash, ModN, Node, Nodes, Place, PlaceExt as _, Plan, RangeMap, Ring, Rule,
    SlotSpec, Slots, Spread, Weight,
    plan::{Fingerprint, Fraction, HashSpan, Incomparable, KeySpan, PlanError, Region as _, moved_keys},
};
use quorate_machine::Rng;
use quorate_sim::depth;

use super::tables::{drain, node, nodes, rebalanced, table};

/// A ring of some of ten nodes, with few tokens.
pub(crate) fn ring(rng: &mut Rng) -> Ring {
    let tokens = NonZeroU32::MIN.saturating_add(u32::try_from(rng.below(8)).unwrap_or(0));
    let mut table = Ring::new(Hashing::default(), tokens);
    change_nodes(&mut table, rng);
    table
}

/// Such a ring, and the same one after more changes.
pub(crate) fn rings(rng: &mut Rng) -> [Ring; 2] {
    let old = ring(rng);
    let mut new = old.clone();
    change_nodes(&mut new, rng);
    [old, new]
}

/// The plan between two rings whose replicas are on the first `copies` nodes, whatever their zones.
pub(crate) fn plan_ignoring_zones(old: &Ring, new: &Ring, copies: usize) -> Plan<HashSpan> {
    if copies <= 1 {
        return Plan::between(old, new, copies).unwrap();
    }

    let spread = |ring| Spread::new(ring, Rule::copies(u16::try_from(copies).unwrap())).unwrap();
    Plan::between_spreads(&spread(old), &spread(new)).unwrap()
}

/// Adds and removes some nodes, or changes their weights. At least one node remains.
pub(crate) fn change_nodes(table: &mut Ring, rng: &mut Rng) {
    for _ in 0..=rng.below(5) {
        let name = format!("n{}", rng.below(10));
        let weight = 1 + u32::try_from(rng.below(3)).unwrap_or(0);
        let zone = format!("z{}", rng.below(3));
        let is_there = table.nodes().find(&name).is_some();
        match rng.below(3) {
            0 if is_there && table.nodes().len() > 1 => _ = table.remove(&name).unwrap(),
            1 if is_there => _ = table.set_weight(&name, Weight::new(weight).unwrap()).unwrap(),
            _ if !is_there => _ = table.add(node(name, weight).within([zone])).unwrap(),
            _ => {}
        }
    }
}

/// The names of the first preferences of a hash.
fn names(place: &dyn Place, hash: KeyHash, copies: usize) -> Vec<String> {
    let name = |node| place.nodes().get(node).map_or("", Node::name).to_owned();
    place.preferences_of(hash).take(copies).map(name).collect()
}

fn strings(names: &[Arc<str>]) -> Vec<String> {
    names.iter().map(ToString::to_string).collect()
}

/// The plan has a change for this hash exactly if its replicas differ, and the change states the difference.
fn check_hash(plan: &Plan<HashSpan>, hash: KeyHash, before: &[String], after: &[String]) {
    let mut found = plan.changes().iter().filter(|change| change.region().contains(hash));
    let first = found.next();
    let second = found.next();
    assert!(second.is_none(), "{hash:?} is in two changes");

    match first {
        None => assert_eq!(
            before, after,
            "{hash:?} goes from {before:?} to {after:?}, and the plan does not say so"
        ),
        Some(change) => {
            let old = strings(change.old());
            let new = strings(change.new());
            assert_eq!(old, before, "{hash:?} goes from {before:?} to {after:?}, not {change:?}");
            assert_eq!(new, after, "{hash:?} goes from {before:?} to {after:?}, not {change:?}");
            assert_ne!(old, new, "{change:?} is none");
        }
    }
}

/// Checks rings with replicas in a row and in zones at every border, next to it and in between, and slots.
#[test]
pub(crate) fn plans_are_the_exact_difference() {
    let mut rng = Rng::new(4);
    for round in 0..depth::scaled(120) {
        let [old, new] = rings(&mut rng);
        let copies = usize::try_from(rng.below(4)).unwrap_or(0);
        let plan = plan_ignoring_zones(&old, &new, copies);
        assert_eq!(plan.old(), Fingerprint::of(&old, copies).unwrap());
        assert_eq!(plan.new_table(), Fingerprint::of(&new, copies).unwrap());
        assert_eq!(plan.is_empty(), plan.changes().is_empty());

        let zoned = round % 2 == 0 && copies > 0;
        let rule = Rule::copies(u16::try_from(copies.max(1)).unwrap_or(1)).strict(0);
        let spreads =
            (Spread::new(old.clone(), rule.clone()).unwrap(), Spread::new(new.clone(), rule).unwrap());
        let spread = Plan::between_spreads(&spreads.0, &spreads.1).unwrap();
        let borders = old.tokens().chain(new.tokens()).map(|(token, _)| token);
        let around = borders.flat_map(|token| [token.wrapping_sub(1), token, token.wrapping_add(1)]);
        let others = (0..50).map(|i| KeyHash::mixed(i).get()).chain([0, u64::MAX, 1 << 63]);
        for hash in around.chain(others).map(KeyHash::new).collect::<Vec<_>>() {
            check_hash(&plan, hash, &names(&old, hash, copies), &names(&new, hash, copies));
            if zoned {
                let of = |spread: &Spread<Ring>| -> Vec<String> {
                    let nodes = spread.replicas_of(hash);
                    nodes.nodes().map(|node| spread.node(node).map_or("", Node::name).to_owned()).collect()
                };
                check_hash(&spread, hash, &of(&spreads.0), &of(&spreads.1));
            }
        }
    }

    for _ in 0..depth::scaled(60) {
        let weights: Vec<u32> =
            (0..=rng.below(6)).map(|_| 1 + u32::try_from(rng.below(3)).unwrap_or(0)).collect();
        let mut old = table(SlotSpec { count: 100, copies: 2, ..SlotSpec::default() }, nodes(&weights, &[]));
        old.add(Node::new("z")).unwrap();
        let new = rebalanced(&old);
        let plan = Plan::between(&old, &new, 2).unwrap();
        let mut applied = old.clone();
        for change in plan.changes() {
            let find = |name: &Arc<str>| applied.nodes().find(name);
            let replicas: Vec<_> = change.new().iter().filter_map(find).collect();
            applied.assign(applied.epoch(), *change.region(), &replicas).unwrap();
        }

        for slot in 0..100 {
            assert_eq!(
                applied.replicas(slot),
                new.replicas(slot),
                "slot {slot} of the plan is not that of the table"
            );
        }
        assert!(Plan::between(&applied, &new, 2).unwrap().is_empty(), "something is left to do");
    }
}

/// The arcs of a plan and the unchanged ones add up to 2⁶⁴, and adjacent arcs with the same change are
/// merged.
#[test]
fn the_arcs_of_a_plan_cover_exactly_the_changed_hashes() {
    let [a, b] = ["a", "b"].map(|name| ring_of(Hashing::default(), [Node::new(name)]));
    let plan = Plan::between(&a, &b, 1).unwrap();
    assert_eq!(plan.changes().len(), 1, "one owner for another is {:?}", plan.changes());

    let all = plan.changes()[0].region();
    assert_eq!(all.extent(), 1 << 64);
    assert_eq!(
        all.joined(&HashSpan { after: all.to, to: all.to ^ 1 }),
        None,
        "nothing follows the whole ring"
    );
    assert_eq!(plan.moved(), Fraction::new(1, 1));
    assert_eq!(plan.minimum(), Fraction::new(1, 1));

    let mut rng = Rng::new(5);
    for _ in 0..100 {
        let [old, new] = rings(&mut rng);
        let plan = Plan::between(&old, &new, 1).unwrap();
        let extents: u128 = plan.changes().iter().map(|change| change.region().extent()).sum();
        assert!(extents <= 1 << 64, "{extents} hashes move");

        assert_eq!(plan.moved(), Fraction::new(extents, 1 << 64), "{} of {extents}", plan.moved());

        // Compute the same by iterating over all borders.
        let mut borders: Vec<u64> = old.tokens().chain(new.tokens()).map(|(token, _)| token).collect();
        borders.sort_unstable();
        borders.dedup();
        let changes = |hash: u64| names(&old, KeyHash::new(hash), 1) != names(&new, KeyHash::new(hash), 1);
        let length = |i: usize| {
            let after = borders[(i + borders.len() - 1) % borders.len()];
            if borders.len() == 1 { 1 << 64 } else { u128::from(borders[i].wrapping_sub(after)) }
        };
        let walked: u128 = (0..borders.len()).filter(|&i| changes(borders[i])).map(length).sum();
        assert_eq!(walked, extents);

        for (i, change) in plan.changes().iter().enumerate() {
            for other in plan.changes().iter().skip(i + 1) {
                let touch =
                    change.region().to == other.region().after || other.region().to == change.region().after;
                let alike = change.old() == other.old() && change.new() == other.new();
                assert!(!(touch && alike), "{change:?} and {other:?} are one");
            }
        }
    }
}

/// A ring with 4 tokens per unit of weight.
pub(crate) fn ring_of(hashing: Hashing, nodes: impl IntoIterator<Item = Node>) -> Ring {
    let mut ring = Ring::new(hashing, NonZeroU32::MIN.saturating_add(3));
    for node in nodes {
        ring.add(node).unwrap();
    }
    ring
}

#[test]
fn a_plan_moves_at_least_the_unavoidable_fraction() {
    let mut rng = Rng::new(6);
    for _ in 0..200 {
        let [old, new] = rings(&mut rng);
        for copies in 1..4 {
            let plan = plan_ignoring_zones(&old, &new, copies);
            assert!(plan.moved() >= plan.unavoidable(), "{} of {}", plan.moved(), plan.unavoidable());
            assert!(plan.moved() <= Fraction::new(1, 1), "{} moves", plan.moved());
        }
    }

    for (old, new, least) in [
        (vec![1, 1, 1], vec![1, 1, 1, 1], (1, 4)),
        (vec![1, 1, 1, 1], vec![1, 1, 1], (1, 4)),
        (vec![1, 2, 3], vec![1, 2, 3], (0, 1)),
        (vec![1, 1], vec![1, 3], (1, 4)),
        (vec![3, 1], vec![1, 3], (1, 2)),
        (vec![], vec![1, 1], (1, 1)),
        (vec![], vec![], (0, 1)),
    ] {
        let spec = SlotSpec { count: 240, ..SlotSpec::default() };
        let slots = (table(spec, nodes(&old, &[])), table(spec, nodes(&new, &[])));
        let plan = Plan::between(&slots.0, &slots.1, 1).unwrap();
        assert_eq!(plan.minimum(), Fraction::new(least.0, least.1), "{} is not {least:?}", plan.minimum());

        let [old, new] = [old, new].map(|weights| ring_of(Hashing::default(), nodes(&weights, &[])));
        let plan = Plan::between(&old, &new, 2).unwrap();
        assert_eq!(plan.minimum(), Fraction::new(least.0, least.1), "{} is not {least:?}", plan.minimum());
    }

    let heavy = |weights: &[u32]| {
        ModN::new(Hashing::default()).with_nodes(Nodes::of(nodes(weights, &[])).unwrap()).unwrap()
    };
    let swapped = moved_keys(&heavy(&[1, 1]), &heavy(&[1]), []).unwrap().minimum;
    assert_eq!(swapped, Fraction::new(1, 2));

    // A drained node is still in the table, but has no share.
    let slots = table(SlotSpec { count: 240, ..SlotSpec::default() }, nodes(&[1, 1, 1], &[]));
    let plan = Plan::between(&slots, &drain(&slots, &["a"]).unwrap(), 1).unwrap();
    assert_eq!(plan.minimum(), Fraction::new(1, 3));

    // With a single replica, rebalancing moves exactly the minimum.
    for count in [100, 240, 1_000] {
        let spec = SlotSpec { count, ..SlotSpec::default() };
        let mut old = table(spec, nodes(&[1, 1, 1, 1, 1], &[]));
        old.add(Node::new("f")).unwrap();
        let plan = Plan::between(&old, &rebalanced(&old), 1).unwrap();
        assert_eq!(plan.moved(), plan.unavoidable());

        let apart = plan.moved().as_f64() - plan.minimum().as_f64();
        assert!(apart.abs() * f64::from(count) < 6.0, "{} is far from {}", plan.moved(), plan.minimum());
    }
}

#[test]
fn a_plan_has_the_fingerprints_of_both_tables() {
    let old = ring_of(Hashing::default(), nodes(&[1, 1, 1], &[]));
    let new = ring_of(Hashing::default(), nodes(&[1, 1, 1, 1], &[]));
    let plan = Plan::between(&old, &new, 2).unwrap();

    assert_eq!(plan.old(), Fingerprint::of(&old, 2).unwrap());
    assert_eq!(plan.new_table(), Fingerprint::of(&new, 2).unwrap());
    assert_ne!(plan.old(), plan.new_table());
    assert_eq!(Plan::between(&&old, &&new, 2).unwrap(), plan, "references have the same plan");
}

type Owners = Vec<Arc<str>>;

pub(crate) fn range_plan(
    old: &RangeMap<u8, Owners>,
    new: &RangeMap<u8, Owners>,
) -> Result<Plan<KeySpan<u8>>, PlanError> {
    Plan::between_keyed_ranges(old, new, |key| vec![*key])
}

fn owners(names: &[&str]) -> Owners {
    names.iter().map(|name| Arc::from(*name)).collect()
}

/// A plan with one range for each pair of old and new nodes. Each letter is the name of a node.
pub(crate) fn plan_of(changes: &[[&str; 2]]) -> Plan<KeySpan<u8>> {
    let [old, new] = [0, 1].map(|side| {
        let mut map = RangeMap::new(Owners::new());
        for (start, change) in (1..).zip(changes) {
            let (_, id) = map.split(map.locate(&start).id, start, map.locate(&start).epoch).unwrap();
            let names = change[side].chars().map(|name| name.to_string().into()).collect();
            map.assign(id, names, map.locate(&start).epoch).unwrap();
        }
        map
    });
    range_plan(&old, &new).unwrap()
}

#[test]
fn a_move_has_the_position_of_its_new_node_or_else_of_the_dropped_one() {
    let plan = plan_of(&[["abc", "ad"]]);
    assert!(plan.moves().map(|made| made.replica).eq([1, 2]), "{plan:?}");
}

/// A map after some random changes, and after some more.
pub(crate) fn range_maps(rng: &mut Rng) -> [RangeMap<u8, Owners>; 2] {
    let mut old = RangeMap::new(owners(&["a", "b"]));
    for _ in 0..16 {
        change_range(&mut old, rng);
    }

    let mut new = old.clone();
    for _ in 0..10 {
        change_range(&mut new, rng);
    }
    [old, new]
}

/// Splits a range, assigns it to other nodes, or merges it with the next one.
fn change_range(map: &mut RangeMap<u8, Owners>, rng: &mut Rng) {
    let key = u8::try_from(1 + rng.below(255)).unwrap();
    let range = map.locate(&key);
    let id = range.id;
    let epoch = range.epoch;

    match rng.below(5) {
        0 | 1 if range.start != Some(&key) => {
            map.split(id, key, epoch).unwrap();
        }
        2 if range.end.is_some() => {
            // Only ranges with the same nodes can be merged.
            let next = map.locate(range.end.unwrap());
            let next_id = next.id;
            let (next_epoch, _) = map.assign(next_id, range.value.clone(), next.epoch).unwrap();
            map.merge((id, epoch), (next_id, next_epoch)).unwrap();
        }
        _ => {
            let lists: [&[&str]; 5] = [&["a", "b"], &["b", "a"], &["c"], &["a", "c", "d"], &["e", "d", "b"]];
            map.assign(id, owners(lists[usize::try_from(rng.below(5)).unwrap()]), epoch).unwrap();
        }
    }
}

#[test]
pub(crate) fn ranges_are_compared_piece_by_piece() {
    let mut rng = Rng::new(7);
    for _ in 0..100 {
        let [old, map] = range_maps(&mut rng);
        let plan = range_plan(&old, &map).unwrap();
        for key in 0..=255_u8 {
            let within = |span: &KeySpan<u8>| {
                span.start.is_none_or(|start| start <= key) && span.end.is_none_or(|end| key < end)
            };
            let mut found = plan.changes().iter().filter(|change| within(change.region()));
            let before = old.locate(&key).value;
            let after = map.locate(&key).value;
            match (found.next(), found.next()) {
                (None, _) => assert_eq!(before, after, "key {key} moves and the plan does not say so"),
                (Some(change), None) => {
                    assert_eq!(change.old(), &before[..], "key {key}: {change:?}");
                    assert_eq!(change.new(), &after[..], "key {key}: {change:?}");
                }
                (Some(_), Some(_)) => panic!("key {key} is in two changes"),
            }
        }
        assert!(range_plan(&map, &map).unwrap().is_empty(), "nothing moves to itself");
    }
}

#[test]
fn fractions_are_exact() {
    for (a, b) in (0..12_u128).flat_map(|a| (1..12_u128).map(move |b| (a, b))) {
        for (c, d) in (0..12_u128).flat_map(|c| (1..12_u128).map(move |d| (c, d))) {
            let one = Fraction::new(a, b);
            let two = Fraction::new(c, d);
            assert_eq!(one.cmp(&two), (a * d).cmp(&(c * b)), "{a}/{b} and {c}/{d}");
            assert_eq!((one == two), (a * d == c * b), "{a}/{b} and {c}/{d}");
        }
    }

    assert_eq!(Fraction::new(3, 8).as_f64().to_string(), "0.375");

    let most = u128::MAX;
    for (one, two, order) in [
        (Fraction::new(most, most - 1), Fraction::new(most - 1, most - 2), Ordering::Less),
        (Fraction::new(most, 1), Fraction::new(most - 1, 1), Ordering::Greater),
        (Fraction::new(1, most), Fraction::new(1, most - 1), Ordering::Less),
        (Fraction::new(most, most), Fraction::new(1, 1), Ordering::Equal),
        (Fraction::new(5, 0), Fraction::ZERO, Ordering::Equal),
        (Fraction::new(0, 0), Fraction::ZERO, Ordering::Equal),
    ] {
        assert_eq!(one.cmp(&two), order, "{one} and {two}");
        assert_eq!(two.cmp(&one), order.reverse(), "{one} and {two}");
    }
}

#[test]
fn tables_of_different_kinds_have_no_plan() {
    let spec = SlotSpec { count: 64, ..SlotSpec::default() };
    let one = table(spec, nodes(&[1, 1], &[]));
    let incomparable = |plan: Result<Plan<u32>, PlanError>| matches!(plan, Err(PlanError::Incomparable(_)));
    for other in [
        SlotSpec { count: 65, ..spec },
        SlotSpec { hashing: Hashing::keyed([0, 1]), ..spec },
        SlotSpec { tags: true, ..spec },
    ] {
        let other = table(other, nodes(&[1, 1], &[]));
        assert!(incomparable(Plan::between(&one, &other, 1)), "a plan to {:?}", other.spec());
    }

    let mut rng = Rng::new(8);
    let old = ring(&mut rng);
    let other = ring_of(Hashing::keyed([1, 2]), old.nodes().iter().map(|(_, node)| node.clone()));
    assert!(Plan::between(&old, &other, 1).is_err(), "a plan between rings that hash differently");

    let none = ring_of(Hashing::default(), []);
    assert!(Plan::between(&none, &none, 3).unwrap().is_empty(), "nothing moves among no nodes");

    // A plan belongs to its two tables only.
    let mut two = one.clone();
    two.add(Node::new("c")).unwrap();
    let two = rebalanced(&two);
    let print = |slots: &Slots| Fingerprint::of(slots, 1);
    let plan = Plan::between(&one, &two, 1).unwrap();
    assert_eq!(Ok(plan.old()), print(&one));
    assert_eq!(Ok(plan.new_table()), print(&two));

    let mut heavier = one.clone();
    heavier.set_weight("a", Weight::new(2).unwrap()).unwrap();
    let prints = [
        print(&one).unwrap(),
        print(&two).unwrap(),
        print(&heavier).unwrap(),
        Fingerprint::of(&one, 0).unwrap(),
    ];

    for (i, print) in prints.iter().enumerate() {
        assert_eq!(prints.iter().position(|other| other == print), Some(i), "two tables are {print}");
    }

    // Node indexes have no effect.
    let again = table(spec, [node("b", 1), node("a", 1)]);
    assert_eq!(print(&again), print(&one), "a fingerprint depends on indexes");
    assert!(Plan::between(&again, &one, 1).unwrap().is_empty(), "indexes move");
}

#[test]
fn keys_are_counted_where_there_are_no_regions() {
    let hashes: Vec<_> = (0..4_000).map(KeyHash::mixed).collect();
    let mut rng = Rng::new(9);
    for _ in 0..40 {
        let [old, new] = rings(&mut rng);
        let plan = Plan::between(&old, &new, 1).unwrap();
        let planned = |&&hash: &&KeyHash| plan.changes().iter().any(|change| change.region().contains(hash));
        let counted = moved_keys(&old, &new, hashes.iter().copied()).unwrap();
        assert_eq!(counted.moved, hashes.iter().filter(planned).count() as u64, "{counted:?}");
        assert_eq!(counted.minimum, plan.minimum(), "{counted:?}, not {}", plan.minimum());
    }

    // `Hrw` moves no key unnecessarily, and `ModN` moves nearly all keys.
    let all = Nodes::of(nodes(&[1, 1, 1, 1], &[])).unwrap();
    let mut more = all.clone();
    more.add(Node::new("e")).unwrap();
    let hrw = |nodes: &Nodes| Hrw::new(Hashing::default()).with_nodes(nodes.clone()).unwrap();
    let mod_n = |nodes: &Nodes| ModN::new(Hashing::default()).with_nodes(nodes.clone()).unwrap();
    let good = moved_keys(&hrw(&all), &hrw(&more), hashes.iter().copied()).unwrap();
    let bad = moved_keys(&mod_n(&all), &mod_n(&more), hashes.iter().copied()).unwrap();
    assert_eq!(good.needless, 0, "{good:?}");
    assert!(good.moved > 600, "{good:?}");
    assert!(bad.needless > 2_000 && bad.moved > 3_000, "{bad:?}");
    assert_eq!(good.minimum, Fraction::new(1, 5), "{good:?}");

    let none = ModN::new(Hashing::default()).with_nodes(Nodes::new()).unwrap();
    let born = moved_keys(&none, &hrw(&all), hashes.iter().copied()).unwrap();
    assert_eq!((born.moved, born.needless), (4_000, 0), "{born:?}");
    assert_eq!(born.keys, 4_000);
    assert_eq!(moved_keys(&none, &none, []).unwrap().part(), Fraction::ZERO, "nothing of nothing");
}

#[test]
pub(crate) fn a_plan_that_drops_the_last_replica_of_a_key_is_rejected() {
    let rejected = Some(PlanError::DropsLastReplica);

    let ring = Ring::from_iter(["a", "b", "c"]);
    assert_eq!(Plan::between(&ring, &Ring::default(), 2).err(), rejected);

    let spec = SlotSpec { count: 16, copies: 2, ..SlotSpec::default() };
    let slots = table(spec, nodes(&[1, 1], &[]));
    assert_eq!(Plan::between(&slots, &Slots::new(spec).unwrap(), 2).err(), rejected);

    let all_up = Spread::new(&ring, Rule::copies(2)).unwrap();
    let mut all_down = all_up.clone();
    all_down.set_down(ring.nodes().iter().map(|(index, _)| index)).unwrap();
    assert_eq!(Plan::between_spreads(&all_up, &all_down).err(), rejected);

    // Only one of two ranges loses its nodes.
    let old: RangeMap<u8, Owners> = RangeMap::new(owners(&["a"]));
    let mut new = old.clone();
    let whole = old.locate(&7);
    new.split(whole.id, 7, whole.epoch).unwrap();
    let upper = new.locate(&7);
    new.assign(upper.id, owners(&[]), upper.epoch).unwrap();
    assert_eq!(range_plan(&old, &new).err(), rejected);

    // Keys that had no replica lose nothing.
    assert!(range_plan(&new, &new).unwrap().is_empty());
    assert!(Plan::between_spreads(&all_down, &all_down).unwrap().is_empty());
    assert_eq!(range_plan(&new, &old).unwrap().move_count(), 1);
}

#[test]
pub(crate) fn a_stored_plan_that_drops_the_last_replica_of_a_key_is_rejected() {
    let plan = Plan::between(&Ring::from_iter(["a", "b"]), &Ring::from_iter(["a"]), 2).unwrap();
    let mut stored = serde_json::to_value(&plan).unwrap();
    stored["changes"][0]["new"] = serde_json::json!([]);

    let error = serde_json::from_str::<Plan<HashSpan>>(&stored.to_string()).unwrap_err();
    assert_eq!(error.to_string(), PlanError::DropsLastReplica.to_string());
}

#[test]
pub(crate) fn several_replicas_on_a_ring_with_zones_need_a_rule() {
    let zoned = ring_of(Hashing::default(), nodes(&[1, 1, 1], &["n", "n", "s"]));
    let plain = ring_of(Hashing::default(), nodes(&[1, 1, 1, 1], &[]));
    assert_eq!(Plan::between(&zoned, &plain, 2), Err(PlanError::NeedsRule));
    assert_eq!(Plan::between(&plain, &zoned, 2), Err(PlanError::NeedsRule));
    assert!(Plan::between(&zoned, &plain, 1).is_ok(), "no rule changes the owner");

    // The remedy gives the same plan, so stored progress fits it.
    let smaller = ring_of(Hashing::default(), nodes(&[1, 1, 1], &[]));
    assert_eq!(plan_ignoring_zones(&smaller, &plain, 2), Plan::between(&smaller, &plain, 2).unwrap());
}

#[test]
pub(crate) fn keys_are_not_counted_between_different_hash_keys() {
    let [old, new] = [[0, 0], [1, 2]].map(|key| ring_of(Hashing::keyed(key), nodes(&[1, 1, 1], &[])));
    assert_eq!(moved_keys(&old, &new, (0..100).map(KeyHash::mixed)), Err(Incomparable));
}
