//! The properties of every table.

use std::{fmt, rc::Rc};

use quickcheck::Gen;
use quorate_hashring::{
    AddReason, Anchor, Elastic, Hashing, Hrw, Jump, JumpBack, KeyHash, Maglev, MaglevSize, ModN, Node,
    NodeIx, Nodes, Place, PlaceExt as _, Weight, WeightReason, iter::Walk,
};
use quorate_machine::Rng;
use quorate_sim::{
    depth,
    laws::{
        below,
        values::{Changing, Values},
    },
};

use super::kinds::{KINDS, Kind, hashes, name, owners, preferences, tables};

/// The preferences of a key start with its owner, list every node once, and end.
#[test]
pub(crate) fn a_preference_list_has_each_node_once() {
    let hashes = hashes(6, depth::scaled(100));
    for count in (0..=10).chain([40, 100]) {
        for (kind, table) in tables(count) {
            for &hash in &hashes {
                let what = format!("{kind} of {count}: {hash:?}");
                let mut walk = table.preferences_of(hash);
                let listed: Vec<_> = walk.by_ref().collect();
                assert_eq!(listed.first().copied(), table.locate(hash), "{what}");
                assert_eq!((walk.next(), walk.next()), (None, None), "{what}");
                let mut sorted = listed.clone();
                sorted.sort_unstable();
                let all: Vec<_> = table.nodes().iter().map(|(index, _)| index).collect();
                assert_eq!(sorted, all, "{what}");
                for first in [0, 1, listed.len().saturating_sub(1), listed.len() + 1, usize::MAX] {
                    let taken: Vec<_> = table.preferences_of(hash).take(first).collect();
                    assert_eq!(Some(taken.as_slice()), listed.get(..first.min(listed.len())), "{what}");
                }
            }
        }
    }
}

#[test]
fn a_walk_knows_how_many_nodes_are_left() {
    for (kind, table) in tables(3) {
        let mut walk = Walk::new();
        let mut list = table.preferences(b"key");
        for returned in 0..=3 {
            assert_eq!((walk.len(), walk.is_empty()), (returned, returned == 0), "{kind}");
            assert_eq!(list.size_hint(), (0, Some(3 - returned)), "{kind}");
            assert_eq!(table.follow(table.hash(b"key"), &mut walk), list.next(), "{kind}");
        }
    }
}

/// A table whose first node owns every hash.
struct First(Hrw);

impl Place for First {
    fn nodes(&self) -> &Nodes {
        self.0.nodes()
    }

    fn hash(&self, key: &[u8]) -> KeyHash {
        self.0.hash(key)
    }

    fn locate(&self, _: KeyHash) -> Option<NodeIx> {
        Some(NodeIx::new(0))
    }

    fn table_bytes(&self) -> usize {
        0
    }
}

#[test]
fn nodes_that_no_rehash_finds_follow_in_rendezvous_order() {
    let nodes = Nodes::of((0..12).map(|number| Node::new(number.to_string()))).unwrap();
    let table = First(Hrw::default().with_nodes(nodes).unwrap());
    for hash in hashes(5, 10) {
        let others = table.0.preferences_of(hash).filter(|node| node.get() != 0);
        assert!(table.preferences_of(hash).skip(1).eq(others), "{hash:?}");
    }
}

/// The next change in a history.
#[derive(Clone, Debug, PartialEq)]
enum Change {
    Add(Node),
    Remove(String),
    Weigh(String, Weight),
}

impl Change {
    /// Whether the change may move a key between these owners.
    fn may_move(&self, from: Option<&str>, to: Option<&str>) -> bool {
        match self {
            Self::Add(node) => to == Some(node.name()),
            Self::Remove(name) => from == Some(name),
            Self::Weigh(name, _) => from == Some(name) || to == Some(name),
        }
    }
}

fn apply(table: &mut dyn Elastic, change: &Change) {
    match change.clone() {
        Change::Add(node) => _ = table.add(node).unwrap(),
        Change::Remove(name) => _ = table.remove(&name).unwrap(),
        Change::Weigh(name, weight) => _ = table.set_weight(&name, weight).unwrap(),
    }
}

/// A random history with up to `most` nodes.
fn history(kind: &Kind, seed: u64, steps: u64, most: usize) -> Vec<Change> {
    let mut rng = Rng::new(seed);
    let mut names: Vec<String> = Vec::new();
    let weight = |rng: &mut Rng| {
        // Next to a very heavy node, the others get hardly any keys.
        let weights = if kind.weighs { &[1, 2, 3, 5, 1000][..] } else { &[1] };
        let index = usize::try_from(rng.below(weights.len() as u64)).expect("small");
        Weight::new(weights[index]).expect("not zero")
    };
    let change = |step: u64| {
        let at = usize::try_from(rng.below(names.len() as u64)).expect("small");
        match rng.below(10) {
            0..4 if !names.is_empty() => Change::Remove(names.swap_remove(at)),
            4..5 if !names.is_empty() => Change::Weigh(names[at].clone(), weight(&mut rng)),
            _ if names.len() >= most => Change::Remove(names.swap_remove(at)),
            _ => {
                // Names are not added in order, and some are added again.
                let name = (step * 37 % 101 % 60).to_string();
                if names.contains(&name) {
                    return Change::Weigh(name, weight(&mut rng));
                }
                names.push(name.clone());
                Change::Add(Node::new(name).weighing(weight(&mut rng)))
            }
        }
    };
    (0..steps).map(change).collect()
}

