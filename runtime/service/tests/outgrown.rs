//! A state that is too large for the limit of its log.

use quorate_service::{Error, Node, block_on};

use crate::{
    common::cluster,
    kinds::{Kind, in_memory},
    logged::logged,
};

#[test]
fn a_node_warns_once_when_its_state_outgrows_the_log_and_each_line_names_its_node() {
    let folder = tempfile::tempdir().unwrap();
    // The nodes of other tests log here too, but their states are small.
    let warnings = || logged().matches("raise `replica.raft.log_bytes_max`").count();
    assert_eq!(warnings(), 0);

    let mut config = cluster(folder.path(), 1).remove(0);
    (config.replica.raft.log_bytes_max, config.replica.snapshot_log_bytes_min) = (100_000, 10_000);
    let node = Node::start(config, in_memory()).unwrap();
    let (session, first) = Kind::open_session(&node).unwrap();
    let write = |numbers: std::ops::RangeInclusive<u64>| {
        for number in numbers {
            let name = format!("{number:5000}");
            while block_on(Kind::write(&node, session, first + number, name.clone())) == Err(Error::Busy) {}
        }
    };
    write(1..=8);
    assert_eq!(warnings(), 0);
    write(9..=88);
    block_on(node.stop()).unwrap();
    assert_eq!(warnings(), 1);

    let log = logged();
    let (complete, _) = log.rsplit_once('\n').unwrap();
    assert!(complete.contains("role changed node=1"), "{log}");
    for line in complete.lines().filter(|line| line.contains(" quorate_")) {
        assert!(line.contains(" node="), "{line}");
    }
}
