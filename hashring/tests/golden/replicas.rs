//! The placement of replicas under rules, of slots after changes, and of allocated tokens. All tables have the default
//! hash function.

use std::fmt::Write as _;

use quorate_hashring::{
    Elastic as _, Hashing, Hrw, Node, NodeIx, NodeMap, Nodes, Place, PlaceExt as _, Ring, Rule, SlotSpec,
    Slots, Spread, Weight,
};

use super::files;

const ZONE: usize = 0;
const RACK: usize = 1;

fn node(name: &str, weight: u32, zone: &str, rack: &str) -> Node {
    Node::new(name).weighing(Weight::new(weight).unwrap()).within([zone, rack])
}

/// The zones and racks differ in size. The order is not that of the names.
fn nodes() -> Vec<Node> {
    vec![
        node("e", 1, "south", "1"),
        node("a", 3, "north", "1"),
        node("i", 2, "west", "1"),
        node("c", 2, "north", "2"),
        node("g", 1, "south", "2"),
        node("b", 1, "north", "1"),
        node("h", 4, "south", "2"),
        node("d", 1, "north", "3"),
        node("f", 1, "south", "1"),
    ]
}

fn all_nodes() -> Nodes {
    Nodes::of(nodes()).unwrap()
}

fn rules() -> Vec<(&'static str, Rule)> {
    vec![
        ("3 anywhere", Rule::copies(3)),
        ("2, even zones", Rule::copies(2).even(ZONE)),
        ("3, even zones", Rule::copies(3).even(ZONE)),
        ("4, even zones", Rule::copies(4).even(ZONE)),
        ("6, even zones", Rule::copies(6).even(ZONE)),
        ("3, strict zones", Rule::copies(3).strict(ZONE)),
        ("4, strict zones", Rule::copies(4).strict(ZONE)),
        ("3, even racks", Rule::copies(3).even(RACK)),
        ("3, strict racks", Rule::copies(3).strict(RACK)),
        ("4, even zones and racks", Rule::copies(4).even(ZONE).even(RACK)),
        // The order in which a rule names its levels must not matter.
        ("7, even zones and racks", Rule::copies(7).even(RACK).even(ZONE)),
        ("5, even zones, strict racks", Rule::copies(5).strict(RACK).even(ZONE)),
        ("3, strict zones, even racks", Rule::copies(3).strict(ZONE).even(RACK)),
        ("4 anywhere, positional", Rule::copies(4).positional()),
        ("4, even zones, positional", Rule::copies(4).even(ZONE).positional()),
        ("3, strict zones, positional", Rule::copies(3).strict(ZONE).positional()),
    ]
}

/// The nodes' names, which have one letter each. A dash is a position without a node.
fn letters(nodes: &Nodes, places: impl IntoIterator<Item = Option<NodeIx>>) -> String {
    places.into_iter().map(|place| place.map_or("-", |node| nodes.get(node).unwrap().name())).collect()
}

/// A title, and a line with one word for each of some keys.
fn for_keys(title: &str, word: impl Fn(&[u8]) -> String) -> String {
    let words: Vec<_> = (0..40).map(|number| word(format!("user:{number}").as_bytes())).collect();
    format!("{title}\n  {}\n", words.join(" "))
}

fn spreads(name: &str, table: &impl Place, down: &[&str]) -> String {
    let mut text = String::new();
    for (title, rule) in rules() {
        let Ok(mut spread) = Spread::new(table, rule) else { continue }; // slots accept few of the rules
        spread.set_down(down.iter().map(|name| table.nodes().find(name).unwrap())).unwrap();
        let replicas = |key: &[u8]| letters(table.nodes(), spread.replicas(key).places().iter().copied());
        text += &for_keys(&format!("{name}: {title}"), replicas);
    }
    text
}

