//! Maps keys to socket addresses, compared with pingora-ketama. That crate always hashes with CRC-32, which has
//! no secret key, so we also take part with XXH3, which has none either.

use core::net::SocketAddr;

use pingora_ketama::{Bucket, Continuum};
use quorate_hashring::NodeMap;

use super::{
    LazyContest,
    changes::ring_builder,
    keys::{KEYS, first_three, owner_lookup, replica_lookup, xxh3},
    lazy,
};
use crate::contest::Contest;

const NODE_COUNTS: [u32; 3] = [10, 100, 1_000];

pub(super) fn owner_contests() -> Vec<LazyContest> {
    NODE_COUNTS.map(|count| lazy(move || lookups(count))).into()
}

pub(super) fn replica_contests() -> Vec<LazyContest> {
    NODE_COUNTS.map(|count| lazy(move || replicas(count))).into()
}

pub(super) fn build_contests() -> Vec<LazyContest> {
    NODE_COUNTS.map(|count| lazy(move || builds(count))).into()
}

fn addresses(count: u32) -> impl Iterator<Item = SocketAddr> {
    (0..count).map(|number| SocketAddr::from(((0x0a00_0000 + number).to_be_bytes(), 6379)))
}

/// Identifies a node by its IP address.
fn number(address: &SocketAddr) -> u64 {
    let SocketAddr::V4(address) = address else { return 0 };
    u32::from_ne_bytes(address.ip().octets()).into()
}

fn map(count: u32) -> NodeMap<SocketAddr> {
    addresses(count).map(|address| (address, address)).collect()
}

fn continuum(count: u32) -> Continuum {
    let buckets: Vec<_> = addresses(count).map(|address| Bucket::new(address, 1)).collect();
    Continuum::new(&buckets)
}

fn lookups(count: u32) -> Contest {
    let ours = map(count);
    let with_siphash = ours.clone();
    let theirs = continuum(count);
    let entrants = vec![
        owner_lookup("quorate, XXH3", count, move |key| ours.get_by_hash(xxh3(key)).map(number)),
        owner_lookup("quorate, SipHash", count, move |key| with_siphash.get(key.0).map(number)),
        owner_lookup("pingora-ketama", count, move |key| theirs.node(key.0).as_ref().map(number)),
    ];
    Contest { label: format!("{count} nodes of 160 tokens"), operations: KEYS, entrants }
}

fn replicas(count: u32) -> Contest {
    let ours = map(count);
    let with_siphash = ours.clone();
    let theirs = continuum(count);
    let entrants = vec![
        replica_lookup("quorate, XXH3", count, move |key| {
            first_three(ours.preference_list_by_hash(xxh3(key)).map(number))
        }),
        replica_lookup("quorate, SipHash", count, move |key| {
            first_three(with_siphash.preference_list(key.0).map(number))
        }),
        replica_lookup("pingora-ketama", count, move |key| {
            // Its iterator repeats nodes, so the caller skips those.
            let mut nodes = theirs.node_iter(key.0);
            let first = nodes.next();
            let second = nodes.find(|node| Some(*node) != first);
            let third = nodes.find(|node| Some(*node) != first && Some(*node) != second);
            [first.map(number), second.map(number), third.map(number)]
        }),
    ];
    Contest { label: format!("{count} nodes of 160 tokens"), operations: KEYS, entrants }
}

fn builds(count: u32) -> Contest {
    let entrants = vec![
        ring_builder("quorate", count, move || map(count), |map, key| map.get(key.0).map(number)),
        ring_builder(
            "pingora-ketama",
            count,
            move || continuum(count),
            |ring, key| ring.node(key.0).as_ref().map(number),
        ),
    ];
    Contest { label: format!("{count} nodes of 160 tokens"), operations: 1, entrants }
}
