//! Checks the results of crates that place keys differently, and therefore cannot be compared with each other.

use std::collections::BTreeMap;

use super::keys::{Key, keys};

/// A number that identifies a node within one entrant, or `None` if a lookup has found no node.
pub(super) type Owner = Option<u64>;

/// The owners of all keys.
pub(super) fn owners(owner: impl Fn(Key) -> Owner) -> Vec<Owner> {
    keys().iter().copied().map(owner).collect()
}

/// With this many keys per node, a correct algorithm leaves no node without keys.
const KEYS_PER_NODE_TO_REACH_ALL: usize = 40;

/// Panics unless every key has an owner, and the keys are spread over about `nodes` of them.
pub(super) fn spread(name: &str, nodes: u32, owners: &[Owner]) {
    assert!(!owners.contains(&None), "{name}: a key has no owner");

    // As many random keys as nodes reach 63 % of them.
    let reachable = owners.len().min(nodes as usize);
    let reaches_all = owners.len() / KEYS_PER_NODE_TO_REACH_ALL >= nodes as usize;
    let required = if reaches_all { reachable } else { reachable / 2 + 1 };

    let shares = shares(owners);
    let used = shares.len();
    assert!((required..=reachable).contains(&used), "{name}: the keys are on {used} of {nodes} nodes");

    let most = shares.into_values().max().unwrap_or(0);
    assert!(most <= owners.len() / 2, "{name}: one node has {most} of {} keys", owners.len());
}

/// Panics unless the keys are [`spread`] as evenly as a ring with 160 tokens per node spreads them.
pub(super) fn balance(name: &str, nodes: u32, owners: &[Owner]) {
    spread(name, nodes, owners);

    // The constant allows for chance where a node has only a few keys.
    let limit = 2 * owners.len() / nodes as usize + 16;
    let most = shares(owners).into_values().max().unwrap_or(0);
    assert!(most <= limit, "{name}: the ring is unbalanced, with {most} keys on one of {nodes} nodes");
}

/// The number of keys of each owner.
fn shares(owners: &[Owner]) -> BTreeMap<Owner, usize> {
    let mut shares = BTreeMap::new();
    for owner in owners {
        *shares.entry(*owner).or_insert(0) += 1;
    }
    shares
}

/// Panics unless the replicas of each key are on different nodes, and those of each rank are [`spread`].
pub(super) fn replicas<const N: usize>(name: &str, nodes: u32, lists: &[[Owner; N]]) {
    for rank in 0..N {
        let owners: Vec<_> = lists.iter().map(|list| list[rank]).collect();
        spread(name, nodes, &owners);

        let repeats = lists.iter().any(|list| list[..rank].contains(&list[rank]));
        assert!(!repeats, "{name}: two replicas of a key are on one node");
    }
}

/// Panics unless exactly the keys of one node have moved.
pub(super) fn removal(name: &str, removed: Owner, before: &[Owner], after: &[Owner]) {
    assert!(!after.contains(&removed), "{name}: a removed node has keys");

    let others_stay = before.iter().zip(after).all(|(before, after)| *before == removed || before == after);
    assert!(others_stay, "{name}: a removal has moved the keys of other nodes");
}

#[cfg(test)]
mod tests {
    use crate::hashring::keys::{Key, owner_lookup, replica_lookup, xxh3};

    fn one_of(nodes: u64, key: Key) -> u64 {
        xxh3(key).get() % nodes
    }

    #[test]
    fn correct_entrants_pass() {
        assert_eq!(owner_lookup("right", 10, |key| Some(one_of(10, key))).take_turn(2).sum, 2);
        let three = |key| [0, 1, 2].map(|rank| Some((one_of(10, key) + rank) % 10));
        assert_eq!(replica_lookup("right", 10, three).take_turn(2).sum, 2);
    }

    #[test]
    #[should_panic(expected = "the keys are on 1 of 10 nodes")]
    fn an_entrant_that_always_answers_node_0_is_rejected() {
        owner_lookup("wrong", 10, |_| Some(0)).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "the keys are on 11 of 10 nodes")]
    fn an_entrant_that_invents_a_node_is_rejected() {
        owner_lookup("wrong", 10, |key| Some(one_of(11, key))).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "one node has")]
    fn an_entrant_that_puts_most_keys_on_one_node_is_rejected() {
        owner_lookup("wrong", 10, |key| Some(one_of(100, key).min(9))).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "a key has no owner")]
    fn an_entrant_that_finds_too_few_replicas_is_rejected() {
        replica_lookup("wrong", 10, |key| [Some(one_of(10, key)), None]).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "two replicas of a key are on one node")]
    fn an_entrant_that_repeats_a_replica_is_rejected() {
        replica_lookup("wrong", 10, |key| [Some(one_of(10, key)); 3]).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "the keys are on 6 of 10 nodes")]
    fn an_entrant_that_leaves_out_nodes_is_rejected() {
        owner_lookup("wrong", 10, |key| Some(one_of(6, key))).take_turn(1);
    }

    #[test]
    #[should_panic(expected = "the owners have changed")]
    fn an_entrant_that_ignores_the_key_is_rejected() {
        let mut round_robin = (0..10).cycle();
        let mut entrant = owner_lookup("wrong", 10, move |_| round_robin.next());
        entrant.take_turn(1);
        entrant.take_turn(1);
    }
}
