//! The calls for operators.

use std::{fs, path::Path, thread, time::Duration};

use quorate_service::{Config, Error, MemberRole, Node, Role, block_on};
use quorate_sim::{harness::eventually, ports::free_addresses};

use crate::{
    common::{cluster, name, stop_all},
    kinds::{Counter, start_node},
};

/// Node 1 bootstraps a cluster at the first address, and any other node joins it at the second.
fn start(folder: &Path, addresses: &[String; 2], id: u64, data: &str) -> Node<Counter> {
    let first = (1, addresses[0].as_str());
    let data = folder.join(data);
    let config = match id {
        1 => Config::new(&name(folder), id, data, [first]),
        _ => Config::joining(&name(folder), id, data, [first, (id, &addresses[1])]),
    };
    start_node(config.unwrap(), Counter(0)).unwrap()
}

/// The length of the files in a data directory, without the archive.
pub(crate) fn bytes_in(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).unwrap().map(Result::unwrap);
    let files = files.filter(|file| !file.file_name().to_string_lossy().starts_with("archive-"));
    files.map(|file| file.metadata().unwrap().len()).sum()
}

#[test]
fn a_learner_is_in_the_members_and_the_metrics() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses();
    let leader = start(folder.path(), &addresses, 1, "1");
    assert_eq!(block_on(leader.write(5)), Ok(5));

    let listed = || {
        block_on(leader.members()).unwrap().into_iter().map(|member| (member.id, member.address, member.role))
    };
    let first = (1, addresses[0].clone(), MemberRole::Voter);
    assert_eq!(listed().next(), Some(first.clone()));

    assert_eq!(block_on(leader.add_learner(7, addresses[1].parse().unwrap())), Ok(()));
    assert_eq!(listed().collect::<Vec<_>>(), [first, (7, addresses[1].clone(), MemberRole::Learner)]);

    // The leader also commits entries of its own, so the commit index can grow between the two calls.
    let text = eventually("a lag of all committed entries", || {
        let text = block_on(leader.metrics()).unwrap();
        let committed = block_on(leader.status()).unwrap().committed;
        let lag = format!(r#"quorate_member_lag_entries{{member="7"}} {committed}"#);
        text.lines().any(|line| line == lag).then_some(text)
    });
    for line in [
        r#"quorate_member_info{member="7",role="learner"} 1"#,
        r#"quorate_member_last_contact_seconds{member="7"} +Inf"#,
        "# TYPE quorate_term gauge",
        "# TYPE quorate_applied_index gauge",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is not in {text}");
    }

    assert_eq!(block_on(leader.ok_to_stop(7)), Ok(()));
    assert_eq!(block_on(leader.ok_to_stop(1)), Err(Error::NeededForQuorum { node: 1 }));

    block_on(leader.stop()).unwrap();
}

#[test]
fn a_compaction_shrinks_the_wal_and_keeps_the_state() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses();
    let node = start(folder.path(), &addresses, 1, "1");
    for sum in 1..=100 {
        assert_eq!(block_on(node.write(1)), Ok(sum));
    }

    let before = bytes_in(&folder.path().join("1"));
    for _ in 0..2 {
        assert_eq!(block_on(node.compact()), Ok(()));
        let after = bytes_in(&folder.path().join("1"));
        let status = block_on(node.status()).unwrap();
        assert!(after < before / 4, "{after} of {before} bytes remain");
        assert!(status.snapshot_index > 100, "{status:?}");
        assert!(status.first_index > 100, "{status:?}");
    }

    block_on(node.stop()).unwrap();
    assert_eq!(block_on(node.compact()), Err(Error::Stopped));

    let node = start(folder.path(), &addresses, 1, "1");
    assert_eq!(block_on(node.read(|counter| counter.0)), Ok(100));
    assert!(!block_on(node.status()).unwrap().is_catching_up);

    block_on(node.stop()).unwrap();
}

#[test]
fn a_promotion_waits_for_a_learner_that_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses();
    let start = |id, data| start(folder.path(), &addresses, id, data);
    let leader = start(1, "1");
    let address = || addresses[1].parse().unwrap();
    assert_eq!(block_on(leader.add_learner(2, address())), Ok(()));

    let learner = start(2, "2");
    assert!((0..20).any(|_| block_on(learner.read(|_| ())).is_ok()));

    block_on(learner.stop()).unwrap();

    let promoting = leader.clone();
    let learner_address = address();
    let promotion = thread::spawn(move || block_on(promoting.add(2, learner_address)));
    block_on(leader.watch().wait_for(|view| view.members == [1, 2])).unwrap();

    let learner = start(2, "2");
    assert_eq!(promotion.join().unwrap(), Ok(()));

    stop_all(&[learner, leader]);
}

#[test]
fn a_removed_id_can_be_added_again_with_an_empty_directory() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses();
    let start = |id, data| start(folder.path(), &addresses, id, data);
    let leader = start(1, "1");
    let old = start(2, "old");
    let address = || addresses[1].parse().unwrap();

    // As a learner, node 2 cannot take the leadership.
    assert_eq!(block_on(leader.add_learner(2, address())), Ok(()));
    assert!((0..20).any(|_| block_on(old.read(|_| ())).is_ok()));
    assert_eq!(block_on(leader.remove(2)), Ok(()));

    block_on(old.stop()).unwrap();

    let empty = start(2, "empty");
    assert_eq!(block_on(leader.add(2, address())), Ok(()));
    stop_all(&[empty, leader]);
}

#[test]
fn a_sole_voter_does_not_wait_for_its_election_timeout() {
    let folder = tempfile::tempdir().unwrap();
    let config = cluster(folder.path(), 1).remove(0);
    // The creation of the cluster does wait for it.
    let node = start_node(config.clone(), Counter(0)).unwrap();
    block_on(node.read(|_| ())).unwrap();
    block_on(node.stop()).unwrap();

    let node = start_node(config.with_election_timeout(Duration::from_secs(3_600)), Counter(0)).unwrap();
    // Otherwise the write would wait for an hour. The first calls may come before the node's first timer.
    assert!((0..10_000).any(|_| block_on(node.status()).unwrap().role != Role::Follower));
    assert_eq!(block_on(node.write(5)), Ok(5));
    block_on(node.stop()).unwrap();
}
