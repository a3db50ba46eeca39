//! Input with sums that exceed a `usize` of 32 bits. Every target must reject it.

use alloc::{vec, vec::Vec};
use core::time::Duration;

use bytes::Bytes;
use quorate_hashring::{Anchor, Elastic};
use quorate_machine::{Durable, Lab, NodeId};
use quorate_paxos::{Voters, log};
use quorate_raft as raft;
use quorate_wire::{Codec, Postcard};

use crate::{digest::Digest, hashring};

const ID: NodeId = NodeId(1);
const SECOND: Duration = Duration::from_secs(1);

pub(crate) fn raft(digest: &mut Digest) {
    let builder = raft::Builder::new(ID, [(ID, "address")]).unwrap();
    let list = raft::Command::ProposeAll(four_gibibytes());
    let event = respond::<raft::RaftNode>(digest, builder, raft::Command::NewCluster, list);
    let raft::Event::Rejected { error, .. } = event else { unreachable!("Raft must reject a list of 4 GiB") };
    assert!(matches!(error.reason, raft::Refusal::TooLarge { .. }), "{error}");
}

pub(crate) fn paxos(digest: &mut Digest) {
    let config = log::Config::new(ID, Voters::majority([ID]).unwrap());
    let list = log::Command::ProposeAll(four_gibibytes());
    let event = respond::<log::Log>(digest, config, log::Command::NewCluster, list);
    let is_too_large = matches!(event, log::Event::Refused { refusal: log::Refusal::TooLarge { .. }, .. });
    assert!(is_too_large, "Paxos must reject a list of 4 GiB");
}

pub(crate) fn anchor(digest: &mut Digest) {
    let mut table = Anchor::default();
    for number in 0..3 {
        table.add(hashring::node(number)).unwrap();
    }
    table.remove(hashring::node(1).name()).unwrap();

    // The encoding ends with the list of removed buckets.
    let mut bytes = digest.encode(&table);
    assert_eq!(bytes.pop(), Some(1));
    bytes.extend(digest.encode(&u32::MAX));
    let decoded: Result<Anchor, _> = Postcard::decode(&bytes.into());
    assert!(decoded.is_err(), "a bucket that does not exist cannot have been removed");
}

/// The clones share their memory.
fn four_gibibytes() -> Vec<Bytes> {
    vec![Bytes::from(vec![7; 1 << 20]); 4_096]
}

/// The response of a single node, which is the leader, to a command.
fn respond<M: Durable>(
    digest: &mut Digest,
    config: M::Config,
    new_cluster: M::Command,
    command: M::Command,
) -> M::Event {
    let mut lab = Lab::<M>::new();
    assert!(lab.start(ID, config).is_ok(), "the configuration is invalid");
    lab.submit(ID, new_cluster);
    lab.run(SECOND);
    lab.take_events();

    lab.submit(ID, command);
    let (_, event) = lab.next_event(SECOND).unwrap();
    digest.debug(&lab.now());
    event
}
