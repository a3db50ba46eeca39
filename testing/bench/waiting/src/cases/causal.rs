//! Causal broadcast among three members. Node 0 sends, and a message waits until node 2 has delivered it.

use quorate_machine::{Durable, NodeId, Time};
use quorate_vclock::broadcast::{Broadcast, Command, Config, Event, Image, Message};

use super::PAYLOAD;
use crate::{
    case::Case,
    meter::Meter,
    net::{Net, ms, seed},
    probe::Roles,
};

const SENDER: usize = 0;
const RECEIVER: usize = 2;

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case::new("causal sender: a member down", member_down),
        Case::new("causal sender: a gap", |meter| gap(meter, SENDER)),
        Case::new("causal receiver: a gap", |meter| gap(meter, RECEIVER)),
    ]
}

fn member_down(meter: &mut Meter<'_>) {
    let mut net = start();
    net.hosts[RECEIVER].is_down = true;
    net.fill(SENDER, meter.size, &broadcast);
    net.run(ms(300));

    net.probe(meter, Roles::FIRST_NODE, &broadcast);
}

/// The receiver lacks a message of node 1, on which those of the sender depend.
fn gap(meter: &mut Meter<'_>, watched: usize) {
    let mut net = start();
    net.is_lost = |to, message| {
        let Message::Data { entries } = message else { return false };
        to == RECEIVER && entries.iter().any(|entry| entry.dot.actor.node == NodeId(1))
    };
    net.fill(1, 1, &broadcast);
    net.fill(SENDER, meter.size - 1, &broadcast);
    net.run(ms(300));

    net.probe(meter, Roles { submitter: SENDER, watched }, &broadcast);
}

fn start() -> Net<Broadcast> {
    let start = |id| {
        let config = Config::new(id, (0..3).map(NodeId).collect());
        Broadcast::recover(config, Image::default(), seed(id), Time::ZERO).expect("a new node")
    };
    Net::new(3, start, |_, node, event| {
        let Event::Delivered { entries, .. } = event else { return 0 };
        if node == RECEIVER { entries.len() } else { 0 }
    })
}

const fn broadcast(_: usize) -> Command {
    Command::Broadcast(PAYLOAD)
}
