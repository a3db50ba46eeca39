//! Compares the methods of a `NodeMap` with the tables that it wraps.

use quorate_hashring::{
    AddError, Elastic, Maglev, Node, NodeMap, Nodes, Place, Ring, RingDialect, Rule, Spread,
};

use crate::{
    contest::{Contest, Entrant, LazyContest, Measurement},
    cpu::timed,
};

const KEYS: u64 = 256;

pub(super) fn replica_contests() -> Vec<LazyContest> {
    [6, 30, 300].map(|count| super::lazy(move || replicas(count))).into()
}

pub(super) fn list_contests() -> Vec<LazyContest> {
    vec![
        super::lazy(|| list("ring", Ring::default(), Ring::with_nodes)),
        super::lazy(|| list("ketama", Ring::like(RingDialect::Libketama), Ring::with_nodes)),
        super::lazy(|| list("Maglev", Maglev::default(), Maglev::with_nodes)),
    ]
}

fn nodes_in_three_zones(count: u32) -> Vec<Node> {
    let node = |number: u32| Node::new(format!("node-{number:04}")).within([format!("zone-{}", number % 3)]);
    (0..count).map(node).collect()
}

/// The value of a node is its index, so both entrants return the same numbers.
fn replicas(count: u32) -> Contest {
    let map: NodeMap<u64> = nodes_in_three_zones(count).into_iter().zip(0..).collect();
    let rule = Rule::copies(3).even(0);
    let spread = Spread::new(map.table().clone(), rule.clone()).expect("each node has a zone");

    let entrants = vec![
        lookups("NodeMap::replicas", move |key| {
            map.replicas(key, &rule).expect("each node has a zone").into_iter().sum()
        }),
        lookups("Spread", move |key| spread.replicas(key).nodes().map(|index| u64::from(index.get())).sum()),
    ];
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}

fn lookups(name: &'static str, look_up: impl Fn(&[u8]) -> u64 + 'static) -> Entrant {
    Entrant::new(name, move |times| {
        (0..times * KEYS).map(|key| look_up(&u128::from(key % KEYS).to_le_bytes())).sum()
    })
}

fn list<P: Elastic + Clone + 'static>(
    label: &str,
    empty: P,
    with_nodes: fn(P, Nodes) -> Result<P, AddError>,
) -> Contest {
    let set_nodes = |empty, nodes| {
        let mut map = NodeMap::from_fn(empty, |_| ());
        map.set_nodes(nodes, |_| ()).expect("the nodes fit");
        map
    };
    let build = move |empty, nodes| {
        let nodes = Nodes::of(nodes).expect("the names differ");
        with_nodes(empty, nodes).expect("the nodes fit")
    };

    let entrants = vec![
        builder("NodeMap::set_nodes", empty.clone(), set_nodes, NodeMap::table),
        builder("with_nodes", empty, build, |table| table),
    ];
    Contest { label: format!("{label}, 1,000 nodes"), operations: 1, entrants }
}

/// The result is the sum of the indexes of some keys' owners.
fn builder<P: Place + Clone + 'static, T: 'static>(
    name: &'static str,
    empty: P,
    build: impl Fn(P, Vec<Node>) -> T + 'static,
    table_of: fn(&T) -> &P,
) -> Entrant {
    Entrant::prepared(name, move |times| {
        let mut work = Measurement::default();
        for _ in 0..times {
            let nodes = nodes_in_three_zones(1_000);
            let (time, result) = timed(|| build(empty.clone(), nodes));

            let table = table_of(&result);
            let owners = (0..KEYS).filter_map(|key| table.locate(table.hash(&key.to_le_bytes())));
            work.sum += owners.map(|index| u64::from(index.get())).sum::<u64>();
            work.time += time;
        }
        work
    })
}
