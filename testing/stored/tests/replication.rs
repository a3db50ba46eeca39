//! A membership change of the leaderless store, and the id of a shipped log. `8eb6690f/write_replication.rs` wrote them.

use std::time::Duration;

use quorate_machine::NodeId;
use quorate_replication::{
    Seen,
    follower::{Epochs, LogId, Place},
    store::{Command, Config, Copies, Event, RecoverError, Store},
};

use crate::primitives::from_checkpoints;

#[test]
fn an_unfinished_addition_is_kept_and_completes() {
    let mut lab = from_checkpoints::<Store>("8eb6690f/members.records");
    let four = [1, 2, 3, 4].map(NodeId);
    let five = [1, 2, 3, 4, 5].map(NodeId);
    let error = lab.start(four[0], Config::new(four[0], five)).unwrap_err();
    assert!(matches!(error, RecoverError::StillJoining { joining: NodeId(4), .. }), "{error}");

    for members in [&four[..], &five] {
        for &id in members {
            lab.start(id, Config::new(id, members.iter().copied())).unwrap();
        }
        lab.run(Duration::from_secs(2));
    }

    lab.submit(five[4], Command::Get { key: "cart".into(), copies: Copies::Majority, seen: Seen::default() });
    let event = lab.next_event(Duration::from_secs(1));
    assert!(matches!(&event, Some((_, Event::Got { values, .. })) if values[..] == ["milk"]), "{event:?}");
}

#[test]
fn a_log_keeps_its_id() {
    let epochs: Epochs = postcard::from_bytes(include_bytes!("../8eb6690f/log.epochs")).unwrap();
    assert_eq!(epochs.log(), LogId::from_bytes([7, 0, 0, 0, 0, 0, 0, 0]));
    assert_eq!(epochs.last(), Place { epoch: 2, index: 5 });
}