/// A table of a kind that moves as few keys as possible, after a random history.
#[derive(Clone)]
struct Table {
    kind: &'static Kind,
    history: Vec<Change>,
    built: Rc<dyn Elastic>,
}

impl Table {
    fn new(kind: &'static Kind, history: Vec<Change>) -> Self {
        let mut built = (kind.make)();
        for change in &history {
            apply(&mut *built, change);
        }
        Self { kind, history, built: built.into() }
    }
}

impl PartialEq for Table {
    fn eq(&self, other: &Self) -> bool {
        self.kind.name == other.kind.name && self.history == other.history
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} after {:?}", self.kind.name, self.history)
    }
}

struct Tables;

impl Values for Tables {
    type Value = Table;

    fn value(&self, g: &mut Gen) -> Table {
        let kinds: Vec<_> = KINDS.iter().filter(|kind| kind.moves_least).collect();
        let kind = *g.choose(&kinds).unwrap();
        let mut table = Table::new(kind, Vec::new());
        for _ in 0..below(g, 8) {
            let change = self.change(g, &table);
            table = self.changed(&table, &change);
        }
        table
    }
}

/// Only keys of the node that is added, removed or changed move. There are no exceptions.
impl Changing for Tables {
    type Answer = Option<String>;
    type Change = Change;
    type Question = KeyHash;

    fn change(&self, g: &mut Gen, table: &Table) -> Change {
        let weights = if table.kind.weighs { &[1, 2, 3][..] } else { &[1] };
        let weight = Weight::new(*g.choose(weights).unwrap()).unwrap();
        let names: Vec<_> = table.built.nodes().iter().map(|(_, node)| node.name().to_owned()).collect();
        match (below(g, 3), g.choose(&names)) {
            (0, Some(name)) => Change::Remove(name.clone()),
            (1, Some(name)) => Change::Weigh(name.clone(), weight),
            _ => {
                Change::Add(Node::new(format!("{}-{}", below(g, 100), table.history.len())).weighing(weight))
            }
        }
    }

    fn changed(&self, table: &Table, change: &Change) -> Table {
        let mut history = table.history.clone();
        history.push(change.clone());
        Table::new(table.kind, history)
    }

    fn question(&self, g: &mut Gen, _: &Table) -> KeyHash {
        KeyHash::mixed(below(g, u64::MAX))
    }

    fn answer(&self, table: &Table, hash: &KeyHash) -> Option<String> {
        name(&*table.built, table.built.locate(*hash))
    }

    fn involves(
        &self,
        change: &Change,
        _: &KeyHash,
        before: &Option<String>,
        after: &Option<String>,
    ) -> bool {
        change.may_move(before.as_deref(), after.as_deref())
    }
}

quorate_sim::value_laws!(@scaled keyed_tables, Tables; stable);

/// The same over long histories with very heavy nodes, which are too slow to build again for each case.
#[test]
fn only_keys_of_added_or_removed_nodes_move() {
    let hashes = hashes(7, depth::scaled(300));
    for kind in KINDS.iter().filter(|kind| kind.moves_least) {
        for seed in depth::seeds(10) {
            let mut table = (kind.make)();
            let mut before = owners(&table, &hashes);
            for change in history(kind, seed, 80, 30) {
                apply(&mut *table, &change);
                let after = owners(&table, &hashes);
                for (was, is) in before.iter().zip(&after).filter(|(was, is)| was != is) {
                    let may = change.may_move(was.as_deref(), is.as_deref());
                    assert!(may, "{} {seed}: {change:?} moves from {was:?} to {is:?}", kind.name);
                }
                before = after;
            }
        }
    }
}

/// Tables that are independent of their history equal a table to which the same nodes were added in the order
/// of their names. This applies to all preferences, so node indexes decide nothing.
#[test]
pub(crate) fn placement_depends_only_on_the_nodes() {
    let hashes = hashes(8, 60);
    for kind in KINDS.iter().filter(|kind| kind.forgets) {
        for seed in 0..depth::scaled(12) {
            let mut table = (kind.make)();
            for change in history(kind, seed, 40 + seed, 12) {
                apply(&mut *table, &change);
            }
            let mut made = (kind.make)();
            for (_, node) in table.nodes().by_name() {
                made.add(node.clone()).unwrap();
            }
            for &hash in &hashes {
                assert_eq!(
                    preferences(&table, hash),
                    preferences(&made, hash),
                    "{} {seed}: {hash:?}",
                    kind.name
                );
            }
        }
    }
}

