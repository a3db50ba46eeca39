//! A sender holds a broadcast back only from the members that still need a much earlier one.

use quorate_gossip::{
    Command, Effect, Gossip, NodeId, Stepper,
    message::{Body, BroadcastId},
};

use super::{
    broadcasts::WINDOW,
    driver::{at, lan, node_among, receive_from},
};

/// The sender serves 64 members directly, so the others need a relay.
const OTHERS: u64 = 80;
/// The sender has learned of this member last, so it is no relay.
const CRASHED: u64 = 1 + OTHERS;

/// Starts the broadcast with this number, and returns the ranges that healthy members are sent immediately. Those
/// members respond, and have the same table as the sender.
fn broadcast(sender: &mut Stepper<Gossip>, millis: u64, number: u64) -> Vec<BroadcastId> {
    sender.submit(at(millis), Command::Tell("hello".into()));

    let mut ranges = Vec::new();
    while let Some(effect) = sender.poll(at(millis)) {
        let Effect::Send { to: NodeId(to), message } = effect else { continue };
        if to == CRASHED {
            continue;
        }

        if let Body::Ping(ping) = message.body {
            receive_from(sender, millis, to, Body::Ack(ping));
        }
        if let Body::Tell { broadcast_id, .. } = message.body {
            // An earlier broadcast is a detour to the crashed member, which fails too.
            if broadcast_id.number == number {
                ranges.push(broadcast_id);
                receive_from(sender, millis, to, Body::Told(broadcast_id));
            }
        }
    }
    ranges
}

/// All members are new to the sender. But their tables agree, so it will not send them the first broadcast again.
#[test]
pub(crate) fn a_crash_does_not_delay_the_broadcasts_of_a_sender_that_has_just_joined() {
    let mut sender = node_among(lan(), OTHERS);
    let first = broadcast(&mut sender, 0, 1);
    assert!(first.iter().any(|range| range.first < range.last), "some members are reached through a relay");

    for number in 2..=WINDOW + 2 {
        let ranges = broadcast(&mut sender, 50 * number, number);
        assert_eq!(ranges.len(), first.len(), "broadcast {number} is held back from healthy members");
    }
}
