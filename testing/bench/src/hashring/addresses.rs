//! From a key to socket addresses. pingora-ketama always hashes with CRC-32, which has no secret key, as XXH3
//! has none.

use core::net::SocketAddr;

use pingora_ketama::{Bucket, Continuum};
use quorate_hashring::NodeMap;

use super::{
    Made,
    changes::builder,
    keys::{KEYS, finder, first_three, replicator, xxh3},
    made,
};
use crate::contest::Contest;

const COUNTS: [u32; 3] = [10, 100, 1_000];

pub(super) fn one() -> Vec<Made> {
    COUNTS.map(|count| made(move || lookups(count))).into()
}

pub(super) fn three() -> Vec<Made> {
    COUNTS.map(|count| made(move || replicas(count))).into()
}

pub(super) fn build() -> Vec<Made> {
    COUNTS.map(|count| made(move || builds(count))).into()
}

fn addresses(count: u32) -> impl Iterator<Item = SocketAddr> {
    (0..count).map(|number| SocketAddr::from(((0x0a00_0000 + number).to_be_bytes(), 6379)))
}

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
    let keyed = ours.clone();
    let theirs = continuum(count);
    let entrants = vec![
        finder("quorate, XXH3", count, move |key| ours.get_by_hash(xxh3(key)).map(number)),
        finder("quorate, SipHash", count, move |key| keyed.get(key.0).map(number)),
        finder("pingora-ketama", count, move |key| theirs.node(key.0).as_ref().map(number)),
    ];
    Contest { what: format!("{count} nodes of 160 tokens"), things: KEYS, entrants }
}

fn replicas(count: u32) -> Contest {
    let ours = map(count);
    let keyed = ours.clone();
    let theirs = continuum(count);
    let entrants = vec![
        replicator("quorate, XXH3", count, move |key| {
            first_three(ours.preference_list_by_hash(xxh3(key)).map(number))
        }),
        replicator("quorate, SipHash", count, move |key| {
            first_three(keyed.preference_list(key.0).map(number))
        }),
        replicator("pingora-ketama", count, move |key| {
            // Its iterator repeats nodes, so the caller skips those.
            let mut all = theirs.node_iter(key.0);
            let first = all.next();
            let second = all.find(|node| Some(*node) != first);
            let third = all.find(|node| Some(*node) != first && Some(*node) != second);
            [first.map(number), second.map(number), third.map(number)]
        }),
    ];
    Contest { what: format!("{count} nodes of 160 tokens"), things: KEYS, entrants }
}

fn builds(count: u32) -> Contest {
    let entrants = vec![
        builder("quorate", count, move || map(count), |map, key| map.get(key.0).map(number)),
        builder(
            "pingora-ketama",
            count,
            move || continuum(count),
            |ring, key| ring.node(key.0).as_ref().map(number),
        ),
    ];
    Contest { what: format!("{count} nodes of 160 tokens"), things: 1, entrants }
}