/// Building a table from all nodes at once gives the same as adding them one by one.
#[test]
fn batch_equals_one_by_one() {
    let nodes = (0..50_u32).map(|number| Node::new((number * 7 % 50).to_string()));
    let weighed =
        nodes.clone().zip(1..).map(|(node, weight)| node.weighing(Weight::new(weight).expect("not zero")));
    let hashing = Hashing::default();
    macro_rules! compare {
        ($nodes:expr, $add:ident: $($empty:expr),*) => {$(
            let mut table = $empty;
            for node in $nodes.clone() {
                table.$add(node).unwrap();
            }
            let nodes = Nodes::of($nodes.clone()).unwrap();
            assert_eq!($empty.with_nodes(nodes), Ok(table), "{}", stringify!($empty));
        )*};
    }

    let size = MaglevSize::new(1_009).unwrap();
    compare!(nodes, push: Jump::new(hashing), JumpBack::new(hashing));
    compare!(nodes, add: ModN::new(hashing), Anchor::new(hashing), Anchor::reserving(hashing, 60), Hrw::new(hashing));
    compare!(weighed, add: Hrw::new(hashing), Maglev::new(hashing, size), Maglev::envoy(size));
}

/// Adding a node and removing it again moves no key. Neither does removing a node and adding it again.
#[test]
fn a_reverted_change_moves_nothing() {
    let hashes = hashes(9, 200);
    for kind in KINDS {
        let mut table = (kind.make)();
        for number in 0..20 {
            let before = owners(&table, &hashes);
            table.add(Node::new(format!("node {number}"))).unwrap();
            let after = owners(&table, &hashes);
            let node = table.remove(&format!("node {number}")).unwrap();
            assert_eq!(owners(&table, &hashes), before, "{} {number} gone", kind.name);
            table.add(node).unwrap();
            assert_eq!(owners(&table, &hashes), after, "{} {number} back", kind.name);
        }
    }
}

/// A rejected change returns its argument and the reason, and changes nothing.
#[test]
fn rejected_changes_have_no_effect() {
    let hashes = hashes(10, 100);
    let two = Weight::new(2).unwrap();
    for kind in KINDS {
        let mut table = (kind.make)();
        assert!(table.remove("a").is_err(), "nothing to remove");
        assert_eq!((table.locate(KeyHash::new(0)), table.owner(b"")), (None, None), "nobody");

        for name in ["a", "b", "c"] {
            table.add(Node::new(name)).unwrap();
        }
        let before = owners(&table, &hashes);
        let node = Node::new("b").within(["elsewhere"]);
        let refused = table.add(node.clone()).map_err(|error| (error.node, error.reason));
        assert_eq!(refused, Err((node, AddReason::Duplicate)), "{}", kind.name);
        assert!(table.remove("d").is_err(), "{}", kind.name);

        let unknown = table.set_weight("d", two).map_err(|error| error.reason);
        assert_eq!(unknown, Err(WeightReason::Unknown), "{}", kind.name);
        if !kind.weighs {
            let node = Node::new("d").weighing(two);
            let refused = table.add(node.clone()).map_err(|error| (error.node, error.reason));
            assert_eq!(refused, Err((node, AddReason::Weighted { weight: two })), "{}", kind.name);
            let refused = table.set_weight("b", two).map_err(|error| error.reason);
            assert_eq!(refused, Err(WeightReason::Weighted), "{}", kind.name);
        }
        assert_eq!(owners(&table, &hashes), before, "{}", kind.name);
        assert_eq!(table.nodes().len(), 3, "{}", kind.name);
    }
}

/// If preferences rank all nodes, a new node is inserted somewhere and the others keep their order. If they
/// come from rehashing the key, they lose at most one node for each hash that the new node takes, and keep
/// their order if it takes none.
#[test]
fn a_new_node_takes_its_place_among_preferences() {
    const FIRST: usize = 3;

    /// The number of hashes of a key to check. The first three preferences among twelve nodes need no more.
    const ROUNDS: u64 = 60;
    let hashes = hashes(11, 400);
    for kind in KINDS.iter().filter(|kind| kind.moves_least) {
        let mut table = (kind.make)();
        for number in 0..12 {
            table.add(Node::new(number.to_string())).unwrap();
        }

        let first = |table: &dyn Place, hash| -> Vec<_> {
            preferences(table, hash).into_iter().take(FIRST).collect()
        };
        let before: Vec<_> = hashes.iter().map(|&hash| first(&table, hash)).collect();
        table.add(Node::new("new")).unwrap();
        for (&hash, before) in hashes.iter().zip(before) {
            let after = first(&table, hash);
            if kind.ranks {
                let others = after.iter().filter(|name| *name != "new").count();
                let kept: Vec<_> = after.iter().filter(|name| *name != "new").collect();
                assert_eq!(kept, before.iter().take(others).collect::<Vec<_>>(), "{hash:?}");
                continue;
            }
            let lost = before.iter().filter(|node| !after.contains(node)).count();
            let taken =
                |&round: &u64| name(&table, table.locate(hash.salted(round))).as_deref() == Some("new");
            let taken = (0..ROUNDS).filter(taken).count();
            assert!(lost <= taken, "{}: {hash:?} goes from {before:?} to {after:?}", kind.name);
            assert!(
                taken != 0 || before == after,
                "{}: {hash:?} goes from {before:?} to {after:?}",
                kind.name
            );
        }
    }
}
