//! Nodes whose disks are restored from copies of different moments.

use quorate_shards::{
    Error, Layout,
    machine::{Event, NodeId},
};

use crate::lab::Cluster;

#[test]
fn a_node_with_another_history_stops_and_says_to_keep_its_directory() {
    let mut cluster = Cluster::new(3, Layout::Hash(1));
    let copies = [1, 2].map(|id| (id, cluster.lab.disk(NodeId(id)).unwrap().clone()));
    // The other history must be shorter, or a snapshot of it would simply replace this one.
    for _ in 0..10 {
        cluster.write(3, 7, 10).unwrap();
    }

    cluster.lab.crash(NodeId(3));
    for (id, copy) in copies {
        cluster.lab.crash(NodeId(id));
        cluster.lab.replace_disk(NodeId(id), copy);
        cluster.start(id);
    }
    cluster.run_millis(5_000);
    assert_eq!(cluster.write(1, 7, 1), Ok(1));

    cluster.start(3);
    cluster.run_millis(5_000);
    let events = cluster.lab.take_events();
    let [(NodeId(3), Event::Broken(why))] = &events[..] else { panic!("{events:?}") };
    let why = why.to_string();
    assert!(why.contains("Keep this node's data directory") && !why.contains("Restart"), "{why}");

    assert_eq!(cluster.read(3, 7), Err(Error::Stopped));
    assert_eq!(cluster.read(2, 7), Ok(1));
}
