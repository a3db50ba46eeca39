//! Follows `docs/upgrading.md` under load, with the code of that page.

mod bank_v1;
mod bank_v2;
mod changes;
mod checksum;
mod cluster;
mod database;
mod divergence;
mod programs;

use std::error::Error;

use quorate_service::{DatabaseError, Node, Persistent, Sessions, StartError, block_on};
use quorate_sim::harness::eventually;

use self::{
    bank_v2::Reply,
    cluster::{Cluster, assert_breaks},
    database::{DatabaseV1, DatabaseV2},
    programs::{Deposit, FirstVersion, SecondVersion},
};
use crate::common::stop_all;

/// An account that no client of the cluster uses.
const FROZEN: u64 = 99;

#[test]
fn a_state_in_memory_is_upgraded_and_rolled_back_under_load() {
    upgrade::<Sessions<bank_v1::Bank>, Sessions<bank_v2::Bank>>(|started| assert_breaks(&started.unwrap()));
}

#[test]
fn a_database_is_upgraded_and_rolled_back_under_load() {
    upgrade::<Persistent<DatabaseV1>, Persistent<DatabaseV2>>(|started| {
        assert!(matches!(started, Err(StartError::Database(DatabaseError::Missing))), "{started:?}");
    });
}

#[test]
fn the_guide_shows_the_tested_code() {
    for file in [include_str!("upgrading/bank_v2.rs"), include_str!("upgrading/checksum.rs")] {
        let (title, code) = file.split_once("\n\n").unwrap();
        let block = format!("```rust\n{}```\n", code.replace("pub(super) ", ""));
        assert!(include_str!("../docs/upgrading.md").contains(&block), "{title}");
    }
}

/// `assert_rejected` checks a start of the first version on data of the second.
fn upgrade<V1: FirstVersion, V2: SecondVersion>(assert_rejected: fn(Result<Node<V1>, StartError>)) {
    let mut cluster = Cluster::new::<V1>();

    // Node 1 gets a snapshot from the first version. The others read their own.
    cluster.stop(1);
    cluster.discard_logs();
    let first = cluster.start::<V2>(1);
    assert_too_early(&first, "{1: Some(2), 2: Some(0), 3: Some(0)}");

    cluster.stop(2);
    let second = cluster.start::<V2>(2);
    cluster.stop(3);
    assert_too_early(&first, "{1: Some(2), 2: Some(2), 3: None}");

    let third = cluster.start::<V2>(3);

    // Node 3 is rolled back. It reads what the second version has stored, and then a snapshot from it.
    block_on(third.compact()).unwrap();
    cluster.stop(3);
    cluster.discard_logs();

    let rolled_back = cluster.start::<V1>(3);
    let session = eventually("a session", || V1::open_session(&rolled_back));
    assert_too_early(&first, "{1: Some(2), 2: Some(2), 3: Some(0)}");

    cluster.stop(3);
    let third = cluster.start::<V2>(3);
    let reply = cluster.with_load(|| eventually("version 2", || block_on(V2::enable(&third)).ok()));
    assert_eq!(reply, Reply::Done);

    // Now a rollback fails, with `EnableV2` in the log or in the snapshot, and harms nothing.
    cluster.stop(3);
    assert_rejected(cluster.try_start(3));

    let third = cluster.start::<V2>(3);
    block_on(third.compact()).unwrap();
    cluster.stop(3);
    assert_rejected(cluster.try_start(3));

    // Nodes 3 and 4 get the new field from a snapshot.
    assert_eq!(outcome(|| block_on(V2::freeze(&first, FROZEN))), Ok(Reply::Done));

    cluster.discard_logs();
    let third = cluster.start::<V2>(3);
    let fourth = add_a_node::<V1, V2>(&mut cluster, &first);

    let balances = cluster.stop_clients();
    let nodes = [first, second, third, fourth];
    for (number, node) in (1..).zip(&nodes) {
        let deposit = Deposit { session, number, id: FROZEN };
        assert_eq!(eventually("a reply", || V2::deposit(node, deposit)), Reply::Rejected);
        assert_eq!(eventually("a read", || block_on(node.read(V2::balances)).ok()), balances);
    }
    stop_all(&nodes);
}

/// Node 4 runs the first version by mistake, and is promoted once that is corrected.
fn add_a_node<V1: FirstVersion, V2: SecondVersion>(cluster: &mut Cluster, member: &Node<V2>) -> Node<V2> {
    let outdated = cluster.try_start::<V1>(4).unwrap();
    eventually("a learner", || block_on(member.add_learner(4, cluster.site.address(4))).ok());
    assert_breaks(&outdated);

    cluster.wait_for_deposits();

    let node = cluster.start::<V2>(4);
    let version = eventually("its version", || block_on(member.member_versions()).ok()?[&4]);
    assert_eq!(version, 2);

    eventually("a voter", || block_on(member.add(4, cluster.site.address(4))).ok());
    node
}

/// Checks that neither new command is written while the members have these versions.
fn assert_too_early<V2: SecondVersion>(node: &Node<V2>, versions: &str) {
    eventually(versions, || {
        let error = outcome(|| block_on(V2::enable(node))).unwrap_err();
        error.ends_with(versions).then_some(())
    });
    assert_eq!(outcome(|| block_on(V2::freeze(node, FROZEN))).unwrap_err(), "version 2 is not enabled yet");
}

/// Retries after errors of the cluster, such as an election, and returns the program's own result.
fn outcome(call: impl Fn() -> Result<Reply, Box<dyn Error>>) -> Result<Reply, String> {
    eventually("an outcome", || match call() {
        Err(error) if error.is::<quorate_service::Error>() => None,
        result => Some(result.map_err(|error| error.to_string())),
    })
}
