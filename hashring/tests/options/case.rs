//! One combination of options, and the checks that any table must pass with it.

use std::collections::BTreeSet;

use quorate_hashring::{
    Bounded, Hashing, KeyHash, Node, NodeIx, NodeMap, Nodes, Place, PlaceExt as _, Rule, Spread, Weight,
    bounded::LoadFactor,
    plan::{Change, Region},
};
use quorate_sim::harness::formats::{Value, through_both};

use super::balance;

pub(crate) const REPLICAS: usize = 3;

/// What the documentation of a table promises.
#[derive(Clone, Copy)]
pub(crate) struct Promises {
    /// How many random arcs make up the share of a node of weight 1; infinite if shares are exact.
    pub(crate) arcs: f64,
    /// How many positions of a preference list are balanced.
    pub(crate) balanced: usize,
    /// Whether a key moves only to a node that joins.
    pub(crate) moves_least: bool,
    /// Whether it mixes a hash again, so that even `Fnv1a64` spreads similar keys.
    pub(crate) mixes: bool,
    /// Whether a preference list continues beyond the replicas.
    pub(crate) has_spares: bool,
}

/// The hashes of one kind of key.
pub(crate) struct Keys {
    pub(crate) kind: &'static str,
    pub(crate) hashes: Vec<KeyHash>,
}

pub(crate) struct Case<'a> {
    pub(crate) hashing: Hashing,
    pub(crate) count: usize,
    pub(crate) is_weighted: bool,
    pub(crate) keys: &'a [Keys],
}

impl Case<'_> {
    pub(crate) fn nodes(&self, count: usize) -> Nodes {
        let node = |number: usize| {
            let weight = if self.is_weighted { [1, 3, 2][number % 3] } else { 1 };
            let zone = ["north", "south", "west"][number / 2 % 3];
            Node::new(format!("10.0.1.{number}:11211")).weighing(Weight::new(weight).unwrap()).within([zone])
        };
        Nodes::of((0..count).map(node)).unwrap()
    }

    fn label(&self, table: &str) -> String {
        format!("{table} with {:?} and {} nodes, weighted: {}", self.hashing, self.count, self.is_weighted)
    }

    fn some_hashes(&self) -> &[KeyHash] {
        &self.keys[0].hashes[..50]
    }

    /// Checks a table and the same table with one more node, and returns both.
    pub(crate) fn check<T: Place + Value>(
        &self,
        name: &str,
        promises: Promises,
        build: impl Fn(Nodes) -> T,
    ) -> [T; 2] {
        let old = build(self.nodes(self.count));
        let new = build(self.nodes(self.count + 1));
        through_both(&old);

        let label = self.label(name);
        for keys in self.keys {
            self.check_lists(&old, promises, keys, &format!("{label}, keys: {}", keys.kind));
        }
        if promises.moves_least {
            self.check_moves(&old, &new, &label);
        }
        self.check_map(&old, &label);
        self.check_bounded(&old, promises, &label);
        self.check_spread(&old, promises, &label);
        [old, new]
    }

    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    fn check_lists(&self, table: &dyn Place, promises: Promises, keys: &Keys, label: &str) {
        let mut lists = Vec::new();
        for &hash in &keys.hashes {
            let list: Vec<NodeIx> = table.preferences_of(hash).take(REPLICAS).collect();
            assert_eq!(list.len(), self.count.min(REPLICAS), "{label}");
            assert_eq!(Some(list[0]), table.locate(hash), "{label}");
            assert!((1..list.len()).all(|at| !list[..at].contains(&list[at])), "{label}: {list:?}");
            lists.push(list);
        }

        // The documentation of `Fnv1a64` states this limit.
        let clusters = self.hashing == Hashing::Fnv1a64 && !promises.mixes && keys.kind != "UUID";
        let balanced = if clusters { 0 } else { promises.balanced };

        // The keys, the values of a short hash and the arcs of a ring are each a random sample.
        let values = if self.hashing == Hashing::RedisSlot { 16_384.0 } else { f64::INFINITY };
        let arcs = promises.arcs * table.nodes().weight() as f64;
        let samples = 1.0 / (1.0 / lists.len() as f64 + 1.0 / values + 1.0 / arcs);
        balance::check(table.nodes(), &lists, balanced, samples, label);
    }

    fn check_moves(&self, old: &dyn Place, new: &dyn Place, label: &str) {
        for &hash in self.keys.iter().flat_map(|keys| &keys.hashes) {
            let owner = new.locate(hash).unwrap();
            let is_new = owner.index() == self.count;
            assert!(is_new || Some(owner) == old.locate(hash), "{label}: {hash:?} moves to an old node");
        }
    }

    fn check_map(&self, table: &dyn Place, label: &str) {
        let map = NodeMap::from_fn(table, |node| table.nodes().find(node.name()).unwrap());
        for &hash in self.some_hashes() {
            let values = map.preference_list_by_hash(hash).copied().take(REPLICAS);
            assert!(values.eq(table.preferences_of(hash).take(REPLICAS)), "{label}: {hash:?}");
        }
    }

    fn check_bounded(&self, table: &dyn Place, promises: Promises, label: &str) {
        let mut bounded = Bounded::new(table, LoadFactor::percent(125).unwrap());
        for &hash in self.some_hashes() {
            let node = bounded.assign_hash(hash);
            assert!(node.is_some() || !promises.has_spares, "{label}: {hash:?}");
        }

        for (node, load) in bounded.loads() {
            assert!(load <= bounded.capacity(node), "{label}: {node:?}");
        }
    }

    fn check_spread(&self, table: &dyn Place, promises: Promises, label: &str) {
        let zone = |node: NodeIx| table.nodes().get(node).unwrap().domain(0);
        let zones: BTreeSet<_> = table.nodes().iter().map(|(node, _)| zone(node)).collect();
        let Ok(spread) = Spread::new(table, Rule::copies(3).even(0)) else {
            assert!(!promises.has_spares, "{label}");
            return;
        };

        for &hash in self.some_hashes() {
            let replicas: Vec<_> = spread.replicas_of(hash).nodes().collect();
            assert_eq!(replicas.first().copied(), table.locate(hash), "{label}");
            assert_eq!(replicas.len(), self.count.min(REPLICAS), "{label}");
            assert_eq!(replicas.into_iter().map(zone).collect::<BTreeSet<_>>(), zones, "{label}");
        }
    }

    /// A key is in a change of the plan exactly if its replicas differ, and the change names them.
    pub(crate) fn check_plan<R: Region>(
        &self,
        name: &str,
        tables: [&dyn Place; 2],
        changes: &[Change<R>],
        contains: impl Fn(&R, KeyHash) -> bool,
    ) {
        let label = self.label(name);
        for &hash in self.some_hashes() {
            let [old, new] = tables.map(|table| replica_names(table, hash));
            match changes.iter().find(|change| contains(change.region(), hash)) {
                Some(change) => {
                    assert_eq!(old, change.old().iter().map(AsRef::as_ref).collect(), "{label}");
                    assert_eq!(new, change.new().iter().map(AsRef::as_ref).collect(), "{label}");
                }
                None => assert_eq!(old, new, "{label}"),
            }
        }
    }
}

fn replica_names(table: &dyn Place, hash: KeyHash) -> BTreeSet<&str> {
    let replicas = table.preferences_of(hash).take(REPLICAS);
    replicas.map(|node| table.nodes().get(node).unwrap().name()).collect()
}
