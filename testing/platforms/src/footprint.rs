//! A single node and a table, for which `run.sh --sizes` shows the heap without a cluster around them.

use alloc::vec;
use core::time::Duration;

use quorate_hashring::Maglev;
use quorate_machine::{Effect, NodeId, Seed, Stepper, Time};
use quorate_raft::{Builder, Command, Event, Image};

use crate::{
    digest::Digest,
    hashring::{look_up, node, nodes},
};

const ID: NodeId = NodeId(1);
const WRITES: u64 = 2_000;

pub(crate) fn default_raft_node(digest: &mut Digest) {
    write(digest, Builder::new(ID, [(ID, "address")]).unwrap());
}

pub(crate) fn small_raft_node(digest: &mut Digest) {
    let builder = Builder::new(ID, [(ID, "address")]).unwrap();
    write(digest, builder.configure(|config| config.log_bytes_max = 16 << 10));
}

pub(crate) fn default_maglev(digest: &mut Digest) {
    look_up(digest, &Maglev::default().with_nodes(nodes(node)).unwrap());
}

/// Writes 32 bytes ten times a second. The WAL is not kept, as if it were on a disk.
fn write(digest: &mut Digest, builder: Builder) {
    let mut now = Time::ZERO;
    let mut node = Stepper::new(builder.start(Image::default(), Seed::from_parts(1, 0), now).unwrap());
    node.submit(now, Command::NewCluster);
    let mut acknowledged = 0;

    for _ in 0..WRITES {
        now += Duration::from_millis(100);
        node.submit(now, Command::Propose(vec![7; 32].into()));
        while let Some(effect) = node.poll(now) {
            match effect {
                Effect::Persist { ticket: Some(ticket), .. } => node.persisted(now, ticket),
                Effect::Emit(Event::SnapshotNeeded { upto }) => {
                    digest.debug(&upto);
                    node.submit(now, Command::Compact { upto, state: "state".into() });
                }
                Effect::Emit(Event::Proposed { .. }) => acknowledged += 1,
                _ => {}
            }
        }
    }

    digest.debug(&acknowledged);
    assert_eq!(acknowledged, WRITES);
}
