//! Settings from configuration files.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use quorate_hashring::{
    Hashing, Node, Nodes, Ring, Rule, SlotSpec, Weight,
    plan::{Change, Fraction, KeySpan, MoveLimits},
    range::LoadLimits,
};
use serde::de::DeserializeOwned;
use serde_json::from_str;

#[track_caller]
fn rejects<T: DeserializeOwned>(json: &str, message: &str) {
    let error = from_str::<T>(json).err().unwrap().to_string();
    assert!(error.contains(message), "{json}: {error}");
}

#[test]
fn missing_fields_get_their_defaults() {
    assert_eq!(from_str::<Node>(r#"{"name": "a"}"#).unwrap(), Node::new("a"));
    assert_eq!(from_str::<Node>(r#"{"name": "a", "path": ["z"]}"#).unwrap(), Node::new("a").within(["z"]));
    assert_eq!(from_str::<Rule>(r#"{"copies": 3}"#).unwrap(), Rule::copies(3));
    assert_eq!(
        from_str::<SlotSpec>(r#"{"copies": 3}"#).unwrap(),
        SlotSpec { copies: 3, ..SlotSpec::default() }
    );
}

#[test]
fn invalid_settings_are_rejected() {
    rejects::<Node>(r#"{"name": "a", "wieght": 2}"#, "unknown field `wieght`");
    rejects::<Node>(r#"{"name": "a", "weight": 2, "paht": []}"#, "unknown field `paht`");
    rejects::<Node>("7", "expected a node with a name");
    rejects::<Fraction>("7", "expected a fraction");
    rejects::<Ring>(r#"{"version": 1}"#, "ring/1");
    rejects::<Node>(r#"{"name": "a", "weight": 0}"#, "a weight must be at least 1");
    rejects::<Node>(r#"{"name": "a", "name": "b"}"#, "duplicate field `name`");
    rejects::<Node>(r#"{"weight": 2}"#, "missing field `name`");
    rejects::<SlotSpec>(r#"{"cuont": 2}"#, "unknown field `cuont`");
    rejects::<SlotSpec>(r#"{"count": 0}"#, "slots, not 0");
    rejects::<SlotSpec>(r#"{"count": 16777216, "copies": 5}"#, "replicas in total");
    rejects::<SlotSpec>(r#"{"copies": 33}"#, "not 33");
    assert!(from_str::<SlotSpec>(r#"{"copies": 32}"#).is_ok());
}

#[test]
fn a_value_that_no_call_would_accept_is_rejected() {
    rejects::<Rule>(r#"{"copies": 0}"#, "at least 1");
    rejects::<Rule>(r#"{"copies": 3, "limits": [[0, "Even"], [1, "Even"], [0, "Strict"]]}"#, "level 0 twice");
    rejects::<MoveLimits>(r#"{"per_target": 0}"#, "must not be 0");
    rejects::<LoadLimits>(r#"{"split_rate": 10, "merge_rate": 6}"#, "more than half");
    rejects::<Change<u32>>(r#"{"region": 0, "old": ["a"], "new": ["b", "b"]}"#, "distinct nodes");
    rejects::<Change<u32>>(r#"{"region": 0, "old": ["a"], "new": ["a"]}"#, "different lists");
    rejects::<KeySpan<u8>>(r#"{"begin": 1, "end": 2}"#, "unknown field `begin`");
}

#[test]
fn a_setting_below_the_last_node_is_an_error() {
    #[derive(Debug, serde::Deserialize)]
    struct Settings<N> {
        #[serde(rename = "nodes")]
        _nodes: N,
    }

    let file = "[[nodes]]\nname = 'a'\nweight = 1\npath = ['north']\ncopies = 3\n";
    let as_list = toml::from_str::<Settings<Vec<Node>>>(file).unwrap_err();
    let as_nodes = toml::from_str::<Settings<Nodes>>(file).unwrap_err();
    for error in [as_list, as_nodes] {
        assert!(error.message().contains("unknown field `copies`"), "{error}");
    }
}

#[test]
fn limits_are_not_read_from_a_list_by_position() {
    rejects::<MoveLimits>("[2, 8]", "expected a table of settings");
    rejects::<LoadLimits>("[300, 150]", "expected a table of settings");
}

#[test]
fn an_omitted_merge_rate_follows_the_split_rate() {
    assert_eq!(from_str::<LoadLimits>("{}").unwrap(), LoadLimits::default());
    assert_eq!(from_str::<LoadLimits>(r#"{"split_rate": 100}"#).unwrap().merge_rate, 25);
    assert_eq!(from_str::<LoadLimits>(r#"{"merge_rate": 7}"#).unwrap().merge_rate, 7);
}

#[test]
fn complete_settings_are_read_in_every_form() {
    let node = Node::new("a").weighing(Weight::new(2).unwrap()).within(["z"]);
    for json in [r#"["a", 2, ["z"]]"#, r#"{"name": "a", "weight": 2, "path": ["z"]}"#] {
        assert_eq!(from_str::<Node>(json).unwrap(), node);
    }
    let spec = SlotSpec { hashing: Hashing::keyed([1, 2]), count: 7, copies: 2, apart: Some(1), tags: true };
    let both = (node, spec);
    assert_eq!(postcard::from_bytes(&postcard::to_vec(&both).unwrap()).as_ref(), Ok(&both));
    assert_eq!(from_str::<(Node, SlotSpec)>(&serde_json::to_string(&both).unwrap()).unwrap(), both);
}
