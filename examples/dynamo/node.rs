//! A node is gossip and the store in a `Pair`. This file has all the glue between them.

use quorate_gossip::{self as gossip, Gossip};
use quorate_machine::{
    Durable,
    Either::{First, Second},
    Machine, NodeId, Pair,
};

use super::{message::Command, store::Store};

pub(crate) type Node = Pair<Gossip, Store>;
pub(crate) type NodeCommand = <Node as Machine>::Command;
pub(crate) type NodeEvent = <Node as Machine>::Event;

pub(crate) fn config(id: NodeId, address: String) -> <Node as Durable>::Config {
    (gossip::Config::new(id, address), id)
}

/// Every driver passes each event to this function, and submits the command that it returns.
pub(crate) fn react(event: &NodeEvent) -> Option<NodeCommand> {
    match event {
        First(gossip::Event::Up(member)) => Some(Second(Command::AddPeer(member.id))),
        First(gossip::Event::Gone { id, .. }) => Some(Second(Command::RemovePeer(*id))),
        First(_) | Second(_) => None,
    }
}

/// Gossip sends to addresses, but a `Lab` and the simulator deliver by id. There, an address is an id, such as `n1`.
pub(crate) fn resolve(event: &NodeEvent) -> Option<(NodeId, NodeId)> {
    let First(gossip::Event::Contact { id, address }) = event else { return None };
    let node = String::from_utf8_lossy(address).parse().ok()?;
    Some((*id, node))
}
