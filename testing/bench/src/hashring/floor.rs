//! Measures the time of a whole lookup, compared with the time of the hash alone.

use quorate_hashring::{Anchor, Jump, JumpBack, Maglev, MaglevSize, ModN, Place, Ring, SlotSpec, Slots};

use super::{
    LazyContest,
    keys::{KEYS, hashing, identity, nodes, owner_lookup},
    lazy,
};
use crate::contest::{Contest, Entrant};

fn owners(name: &'static str, table: impl Place + 'static) -> Entrant {
    let count = u32::try_from(table.nodes().len()).expect("the nodes fit");
    owner_lookup(name, count, move |key| table.owner(key.0).map(identity))
}

/// The first contest must have all entrants, because it names the columns of the table.
pub(super) fn contests() -> Vec<LazyContest> {
    [10, 100, 1_000, 1_023, 1_024, 1_025, 100_000, 1_000_000].map(|count| lazy(move || contest(count))).into()
}

fn contest(count: u32) -> Contest {
    let hashing = hashing();

    // Each hash counts as a node of its own.
    let mut entrants =
        vec![owner_lookup("SipHash-1-3 alone", u32::MAX, move |key| Some(hashing.key(key.0).get()))];

    let mod_n = ModN::new(hashing).with_nodes(nodes(count)).expect("all weights are 1");
    entrants.push(owners("remainder", mod_n));

    let mut jump = Jump::new(hashing);
    let mut jump_back = JumpBack::new(hashing);
    for (_, node) in nodes(count).iter() {
        jump.push(node.clone()).expect("the name is new");
        jump_back.push(node.clone()).expect("the name is new");
    }
    entrants.push(owners("JumpBack", jump_back));
    entrants.push(owners("Jump", jump));

    let anchor = Anchor::reserving(hashing, count).with_nodes(nodes(count)).expect("all weights are 1");
    entrants.push(owners("Anchor", anchor));

    if count <= 2_000 {
        let size = MaglevSize::new(65_537).expect("it is a prime");
        let maglev = Maglev::new(hashing, size).with_nodes(nodes(count)).expect("the nodes fit");
        entrants.push(owners("Maglev, 65537", maglev));

        let slots = Slots::new(SlotSpec { hashing, ..SlotSpec::default() }).expect("there are slots");
        entrants.push(owners("Slots, 4096", slots.with_nodes(nodes(count))));
    }
    if count <= 100_000 {
        let ring = Ring::new(hashing, Ring::TOKENS).with_nodes(nodes(count)).expect("the nodes fit");
        entrants.push(owners("Ring, 160", ring));
    }
    Contest { label: format!("{count} nodes"), operations: KEYS, entrants }
}
