//! In a slot table from `retargeted_evenly`, many nodes take over the slots of a failed one.

use quorate_hashring::{Nodes, Place as _, SlotSpec, Slots};
use quorate_sim::depth;

use super::tables::node;

fn nodes(weights: &[u32]) -> Nodes {
    let numbered = weights.iter().enumerate();
    let nodes = numbered
        .map(|(nth, &weight)| node(format!("store-{nth}"), weight).within([format!("zone-{}", nth % 6)]));
    Nodes::of(nodes).unwrap()
}

/// The largest percentage of one node's slots that one other node would take over.
fn largest_failover(table: &Slots) -> usize {
    let count = table.nodes().span();
    let mut taken = vec![vec![0; count]; count];
    for slot in 0..table.count() {
        let replicas = table.replicas(slot);
        taken[replicas[0].index()][replicas[1].index()] += 1;
    }

    let percent = |by_node: &Vec<usize>| 100 * by_node.iter().max().unwrap() / by_node.iter().sum::<usize>();
    taken.iter().map(percent).max().unwrap()
}

/// Each step lists the weights of the nodes.
fn assert_even_after(steps: &[Vec<u32>]) {
    let count = if depth::is_full() { 4_096 } else { 1_024 };
    for (copies, apart) in [(2, None), (3, None), (3, Some(0))] {
        let mut table = Slots::new(SlotSpec { count, copies, apart, ..SlotSpec::default() }).unwrap();
        for weights in steps {
            table = table.retargeted_evenly(&nodes(weights)).unwrap();
        }

        let percent = largest_failover(&table);
        assert!(percent <= 30, "one node takes over {percent} % with {copies} replicas, apart at {apart:?}");
    }
}

#[test]
pub(crate) fn nodes_that_join_one_by_one_share_few_slots() {
    let steps: Vec<_> = (3..=24).map(|count| vec![1; count]).collect();
    assert_even_after(&steps);
}

#[test]
pub(crate) fn nodes_that_join_together_share_few_slots() {
    let steps: Vec<_> = (3..=24).step_by(3).map(|count| vec![1; count]).collect();
    assert_even_after(&steps);
}

#[test]
pub(crate) fn nodes_whose_weights_rise_one_by_one_share_few_slots() {
    let weights = |heavy: usize| [vec![3; heavy], vec![1; 24 - heavy]].concat();
    let steps: Vec<_> = (0..=2).map(weights).collect();
    assert_even_after(&steps);
}
