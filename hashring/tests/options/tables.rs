//! The tables, hash functions and keys that are combined.

use std::num::NonZeroU32;

use quorate_hashring::{
    Anchor, Elastic as _, Hashing, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node, Nodes, Plan,
    Ring, RingDialect, Rule, SlotSpec, Slots, Spread, plan::HashSpan,
};
use quorate_sim::depth;

use super::case::{Case, Keys, Promises};

const HASHINGS: [Hashing; 8] = [
    Hashing::keyed([0, 0]),
    Hashing::Sip24 { key: [1, 2] },
    Hashing::Md5,
    Hashing::OneAtATime,
    Hashing::Fnv1a64,
    Hashing::Xxh64 { seed: 0 },
    Hashing::Murmur2 { seed: 0xc70f_6907 },
    Hashing::RedisSlot,
];

const DIALECTS: [RingDialect; 8] = [
    RingDialect::Libketama,
    RingDialect::Libmemcached,
    RingDialect::LibmemcachedWeighted,
    RingDialect::Spymemcached,
    RingDialect::Twemproxy,
    RingDialect::Envoy { size_min: 1_024 },
    RingDialect::EnvoyMurmur2 { size_min: 1_024 },
    RingDialect::EnvoyListed { size_min: 1_024, murmur2: false },
];

const MIXING: Promises =
    Promises { arcs: f64::INFINITY, balanced: 3, moves_least: true, mixes: true, has_spares: true };
const DIRECT: Promises = Promises { mixes: false, ..MIXING };

