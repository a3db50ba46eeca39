//! Runs one node whose peers the test plays, or a group in a lab. Times are in milliseconds since the start.

use core::time::Duration;
use std::{cell::Cell, rc::Rc};

use quorate_gossip::{
    Builder, Command, Effect, Gossip, Lab, Message, NodeId, Seed, Stepper, Time,
    message::{Body, BroadcastId, Incarnation, Status, Update},
};
use quorate_subjects::gossip::{start_member, started_lab};

pub(crate) const SECOND: Duration = Duration::from_secs(1);

pub(crate) const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) fn at(millis: u64) -> Time {
    Time::ZERO + ms(millis)
}

pub(crate) fn update(id: u64, number: u64, address: &str) -> Update {
    let version = Incarnation { number, life: 1 };
    let address = address.to_owned().into();
    Update { node: NodeId(id), version, status: Status::Up, by: NodeId(0), keys: 0, address }
}

pub(crate) fn up(id: u64) -> Update {
    update(id, 0, "address")
}

pub(crate) fn lan() -> Builder {
    Builder::lan(NodeId(1), "1")
}

pub(crate) fn lone_node(seed: u64) -> Stepper<Gossip> {
    Stepper::new(lan().start(Seed::from_parts(seed, 0), Time::ZERO).expect("valid settings"))
}

/// A node that knows `others` members, none of which ever responds. It has no updates to gossip.
pub(crate) fn node_among(builder: Builder, others: u64) -> Stepper<Gossip> {
    let mut node = Stepper::new(builder.start(Seed::from_parts(1, 0), Time::ZERO).expect("valid settings"));
    let updates = (2..2 + others).map(up).collect();
    receive_at(&mut node, 0, Body::Synced { more: false }, updates);
    node
}

/// A node that has finished joining a group with this many other members.
pub(crate) fn member_among(others: u64) -> Stepper<Gossip> {
    let mut node = node_among(lan(), others);
    agree_at(&mut node, 0);
    sent_at(&mut node, 0);
    node
}

pub(crate) fn receive(node: &mut Stepper<Gossip>, sender: Update, body: Body, updates: Vec<Update>) {
    node.receive(Time::ZERO, sender.node, Message { sender, sum: 0, body, updates });
}

/// Delivers a message from node 2, whose checksum differs.
pub(crate) fn receive_at(node: &mut Stepper<Gossip>, millis: u64, body: Body, updates: Vec<Update>) {
    node.receive(at(millis), NodeId(2), Message { sender: up(2), sum: 0, body, updates });
}

/// Delivers a message from a member that has the same table.
pub(crate) fn receive_from(node: &mut Stepper<Gossip>, millis: u64, id: u64, body: Body) {
    let sum = node.machine().summary().sum;
    node.receive(at(millis), NodeId(id), Message { sender: up(id), sum, body, updates: Vec::new() });
}

/// Delivers a message from node 2 with the node's own checksum.
pub(crate) fn agree_at(node: &mut Stepper<Gossip>, millis: u64) {
    receive_from(node, millis, 2, Body::News);
}

/// The messages that the node sends at this time, with their receivers.
pub(crate) fn sent_to(node: &mut Stepper<Gossip>, millis: u64) -> Vec<(u64, Message)> {
    let send = |effect| if let Effect::Send { to, message } = effect { Some((to.0, message)) } else { None };
    core::iter::from_fn(|| node.poll(at(millis))).filter_map(send).collect()
}

pub(crate) fn sent_at(node: &mut Stepper<Gossip>, millis: u64) -> Vec<Message> {
    sent_to(node, millis).into_iter().map(|(_, message)| message).collect()
}

/// A message of a broadcast: its receiver, and the range to which that must deliver it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Delegation {
    pub(crate) to: u64,
    pub(crate) broadcast_id: BroadcastId,
}

pub(crate) fn delegations_at(node: &mut Stepper<Gossip>, millis: u64) -> Vec<Delegation> {
    let mut delegations = Vec::new();
    for (to, message) in sent_to(node, millis) {
        if let Body::Tell { broadcast_id, .. } = message.body {
            delegations.push(Delegation { to, broadcast_id });
        }
    }
    delegations
}

/// Starts a broadcast, and returns the messages that are sent for it immediately.
pub(crate) fn broadcast(node: &mut Stepper<Gossip>, millis: u64) -> Vec<Delegation> {
    sent_at(node, millis);
    node.submit(at(millis), Command::Tell("message".into()));
    delegations_at(node, millis)
}

/// Delivers an acknowledgement from a member whose checksum differs.
pub(crate) fn acknowledge(
    node: &mut Stepper<Gossip>,
    millis: u64,
    Delegation { to, broadcast_id }: Delegation,
) {
    let ack = Message { sender: up(to), sum: 0, body: Body::Told(broadcast_id), updates: Vec::new() };
    node.receive(at(millis), NodeId(to), ack);
}

/// A [`started_lab`] whose nodes have had time to join.
pub(crate) fn settled_lab(nodes: u64, builder: impl Fn(NodeId, String) -> Builder) -> Lab<Gossip> {
    let mut lab = started_lab(nodes, builder);
    lab.run(10 * SECOND);
    lab
}

/// Starts or restarts a node of a [`started_lab`] with the LAN preset, and joins node 1.
pub(crate) fn start(lab: &mut Lab<Gossip>, id: u64) {
    start_member(lab, NodeId(id), Builder::lan, &[NodeId(1)]);
}

/// Adds up `weight(sender, message)` for the messages that are sent from now on.
pub(crate) fn count_messages(
    lab: &mut Lab<Gossip>,
    weight: impl Fn(NodeId, &Message) -> usize + 'static,
) -> Rc<Cell<usize>> {
    let count = Rc::new(Cell::new(0));
    let shared = Rc::clone(&count);
    lab.lose(move |from, _, message| {
        shared.set(shared.get() + weight(from, message));
        false
    });
    count
}
