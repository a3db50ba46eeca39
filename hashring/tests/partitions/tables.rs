//! Helpers: nodes, and tables with given replicas.

use quorate_hashring::{Node, NodeIx, Nodes, Place as _, SlotSpec, Slots, Weight, slots::RetargetError};

pub(crate) fn node(name: impl Into<String>, weight: u32) -> Node {
    Node::new(name.into()).weighing(Weight::new(weight).unwrap_or(Weight::ONE))
}

/// Nodes `a`, `b` and so on, with these weights and zones.
pub(crate) fn nodes(weights: &[u32], zones: &[&str]) -> Vec<Node> {
    let name = |i: usize| char::from(b'a' + u8::try_from(i).unwrap_or(25)).to_string();
    let within = |i: usize, node: Node| match zones.get(i) {
        Some(zone) => node.within([*zone]),
        None => node,
    };
    weights.iter().enumerate().map(|(i, &weight)| within(i, node(name(i), weight))).collect()
}

/// A table of these nodes.
pub(crate) fn table(spec: SlotSpec, nodes: impl IntoIterator<Item = Node>) -> Slots {
    Slots::new(spec).unwrap().with_nodes(Nodes::of(nodes).unwrap())
}

/// A table with these replicas, given as numbers of the nodes sorted by name.
pub(crate) fn filled(spec: SlotSpec, nodes: &[Node], replicas: &[Vec<u32>]) -> Slots {
    let mut slots = table(spec, nodes.iter().cloned());
    for (slot, replicas) in (0..).zip(replicas) {
        let replicas: Vec<NodeIx> = replicas.iter().copied().map(NodeIx::new).collect();
        slots.assign(slots.epoch(), slot, &replicas).unwrap();
    }
    slots
}

/// The table after a rebalancing in which no node leaves.
pub(crate) fn rebalanced(slots: &Slots) -> Slots {
    slots.retargeted_evenly(slots.nodes()).unwrap()
}

/// The table after a rebalancing in which these nodes give up all slots.
pub(crate) fn drain(slots: &Slots, leaving: &[&str]) -> Result<Slots, RetargetError> {
    let mut staying = slots.nodes().clone();
    for name in leaving {
        staying.remove(name).unwrap();
    }
    slots.retargeted_evenly(&staying)
}

/// The replicas of each slot.
pub(crate) fn replicas(slots: &Slots) -> Vec<Vec<u32>> {
    (0..slots.count()).map(|slot| slots.replicas(slot).iter().map(|node| node.get()).collect()).collect()
}

/// The number of replicas on nodes that had none of the same slot before.
pub(crate) fn moved(before: &[Vec<u32>], after: &[Vec<u32>]) -> u64 {
    let new =
        |(before, after): (&Vec<u32>, &Vec<u32>)| after.iter().filter(|node| !before.contains(node)).count();
    before.iter().zip(after).map(new).sum::<usize>() as u64
}

/// The number of replicas on each node, by index.
pub(crate) fn loads(slots: &Slots) -> Vec<u64> {
    let mut loads = vec![0; slots.nodes().span()];
    for node in replicas(slots).into_iter().flatten() {
        loads[node as usize] += 1;
    }
    loads
}
