//! Gossip members in a [`Lab`], where the address of a node is its id.

use quorate_gossip::{Builder, Command, Event, Gossip, Lab, NodeId};

/// A lab whose nodes 1, 2 and so on have started, and are about to join node 1. No time has passed yet.
pub fn started_lab(nodes: u64, builder: impl Fn(NodeId, String) -> Builder) -> Lab<Gossip> {
    let mut lab = Lab::new();
    for id in (1..=nodes).map(NodeId) {
        start_member(&mut lab, id, &builder, &[NodeId(1)]);
    }
    lab
}

/// Starts or restarts a node, and lets it join these seed nodes.
pub fn start_member(
    lab: &mut Lab<Gossip>,
    id: NodeId,
    builder: impl Fn(NodeId, String) -> Builder,
    seeds: &[NodeId],
) {
    lab.resolve(resolve);
    lab.start_with(id, |(), seed, now| builder(id, id.to_string()).start(seed, now)).expect("valid settings");
    lab.submit(id, Command::Join(seeds.iter().map(|seed| seed.to_string().into()).collect()));
}

fn resolve(event: &Event) -> Option<(NodeId, NodeId)> {
    let Event::Contact { id, address } = event else { return None };
    Some((*id, String::from_utf8_lossy(address).parse().ok()?))
}
