//! How tests start a cluster in a [`Lab`].

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_raft::{Builder, Command, Image, RaftNode, Stage};

/// Starts these nodes, and [creates](create_cluster) their cluster on the first one. Those that it does not list wait to be added.
pub fn started_lab(seed: u64, ids: &[NodeId], mut builder: impl FnMut(NodeId) -> Builder) -> Lab<RaftNode> {
    let mut lab = Lab::with_seed(seed);
    for &id in ids {
        lab.start(id, builder(id)).expect("a valid configuration");
    }
    create_cluster(&mut lab, ids[0]);
    lab
}

/// Creates the cluster of the initial members that this node lists, which must all run. No election timeout passes.
pub fn create_cluster(lab: &mut Lab<RaftNode>, id: NodeId) {
    let members = lab.node(id).expect("the node runs").members().target();
    lab.submit(id, Command::NewCluster);

    let end = lab.now() + Duration::from_millis(250);
    let is_admitted = |image: &Image| image.identity.as_ref().is_some_and(|it| it.stage == Stage::Admitted);
    while !members.iter().all(|member| lab.disk(*member).is_some_and(is_admitted)) {
        assert!(lab.next_step(end).is_some(), "the cluster is not created");
    }
    lab.take_events();
}
