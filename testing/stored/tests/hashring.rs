//! Tables, a plan and its progress in JSON, with numbers from 2⁵³ on as strings.

use std::fs;

use quorate_hashring::{
    Hashing, Node, Place as _, Plan, Ring, SlotSpec, Slots,
    plan::{HashSpan, Progress},
};

use crate::running::path_of;

type Values = (Ring, Slots, Plan<HashSpan>, Progress);

/// The release has written these with `serde_json::to_string`.
fn values() -> Values {
    let hashing = Hashing::keyed([7, u64::MAX]);
    let mut old = Ring::default().with_hashing(hashing);
    old.add_at(Node::new("a"), vec![1]).unwrap();
    let mut new = old.clone();
    new.add_at(Node::new("b"), vec![(1 << 63) + 2]).unwrap();

    let slots = Slots::new(SlotSpec { hashing, count: 4, ..SlotSpec::default() }).unwrap();
    let slots = slots.with_nodes(new.nodes().clone());
    let plan = Plan::between(&old, &new, 1).unwrap();
    let progress = Progress::new(&plan);
    (new, slots, plan, progress)
}

#[test]
fn tables_and_plans_keep_their_large_numbers() {
    let text = fs::read_to_string(path_of("0dc5e1b4/hashring.json")).unwrap();
    assert_eq!(serde_json::from_str::<Values>(&text).unwrap(), values());
}
