//! The bytes of datagrams, and their labels.

use std::{cell::Cell, rc::Rc};

use quorate_gossip::{
    Builder, Command, Config, DecodeError, Event, Gossip, Lab, Message, NodeId, message::Body,
};
use quorate_subjects::gossip::{start_member, started_lab};

use super::driver::{SECOND, update};

fn message() -> Message {
    Message { sender: update(2, 1, "n2"), sum: 9, body: Body::Ping(7), updates: vec![update(3, 0, "n3")] }
}

/// Starts a node on the host with the number `host`, which joins the node on `seed_host`.
fn start(lab: &mut Lab<Gossip>, id: u64, host: u64, seed_host: u64) {
    lab.start(NodeId(id), Config::new(NodeId(id), host.to_string())).expect("valid settings");
    lab.submit(NodeId(id), Command::Join(vec![seed_host.to_string().into()]));
}

/// Each host has the node with its number, except for host 2.
fn route(lab: &mut Lab<Gossip>, id_on_host_2: u64) {
    lab.resolve(move |event: &Event| {
        let (id, address) = event.route()?;
        let host = String::from_utf8_lossy(&address).parse().ok()?;
        Some((id, NodeId(if host == 2 { id_on_host_2 } else { host })))
    });
}

/// Node 1 keeps pinging the address of its dead member, which node 12 of another group has got.
fn peers_after_reuse(label: &'static str, other_label: &'static str) -> usize {
    let label_of = move |id: NodeId| if id.0 < 10 { label } else { other_label };
    let mut lab: Lab<Gossip> = Lab::new();
    lab.lose(move |from, to, message| {
        Message::from_bytes(label_of(to), &message.to_bytes(label_of(from))).is_err()
    });

    route(&mut lab, 2);
    start(&mut lab, 1, 1, 1);
    start(&mut lab, 2, 2, 1);
    start(&mut lab, 11, 11, 11);
    lab.run(10 * SECOND);
    lab.crash(NodeId(2));
    lab.run(60 * SECOND);

    route(&mut lab, 12);
    start(&mut lab, 12, 2, 11);
    lab.run(120 * SECOND);
    lab.node(NodeId(1)).expect("it runs").peers().count()
}

#[test]
pub(crate) fn groups_with_different_labels_stay_apart_when_an_address_is_reused() {
    assert_eq!(peers_after_reuse("shop", "shop"), 2, "the groups meet");
    assert_eq!(peers_after_reuse("shop", "shop-staging"), 0);
    assert_eq!(peers_after_reuse("shop", ""), 0);
}

#[test]
fn a_datagram_has_at_most_the_size_limit_and_the_label() {
    let largest = Rc::new(Cell::new(0));
    let shared = Rc::clone(&largest);
    let mut lab = started_lab(2, Builder::lan);
    lab.lose(move |_, _, message| {
        shared.set(shared.get().max(message.to_bytes("shop").len()));
        false
    });

    for id in [1, 2] {
        for key in 0..200 {
            lab.submit(NodeId(id), Command::Set { key: key.to_string().into(), value: Some("value".into()) });
        }
    }
    lab.run(10 * SECOND);

    let limit = Config::new(NodeId(1), "1").message_bytes_max + 1 + "shop".len();
    assert!((limit - 100..=limit).contains(&largest.get()), "{} bytes", largest.get());
}

/// A program that encodes these forms with postcard itself can be in the same group.
#[test]
fn a_datagram_is_the_label_and_the_message_in_postcard() {
    let message = message();
    assert_eq!(Ok(message.to_bytes("")), postcard::to_vec(&message));
    for label in ["example", &"long".repeat(50)] {
        assert_eq!(Ok(message.to_bytes(label)), postcard::to_vec(&(label, &message)));
    }
}

#[test]
fn only_one_whole_message_with_the_same_label_is_decoded() {
    for label in ["", "shop"] {
        let mut datagram = message().to_bytes(label);
        assert_eq!(Message::from_bytes(label, &datagram), Ok(message()));
        assert_eq!(Message::from_bytes("sho", &datagram), Err(DecodeError::OtherGroup));
        for end in 0..datagram.len() {
            assert!(Message::from_bytes(label, &datagram[..end]).is_err(), "only {end} bytes");
        }

        datagram.push(0);
        assert_eq!(Message::from_bytes(label, &datagram), Err(DecodeError::Malformed));
    }
    assert_eq!(Message::from_bytes("", &message().to_bytes("shop")), Err(DecodeError::Malformed));
}

/// While a group changes its label, its members decode with two. The empty label has no bytes that mark it.
#[test]
fn no_datagram_is_decoded_with_another_label() {
    const LABELS: [&str; 6] = ["", "a", "ab", "abc", "a\0", "é"];

    let mut lab: Lab<Gossip> = Lab::new();
    lab.lose(|_, _, message| {
        for sent_with in LABELS {
            let datagram = message.to_bytes(sent_with);
            for label in LABELS {
                let is_decoded = Message::from_bytes(label, &datagram).is_ok();
                assert_eq!(is_decoded, label == sent_with, "{sent_with:?} as {label:?}: {message:?}");
            }
        }
        false
    });

    for id in 1..=4 {
        start_member(&mut lab, NodeId(id), Builder::lan, &[NodeId(1)]);
        lab.run(2 * SECOND);
        lab.submit(NodeId(id), Command::Set { key: "key".into(), value: Some("value".into()) });
        lab.submit(NodeId(id), Command::Tell("hint".into()));
    }
    lab.run(10 * SECOND);
    lab.crash(NodeId(4));
    lab.run(30 * SECOND);
    assert_eq!(lab.node(NodeId(1)).expect("it runs").peers().count(), 2);
}
