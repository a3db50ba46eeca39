//! A sender holds a broadcast back only from the members that still need a much earlier one.

use core::time::Duration;

use quorate_gossip::{Body, Command, Effect, Errand, Gossip, Message, NodeId, Stepper, Time};

use super::embedding::{claim, lan, node_among};

/// How far a broadcast may be ahead of one that a member has not acknowledged.
const WINDOW: u64 = 64;
/// The sender serves 64 members directly, so the others need a relay.
const OTHERS: u64 = 80;
/// The sender has learned of this member last, so it is no relay.
const CRASHED: NodeId = NodeId(1 + OTHERS);

/// Starts the broadcast with this number, and returns the ranges that healthy members are sent immediately. Those
/// members respond, and have the same table as the sender.
fn broadcast(sender: &mut Stepper<Gossip>, now: Time, number: u64) -> Vec<Errand> {
    sender.submit(now, Command::Tell("hello".into()));

    let mut ranges = Vec::new();
    while let Some(effect) = sender.poll(now) {
        let Effect::Send { to, message } = effect else { continue };
        if to == CRASHED {
            continue;
        }

        if let Body::Ping(ping) = message.body {
            respond(sender, now, to, Body::Pong(ping));
        }
        if let Body::Tell { errand, .. } = message.body {
            // An earlier broadcast is a detour to the crashed member, which fails too.
            if errand.number == number {
                ranges.push(errand);
                respond(sender, now, to, Body::Told(errand));
            }
        }
    }
    ranges
}

fn respond(sender: &mut Stepper<Gossip>, now: Time, from: NodeId, body: Body) {
    let sum = sender.machine().summary().sum;
    let message = Message { sender: claim(from.0, 0, "address"), sum, body, claims: Vec::new() };
    sender.receive(now, from, message);
}

/// All members are new to the sender. But their tables agree, so it will not send them the first broadcast again.
#[test]
pub(crate) fn a_crash_does_not_delay_the_broadcasts_of_a_sender_that_has_just_joined() {
    let mut sender = node_among(lan(), OTHERS);
    let first = broadcast(&mut sender, Time::ZERO, 1);
    assert!(first.iter().any(|range| range.first < range.last), "some members are reached through a relay");

    for number in 2..=WINDOW + 2 {
        let now = Time::ZERO + Duration::from_millis(50 * number);
        let ranges = broadcast(&mut sender, now, number);
        assert_eq!(ranges.len(), first.len(), "broadcast {number} is held back from healthy members");
    }
}
