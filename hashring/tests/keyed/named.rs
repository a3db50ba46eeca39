//! The methods that need no trait in scope, compared with those of the traits.

use quorate_hashring::{
    Anchor, Elastic as _, Hashing, Hrw, Maglev, MaglevSize, Node, Place as _, PlaceExt as _, Ring, Weight,
};

macro_rules! compare {
    ($($table:expr),*) => {$(
        let mut named = $table;
        let mut traits = $table;
        assert_eq!((named.node_for("a"), named.nodes_for("a", 2)), (None, vec![]), "empty");
        for number in 0..20 {
            let name = format!("node {number}");
            assert_eq!(named.add_node(name.as_str()), traits.add(Node::new(name.as_str())), "{name}");
            assert_eq!(named.add_node(name.clone()), traits.add(Node::new(name.as_str())), "{name}");
            let key = number.to_string();
            let nodes = traits.preferences(key.as_bytes()).filter_map(|index| traits.nodes().get(index));
            let nodes: Vec<_> = nodes.map(Node::name).collect();
            assert_eq!(named.node_for(&key), traits.owner(key.as_bytes()).map(Node::name), "{key}");
            for count in [0, 1, 3, nodes.len(), usize::MAX] {
                assert_eq!(named.nodes_for(key.as_bytes(), count), nodes[..count.min(nodes.len())].to_vec(), "{key}");
            }
        }
        let heavy = Node::new("heavy").weighing(Weight::new(3).expect("not zero"));
        assert_eq!(named.add_node(heavy.clone()), traits.add(heavy), "heavy");
        for name in ["node 3", "node 3", "nobody"] {
            assert_eq!(named.remove_node(name), traits.remove(name), "{name}");
        }
        assert_eq!(named, traits, "{}", stringify!($table));
    )*};
}

#[test]
fn inherent_methods_agree_with_the_trait_methods() {
    let hashing = Hashing::default();
    compare!(
        Ring::new(hashing, Ring::VIRTUAL_NODES),
        Hrw::new(hashing),
        Anchor::new(hashing),
        Maglev::new(hashing, MaglevSize::new(1_009).expect("a prime"))
    );
}
