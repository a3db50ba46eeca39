//! What a node reports to load balancers and alerts.

use quorate_service::{Config, Ended, Error, Node, NotReady, Role, block_on};

use crate::{common::cluster, kinds::Counter};

fn assert_metrics(node: &Node<Counter>, lines: &[&str]) {
    let page = block_on(node.metrics()).unwrap();
    for line in lines {
        assert!(page.lines().any(|found| found == *line), "{line} is not in {page}");
    }
}

#[test]
fn a_broken_node_reports_no_leader() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::start(cluster(folder.path(), 1).remove(0), Counter(0)).unwrap();
    assert_eq!(block_on(node.write(666)), Err(Error::Unknown));
    assert!(matches!(block_on(node.ended()), Ended::Broken(_)));

    assert_eq!(block_on(node.ready()), Err(NotReady::Stopped));
    let view = node.watch().borrow().clone();
    assert_eq!((view.role, view.leader), (Role::Follower, None));
    let status = block_on(node.status()).unwrap();
    assert_eq!((status.role, status.leader), (Role::Follower, None));
    assert_eq!(block_on(node.members()).unwrap()[0].progress, None);
    assert_metrics(&node, &["quorate_leads 0", "quorate_leader 0", "quorate_has_leader 0"]);
    block_on(node.stop()).unwrap_err();
}

#[test]
fn node_zero_counts_as_a_leader() {
    let folder = tempfile::tempdir().unwrap();
    let config = Config::new("zero", 0, folder.path().join("0"), [(0, "127.0.0.1:0")]).unwrap();
    let node = Node::start(config, Counter(0)).unwrap();
    assert_eq!(block_on(node.write(1)), Ok(1));

    assert_metrics(&node, &["quorate_leader 0", "quorate_has_leader 1"]);
    block_on(node.stop()).unwrap();
}

#[test]
fn a_node_is_ready_from_its_quorum_until_its_stop() {
    let folder = tempfile::tempdir().unwrap();
    let mut configs = cluster(folder.path(), 2);
    let first = Node::start(configs.remove(0), Counter(0)).unwrap();
    assert!(block_on(first.ready()).is_err());

    let second = Node::start(configs.remove(0), Counter(0)).unwrap();
    for node in [&first, &second] {
        assert!((0..10).any(|_| block_on(node.write(1)).is_ok() && block_on(node.ready()).is_ok()));
    }

    block_on(second.stop()).unwrap();
    assert_eq!(block_on(second.ready()), Err(NotReady::Stopped));
    assert!(block_on(first.ready()).is_err());
    block_on(first.stop()).unwrap();
}
