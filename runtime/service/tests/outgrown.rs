//! A state that is too large for the limit of its log.

use quorate_service::{Config, Error, block_on};

use crate::{
    kinds::{Kind, in_memory, start_node},
    logged::logged,
};

#[test]
fn a_node_warns_once_when_its_state_outgrows_the_log_and_each_line_names_its_node() {
    let folder = tempfile::tempdir().unwrap();
    // The nodes of other tests log here too, under other ids.
    let is_warning =
        |line: &&str| line.contains("raise `replica.raft.log_bytes_max`") && line.contains("node=98");
    let warnings = || logged().lines().filter(is_warning).count();
    assert_eq!(warnings(), 0);

    let mut config = Config::new("outgrown", 98, folder.path().join("data"), [(98, "127.0.0.1:0")]).unwrap();
    config.replica.raft.log_bytes_max = 100_000;
    config.replica.snapshot_log_bytes_min = 10_000;
    let node = start_node(config, in_memory()).unwrap();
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
    assert!(complete.contains("role changed node=98"), "{log}");

    for line in complete.lines().filter(|line| line.contains(" quorate_")) {
        assert!(line.contains(" node="), "{line}");
    }
}
