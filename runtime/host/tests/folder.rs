//! Data directories, and those that a host rejects.

use std::fs;

use crate::common::Cluster;
use quorate_host::{ConfigError, FolderError, OpenError};
use quorate_machine::NodeId;

/// The error with which a node rejects its data directory.
fn rejection(cluster: &mut Cluster, node: u64) -> FolderError {
    match cluster.open(node) {
        Err(OpenError::Folder(error)) => error,
        Err(other) => panic!("another error: {other}"),
        Ok(_) => panic!("opened"),
    }
}

#[tokio::test]
async fn a_directory_is_locked_until_its_host_is_dropped() {
    let mut cluster = Cluster::new(1);
    let first = cluster.open(1).unwrap();
    cluster.addresses.insert(NodeId(1), crate::common::loopback());
    assert!(matches!(rejection(&mut cluster, 1), FolderError::Locked { .. }));
    drop(first);
    assert!(cluster.open(1).is_ok());
}

#[test]
fn a_directory_of_another_node_or_cluster_is_rejected() {
    let mut cluster = Cluster::new(2);
    drop(cluster.open(1).unwrap());
    fs::rename(cluster.data(1), cluster.data(2)).unwrap();
    let error = rejection(&mut cluster, 2);
    assert!(matches!(error, FolderError::Foreign { .. }));
    assert_eq!(
        error.to_string(),
        "the data directory belongs to node 1 of cluster \"test\", not to node 2 of cluster \"test\""
    );

    fs::write(cluster.data(2).join("FORMAT"), "format 1\ncluster other\nnode 2\n").unwrap();
    assert!(matches!(rejection(&mut cluster, 2), FolderError::Foreign { .. }));
}

#[test]
fn a_directory_of_other_members_is_rejected_and_not_changed() {
    let mut cluster = Cluster::new(3);
    drop(cluster.open(1).unwrap());
    let incarnation = fs::read(cluster.data(1).join("INCARNATION")).unwrap();
    let third = cluster.addresses.remove(&NodeId(3)).unwrap();
    let error = rejection(&mut cluster, 1);
    assert!(matches!(error, FolderError::OtherMembers { .. }));
    assert!(error.to_string().contains("of the nodes 1, 2, 3, not 1, 2: start it with"), "{error}");

    cluster.addresses.extend([(NodeId(3), third), (NodeId(4), third)]);
    assert!(rejection(&mut cluster, 1).to_string().contains("1, 2, 3, not 1, 2, 3, 4"));
    assert_eq!(fs::read(cluster.data(1).join("INCARNATION")).unwrap(), incarnation);

    cluster.addresses.remove(&NodeId(4));
    cluster.addresses.insert(NodeId(3), crate::common::loopback());
    drop(cluster.open(1).unwrap());
}

#[test]
fn a_directory_without_a_list_of_members_gets_one() {
    let mut cluster = Cluster::new(2);
    drop(cluster.open(1).unwrap());
    let file = cluster.data(1).join("MEMBERS");
    fs::remove_file(&file).unwrap();
    drop(cluster.open(1).unwrap());
    assert_eq!(fs::read_to_string(&file).unwrap(), "members 1 2\n");
    fs::write(&file, "members 1 two\n").unwrap();
    assert!(matches!(rejection(&mut cluster, 1), FolderError::Damaged { path } if path == file));
}

#[test]
fn a_newer_format_is_rejected() {
    let mut cluster = Cluster::new(1);
    drop(cluster.open(1).unwrap());
    fs::write(cluster.data(1).join("FORMAT"), "format 2\ncluster test\nnode 1\nmore 7\n").unwrap();
    assert!(matches!(rejection(&mut cluster, 1), FolderError::NewerFormat { found: 2, known: 1 }));
    fs::write(cluster.data(1).join("FORMAT"), "who knows").unwrap();
    assert!(matches!(rejection(&mut cluster, 1), FolderError::Damaged { .. }));
}

#[test]
fn a_directory_with_other_files_is_rejected_and_not_changed() {
    let mut cluster = Cluster::new(1);
    fs::create_dir(cluster.data(1)).unwrap();
    fs::write(cluster.data(1).join("thesis.tex"), "chapter 1").unwrap();
    let error = rejection(&mut cluster, 1);
    assert!(matches!(&error, FolderError::NotOurs { found, .. } if found == "thesis.tex"), "{error}");
    assert_eq!(fs::read_dir(cluster.data(1)).unwrap().count(), 1, "something was written");
}

#[test]
fn a_file_in_place_of_the_directory_is_rejected() {
    let mut cluster = Cluster::new(1);
    fs::write(cluster.data(1), "").unwrap();
    assert!(matches!(rejection(&mut cluster, 1), FolderError::NotAFolder { .. }));
}

#[test]
fn a_directory_below_a_file_is_unwritable() {
    let cluster = Cluster::new(1);
    let file = cluster.folder.path().join("file");
    fs::write(&file, "").unwrap();
    let error = quorate_host::Folder::open(&file.join("below"), cluster.config(1).identity).unwrap_err();
    assert!(matches!(error, FolderError::Unwritable { .. }), "{error}");
}

#[test]
fn each_opening_increments_the_incarnation() {
    let mut cluster = Cluster::new(1);
    for incarnation in 1..=3 {
        assert_eq!(cluster.open(1).unwrap().host.recovery().incarnation, incarnation);
    }
}

#[test]
fn limits_that_do_not_fit_together_are_rejected_before_the_directory_is_created() {
    let mut cluster = Cluster::new(1);
    cluster.limits.record_bytes_max = cluster.limits.frame_bytes_max + 1;
    let Err(OpenError::Config(error)) = cluster.open(1) else { panic!("opened") };
    assert!(matches!(error, ConfigError::Order { smaller: "record_bytes_max", .. }), "{error}");
    assert!(!cluster.data(1).exists());

    cluster.limits = quorate_host::Limits { commands_max: 0, ..Default::default() };
    assert!(matches!(cluster.open(1), Err(OpenError::Config(ConfigError::Zero { limit: "commands_max" }))));

    let mut config = cluster.config(1);
    config.identity.cluster = "two\nlines".into();
    config.limits = quorate_host::Limits::default();
    assert!(matches!(config.check(), Err(ConfigError::Cluster { .. })));
}

/// With its frame, such a message does not fit into a `usize` of 32 bits.
#[test]
fn the_largest_message_limit_is_compared_with_the_send_queue() {
    let limits = quorate_host::Limits {
        message_bytes_max: u32::MAX,
        frame_bytes_max: u32::MAX,
        inbox_bytes_max: u32::MAX,
        ..Default::default()
    };
    let error = limits.check().unwrap_err();
    assert!(matches!(error, ConfigError::Order { larger: "peer_queue_bytes_max", .. }), "{error}");
}
