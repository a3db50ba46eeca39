//! A cluster of cores in one thread.

use core::time::Duration;

use quorate_kv::core::{Command, Config, Core};
use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;

/// The default settings of one of the nodes 1 to `nodes`.
pub(crate) fn config(id: u64, nodes: u64) -> Config {
    let voters = Voters::majority((1..=nodes).map(NodeId)).unwrap();
    Config::new(quorate_raft::Config::new(NodeId(id), voters))
}

/// Creates a cluster of the nodes 1 to `nodes`, and runs it for five seconds.
pub(crate) fn started_lab(nodes: u64, edit: impl Fn(&mut Config)) -> Lab<Core> {
    let mut lab = Lab::new();
    for id in 1..=nodes {
        let mut config = config(id, nodes);
        edit(&mut config);
        lab.start(NodeId(id), config).unwrap();
    }

    lab.submit(NodeId(1), Command::NewCluster);
    lab.run(Duration::from_secs(5));
    lab.take_events();
    lab
}