fn uuid(number: u64) -> String {
    let [high, low] = [1, 2].map(|round| KeyHash::mixed(number).salted(round).get());
    let hex = format!("{high:016x}{low:016x}");
    format!("{}-{}-4{}-a{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

fn keys(hashing: Hashing) -> Vec<Keys> {
    let count = if depth::is_full() { 2_000 } else { 300 };
    let of = |kind, key: fn(u64) -> Vec<u8>| {
        let hashes = (0..count).map(|number| hashing.key(&key(number))).collect();
        Keys { kind, hashes }
    };

    let mut keys = vec![
        of("user:N", |number| format!("user:{number}").into_bytes()),
        of("UUID", |number| uuid(number).into_bytes()),
    ];
    if depth::is_full() {
        keys.push(of("big-endian", |number| number.to_be_bytes().to_vec()));
        keys.push(of("little-endian", |number| number.to_le_bytes().to_vec()));
        keys.push(of("decimal", |number| number.to_string().into_bytes()));
    }
    keys
}

fn for_each_case(check: fn(&Case<'_>)) {
    let plain: &[usize] = if depth::is_full() { &[1, 2, 3, 4, 6, 8, 15] } else { &[1, 3, 4] };
    let weighted: &[usize] = if depth::is_full() { &[2, 7, 12] } else { &[7] };

    for hashing in HASHINGS {
        let keys = &keys(hashing);
        for &count in plain {
            check(&Case { hashing, count, is_weighted: false, keys });
        }
        for &count in weighted {
            check(&Case { hashing, count, is_weighted: true, keys });
        }
    }
}

fn check_ring(case: &Case<'_>, name: &str, promises: Promises, build: impl Fn(Nodes) -> Ring) {
    let [old, new] = case.check(name, promises, build);
    let spread = |ring| Spread::new(ring, Rule::copies(3)).unwrap();
    let plan = Plan::between_spreads(&spread(&old), &spread(&new)).unwrap();
    case.check_plan(name, [&old, &new], plan.changes(), HashSpan::contains);
}

#[test]
fn rings_keep_their_promises() {
    for_each_case(|case| {
        let empty = Ring::new(case.hashing, NonZeroU32::new(40).unwrap());
        let promises = Promises { arcs: 20.0, ..DIRECT };
        check_ring(case, "Ring", promises, |nodes| empty.clone().with_nodes(nodes).unwrap());

        let promises = Promises { arcs: 200.0, balanced: 1, ..DIRECT };
        check_ring(case, "allocated Ring", promises, |nodes| {
            let mut ring = empty.clone();
            for (_, node) in nodes.iter() {
                let tokens = ring.allocate(node.weight(), 16 * node.weight().get());
                ring.add_at(node.clone(), tokens).unwrap();
            }
            ring
        });
    });
}

#[test]
fn dialects_keep_their_promises() {
    for_each_case(|case| {
        let is_checked = |dialect: &RingDialect| depth::is_full() || dialect.hashing() == case.hashing;
        for dialect in DIALECTS.into_iter().filter(is_checked) {
            // This one makes its tokens with the hash of keys, as its original does.
            let has_clustered_tokens =
                dialect == RingDialect::Libmemcached && case.hashing == Hashing::Fnv1a64;
            let balanced = if has_clustered_tokens { 0 } else { 3 };
            let promises = Promises { arcs: 16.0, balanced, moves_least: false, ..DIRECT };

            let empty = Ring::with_dialect(dialect).with_hashing(case.hashing);
            let name = format!("{dialect:?}");
            check_ring(case, &name, promises, |nodes| empty.clone().with_nodes(nodes).unwrap());
        }
    });
}

#[test]
fn rendezvous_hashing_and_maglev_keep_their_promises() {
    for_each_case(|case| {
        let hashing = case.hashing;
        case.check("Hrw", MIXING, |nodes| Hrw::new(hashing).with_nodes(nodes).unwrap());

        let size = MaglevSize::new(if depth::is_full() { 10_007 } else { 1_009 }).unwrap();
        let promises = Promises { moves_least: false, ..DIRECT };
        case.check("Maglev", promises, |nodes| Maglev::new(hashing, size).with_nodes(nodes).unwrap());
        if hashing == (Hashing::Xxh64 { seed: 0 }) {
            case.check("Envoy's Maglev", promises, |nodes| Maglev::envoy(size).with_nodes(nodes).unwrap());
        }
    });
}

fn check_slots(case: &Case<'_>, count: u32, apart: Option<u32>) {
    let spec = SlotSpec { hashing: case.hashing, count, copies: 3, apart, tags: false };
    let first = Slots::new(spec).unwrap().with_nodes(case.nodes(case.count));

    // An owner is one of the replicas, so weights decide only while no node has every slot.
    let has_balanced_owners = apart.is_none() && (!case.is_weighted || case.count > 6);
    let balanced = usize::from(has_balanced_owners);
    let promises = Promises { balanced, moves_least: false, has_spares: false, ..DIRECT };

    let name = format!("{count} Slots, apart: {apart:?}");
    let [old, new] = case.check(&name, promises, |nodes| first.retargeted_evenly(&nodes).unwrap());
    let plan = Plan::between(&old, &new, 3).unwrap();
    case.check_plan(&name, [&old, &new], plan.changes(), |&slot, hash| old.slot_of(hash) == slot);
}

#[test]
fn slots_keep_their_promises() {
    for_each_case(|case| {
        check_slots(case, if depth::is_full() { 1_024 } else { 128 }, None);

        let has_three_zones = case.count >= 5;
        if has_three_zones {
            check_slots(case, 100, Some(0));
        }
    });
}

fn anchor_after_removals(hashing: Hashing, nodes: Nodes) -> Anchor {
    let mut table = Anchor::new(hashing).with_nodes(nodes).unwrap();
    let names = ["a", "b", "c", "d", "e"];
    for name in names {
        table.add(Node::new(name)).unwrap();
    }
    for name in names {
        table.remove(name).unwrap();
    }
    table
}

fn check_unweighted(case: &Case<'_>) {
    let hashing = case.hashing;
    case.check("Jump", MIXING, |nodes| Jump::new(hashing).with_nodes(nodes).unwrap());
    case.check("JumpBack", MIXING, |nodes| JumpBack::new(hashing).with_nodes(nodes).unwrap());

    let promises = Promises { moves_least: false, ..DIRECT };
    case.check("ModN", promises, |nodes| ModN::new(hashing).with_nodes(nodes).unwrap());

    case.check("Anchor", MIXING, |nodes| Anchor::new(hashing).with_nodes(nodes).unwrap());
    let reserving = Anchor::reserving(hashing, u32::try_from(case.count + 1).unwrap());
    case.check("reserving Anchor", DIRECT, |nodes| reserving.clone().with_nodes(nodes).unwrap());
    let promises = Promises { moves_least: false, ..MIXING };
    case.check("Anchor after removals", promises, |nodes| anchor_after_removals(hashing, nodes));
}

#[test]
fn tables_without_weights_keep_their_promises() {
    for_each_case(|case| {
        if !case.is_weighted {
            check_unweighted(case);
        }
    });
}