#[test]
fn replicas_under_rules_match_their_golden_file() {
    let ring = Ring::default().with_nodes(all_nodes()).unwrap();
    let rendezvous = Hrw::new(Hashing::default()).with_nodes(all_nodes()).unwrap();
    let slots = Slots::new(SlotSpec { copies: 4, ..SlotSpec::default() }).unwrap().with_nodes(all_nodes());

    let mut text = spreads("ring", &ring, &[]);
    text += &spreads("ring, a is down", &ring, &["a"]);
    text += &spreads("ring, h and i are down", &ring, &["h", "i"]);
    text += &spreads("rendezvous", &rendezvous, &[]);
    text += &spreads("slots, a is down", &slots, &["a"]);
    files::assert_unchanged("rules.txt", &text);
}

#[test]
fn the_replicas_of_a_map_match_their_golden_file() {
    let mut map = NodeMap::new();
    for node in nodes() {
        let name = node.name().to_owned();
        map.insert(node, name).unwrap();
    }

    let mut text = for_keys("preferences", |key| map.preference_list(key).map(String::as_str).collect());
    for (title, rule) in rules() {
        text += &for_keys(title, |key| {
            map.replicas(key, &rule).unwrap().into_iter().map(String::as_str).collect()
        });
    }
    files::assert_unchanged("map.txt", &text);
}

fn replicas_of_slots(slots: &Slots) -> String {
    let replicas = |slot| letters(slots.nodes(), slots.replicas(slot).iter().copied().map(Some));
    let words: Vec<_> = (0..slots.count()).map(replicas).collect();
    words.join(" ")
}

#[test]
fn new_slots_match_their_golden_file() {
    let mut text = String::new();
    for copies in 1..=3 {
        for apart in [None, Some(0), Some(1)] {
            let spec = SlotSpec { count: 50, copies, apart, ..SlotSpec::default() };
            let slots = Slots::new(spec).unwrap().with_nodes(Nodes::of(nodes().into_iter().take(4)).unwrap());
            writeln!(text, "{copies} replicas, apart at {apart:?}").unwrap();
            writeln!(text, "  4 nodes: {}", replicas_of_slots(&slots)).unwrap();
        }
    }
    files::assert_unchanged("slots.txt", &text);
}

#[test]
fn evenly_retargeted_slots_match_their_golden_file() {
    let mut text = String::new();
    for (copies, apart) in [(1, None), (2, None), (3, None), (3, Some(0))] {
        writeln!(text, "{copies} replicas, apart at {apart:?}").unwrap();
        let mut slots = Slots::new(SlotSpec { count: 50, copies, apart, ..SlotSpec::default() }).unwrap();
        for range in [0..4, 0..5, 0..8, 2..8] {
            let list = Nodes::of(nodes()[range.clone()].to_vec()).unwrap();
            slots = slots.retargeted_evenly(&list).unwrap();
            writeln!(text, "  nodes {range:?}: {}", replicas_of_slots(&slots)).unwrap();
        }
    }
    files::assert_unchanged("slots_evenly.txt", &text);
}

/// Adds the nodes with allocated tokens, and lists these tokens and the resulting preferences.
fn allocations(title: &str, mut ring: Ring) -> String {
    let mut text = String::new();
    for node in nodes() {
        let tokens = ring.allocate(node.weight(), 2 + node.weight().get());
        writeln!(text, "{title}: {} gets {tokens:x?}", node.name()).unwrap();
        ring.add_at(node, tokens).unwrap();
    }
    text + &for_keys(title, |key| letters(ring.nodes(), ring.preferences(key).take(3).map(Some)))
}

#[test]
fn allocated_tokens_match_their_golden_file() {
    let mut hashed = Ring::default();
    for name in ["y", "x"] {
        hashed.add(Node::new(name)).unwrap();
    }

    let text =
        allocations("from an empty ring", Ring::default()) + &allocations("beside hashed tokens", hashed);
    files::assert_unchanged("tokens.txt", &text);
}

#[test]
fn the_default_hash_matches_its_golden_file() {
    let ring = Ring::default().with_nodes(all_nodes()).unwrap();
    let slots = Slots::new(SlotSpec::default()).unwrap();

    let mut text = for_keys("hashes", |key| format!("{:016x}", Hashing::default().key(key).get()));
    text += &for_keys("slots", |key| slots.slot(key).to_string());
    text += &for_keys("ring", |key| letters(ring.nodes(), ring.preferences(key).map(Some)));
    files::assert_unchanged("defaults.txt", &text);
}
