//! Nodes that are all given the same seed.

use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed};
use quorate_quorum::Voters;
use quorate_replica::{Command, Config, Event};

use crate::lab::{Node, TextLab, Texts, started_lab};

#[test]
fn nodes_with_one_seed_reply_to_their_own_writes() {
    assert_own_replies([1, 2, 3].map(NodeId));
}

#[test]
fn nodes_with_one_seed_are_told_apart_by_each_bit_of_their_ids() {
    for bit in 2..64 {
        assert_own_replies([1, 2, 1 | 1 << bit].map(NodeId));
    }
}

/// Each reply is the number of writes so far.
fn assert_own_replies(ids: [NodeId; 3]) {
    let config =
        |id| (Config::new(quorate_raft::Config::new(id, Voters::majority(ids).unwrap())), Texts::default());
    let mut lab: TextLab = started_lab(0, &ids, config);
    for id in ids {
        lab.start_with(id, |image, _, now| Node::recover(config(id), image, Seed::from_parts(7, 0), now))
            .unwrap();
    }
    lab.run(Duration::from_secs(2));

    for id in ids {
        lab.submit(id, Command::Write(id.to_string()));
    }
    lab.run(Duration::from_secs(1));

    let mut replies = Vec::new();
    for (_, event) in lab.take_events() {
        if let Event::Applied { reply, .. } = event {
            replies.push(reply);
        }
    }
    replies.sort_unstable();
    assert_eq!(replies, [1, 2, 3], "{ids:?}");
}
