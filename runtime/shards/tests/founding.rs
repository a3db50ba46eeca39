//! The first start of a cluster, and the identity that its shards inherit.

use std::{cell::Cell, rc::Rc};

use quorate_shards::{
    Backup, Encoding, Error, Layout, Rescue,
    machine::{self, Command, Config, Durable as _, Image, Node, NodeId},
};

use crate::{bank::Bank, lab::Cluster};

fn waiting(cluster: &Cluster, id: u64) -> String {
    cluster.node(id).waiting().unwrap_or_default()
}

fn restart_with(cluster: &mut Cluster, id: u64, disk: Image) {
    cluster.lab.crash(NodeId(id));
    cluster.lab.replace_disk(NodeId(id), disk);
    cluster.start(id);
}

fn disk(cluster: &Cluster, id: u64) -> Image {
    cluster.lab.disk(NodeId(id)).unwrap().clone()
}

/// Splits on node 1, and waits until the new shard has its keys.
fn split(cluster: &mut Cluster, at: u64) {
    cluster.call(1, Command::split::<Bank>(&at)).unwrap();
    cluster.run_millis(8_000);
    let shards = cluster.status(1).parts;
    assert!(shards.iter().any(|shard| shard.first.as_deref() == Some(&at.to_be_bytes())), "{shards:#?}");
}

#[test]
fn a_new_cluster_needs_one_command_and_all_its_initial_members() {
    let mut cluster = Cluster::unstarted(3, |settings| settings.layout = Layout::Hash(2));
    for id in [1, 2, 4] {
        cluster.start(id);
    }
    assert_eq!(cluster.write(1, 1, 1), Err(Error::Unavailable));
    assert!(waiting(&cluster, 2).contains("call new_cluster"), "{}", waiting(&cluster, 2));
    assert!(matches!(cluster.call(4, Command::new_cluster()), Err(Error::Invalid(_))));

    cluster.create();
    cluster.lab.crash(NodeId(1));
    cluster.start(1);
    assert_eq!(cluster.write(1, 1, 1), Err(Error::Unavailable));
    assert!(waiting(&cluster, 1).contains("waits for node 3"), "{}", waiting(&cluster, 1));

    cluster.start(3);
    cluster.settle(3);
    assert_eq!(cluster.write(3, 1, 1), Ok(1));
    assert_eq!(cluster.node(3).waiting(), None);
    assert_eq!(cluster.call(2, Command::new_cluster()), Err(Error::ClusterExists));
}

#[test]
fn a_majority_with_empty_disks_starts_no_second_cluster() {
    let mut cluster = Cluster::new(3, Layout::Hash(2));
    cluster.write(1, 1, 5).unwrap();
    let disks = [1, 2].map(|id| (id, disk(&cluster, id)));

    for id in [1, 2] {
        restart_with(&mut cluster, id, Image::default());
    }
    cluster.run_millis(5_000);
    assert_eq!(cluster.call(1, Command::new_cluster()), Err(Error::ClusterExists));
    assert_eq!(cluster.read(1, 1), Err(Error::Unavailable));
    assert_eq!(cluster.status(1).parts, []);
    assert!(waiting(&cluster, 3).contains("no quorum"), "{}", waiting(&cluster, 3));

    for (id, disk) in disks {
        restart_with(&mut cluster, id, disk);
    }
    cluster.run_millis(5_000);
    assert_eq!(cluster.read(1, 1), Ok(5));
}

#[test]
fn a_node_with_an_empty_disk_gets_no_shards_and_is_replaced() {
    let mut cluster = Cluster::new(3, Layout::Hash(2));
    cluster.write(1, 1, 5).unwrap();
    restart_with(&mut cluster, 3, Image::default());
    cluster.run_millis(5_000);
    assert_eq!(cluster.status(3).parts, []);
    assert!(waiting(&cluster, 3).contains("add one with a new id"), "{}", waiting(&cluster, 3));
    assert_eq!(cluster.write(1, 1, 1), Ok(6));

    cluster.call(1, Command::remove(NodeId(3))).unwrap();
    cluster.add(1, 4);
    cluster.settle(1);
    assert_eq!(cluster.status(1).nodes, [1, 2, 4]);
    assert_eq!(cluster.read(4, 1), Ok(6));
}

#[test]
pub(crate) fn a_split_completes_while_one_replica_is_down() {
    let mut cluster = Cluster::new(3, Layout::Ranges);
    cluster.write(1, 200, 5).unwrap();
    cluster.lab.crash(NodeId(3));
    split(&mut cluster, 100);
    assert_eq!(cluster.write(1, 200, 1), Ok(6));

    // The late replica has the same initial members, and completes a majority.
    cluster.lab.crash(NodeId(2));
    cluster.start(3);
    cluster.run_millis(10_000);
    assert_eq!(cluster.write(3, 200, 1), Ok(7));
}

#[test]
pub(crate) fn an_initial_replica_starts_after_another_one_has_left_the_cluster() {
    let mut cluster = Cluster::with(4, |settings| {
        settings.layout = Layout::Ranges;
        settings.copies = 4;
    });
    cluster.lab.crash(NodeId(3));
    split(&mut cluster, 100);
    cluster.write(1, 200, 5).unwrap();

    cluster.call(2, Command::remove(NodeId(1))).unwrap();
    cluster.run_millis(20_000);
    assert_eq!(cluster.status(2).nodes, [2, 3, 4]);

    for id in [1, 2] {
        cluster.lab.crash(NodeId(id));
    }
    cluster.start(3);
    cluster.run_millis(10_000);
    assert_eq!(cluster.write(3, 200, 1), Ok(6));

    // Its records are enough for a restart.
    cluster.lab.crash(NodeId(3));
    cluster.start(3);
    cluster.run_millis(10_000);
    assert_eq!(cluster.write(3, 200, 1), Ok(7));
}

/// The disk of one of four initial members after its first start with 0.1.13.
fn released_disk() -> Image {
    let created: &[u8] = &[2, 0, 0, 4, 1, 2, 3, 4];
    let first_incarnation: &[u8] = &[0, 0, 0, 1];

    let mut disk = Image::default();
    for bytes in [created, first_incarnation] {
        Node::absorb(&mut disk, postcard::from_bytes(bytes).unwrap()).unwrap();
    }
    disk
}

#[test]
pub(crate) fn a_cluster_with_the_id_zero_splits_and_moves_without_wal_ids() {
    let mut cluster = Cluster::unstarted(4, |settings| settings.layout = Layout::Ranges);
    let has_new_message = Rc::new(Cell::new(false));
    let found = Rc::clone(&has_new_message);
    cluster.lab.lose(move |_, _, message| {
        found.set(found.get() || format!("{message:?}").contains("Hello"));
        false
    });
    for id in 1..=4 {
        cluster.lab.replace_disk(NodeId(id), released_disk());
        cluster.start(id);
    }

    cluster.settle(1);
    assert_eq!(cluster.status(1).encoding, Some(Encoding::Positions));

    // Only the directory has asked the nodes, for their releases.
    cluster.run_millis(2_000);
    assert!(cluster.status(1).is_upgraded);
    has_new_message.set(false);

    cluster.write(1, 200, 5).unwrap();
    split(&mut cluster, 100);
    cluster.call(1, Command::remove(NodeId(2))).unwrap();
    cluster.settle(1);
    assert_eq!(cluster.status(1).nodes, [1, 3, 4]);
    assert!(!has_new_message.get());
    for id in 1..=4 {
        let disk = format!("{:?}", disk(&cluster, id));
        assert_eq!(disk.matches("wal: w").count(), disk.matches("wal: w0").count(), "node {id} has a WAL id");
    }

    // A node with a WAL id can join, and be an initial member of a shard.
    cluster.add(1, 5);
    cluster.call(1, Command::remove(NodeId(3))).unwrap();
    cluster.settle(1);
    split(&mut cluster, 150);
    cluster.lab.crash(NodeId(4));
    cluster.run_millis(5_000);
    assert_eq!(cluster.write(5, 200, 1), Ok(6));
}

/// A cluster with 5 in account 1, and the disks of three nodes that are restored from its rescue.
fn rescued() -> (Cluster, [Image; 3]) {
    let mut old = Cluster::new(3, Layout::Hash(2));
    old.write(1, 1, 5).unwrap();
    let mut file = Vec::new();
    let rescue = Rescue::from_images::<Bank>("bank", [1, 2, 3].map(|id| (NodeId(id), disk(&old, id))));
    rescue.unwrap().write_to(&mut file).unwrap();

    let disks = [1, 2, 3].map(|id| {
        let config = Config::new::<Bank>(NodeId(id), [1, 2, 3].map(NodeId));
        let mut disk = Image::default();
        let write = |record| Node::absorb(&mut disk, record).map_err(std::io::Error::other);
        machine::restore::<Bank>(Backup::read_from(&file[..]).unwrap(), &config, write).unwrap();
        disk
    });
    (old, disks)
}

fn start_restored(disks: &[Image]) -> Cluster {
    let mut cluster = Cluster::unstarted(3, |_| {});
    // With the seeds of the old cluster, the WALs would draw its ids.
    cluster.lab = machine::Lab::with_seed(1);
    for (id, disk) in (1..).zip(disks) {
        cluster.lab.replace_disk(NodeId(id), disk.clone());
        cluster.start(id);
    }
    cluster
}

#[test]
pub(crate) fn a_restored_cluster_has_a_new_identity() {
    let (old, disks) = rescued();
    let mut new = start_restored(&disks);
    new.run_millis(5_000);
    assert_eq!(new.write(1, 1, 1), Ok(6));

    // Neither the old node nor a second restore completes a majority.
    new.lab.crash(NodeId(2));
    for other in [disk(&old, 3), disks[2].clone()] {
        restart_with(&mut new, 3, other);
        new.run_millis(5_000);
        assert_eq!(new.read(1, 1), Err(Error::Unavailable));
    }
}

#[test]
pub(crate) fn a_restore_survives_a_crash_or_a_checkpoint_at_each_step_of_the_first_start() {
    let (_, disks) = rescued();
    for millis in 0..1_000 {
        let mut new = start_restored(&disks);
        new.run_millis(millis);
        let has_started = new.status(1).layout.is_some();

        let mut checkpoint = Image::default();
        new.node(1).checkpoint(&mut |record| Node::absorb(&mut checkpoint, record).unwrap());
        restart_with(&mut new, 1, checkpoint);
        if millis % 2 == 0 {
            // No node has the backup from any other source.
            for id in [2, 3] {
                let mut checkpoint = Image::default();
                new.node(id).checkpoint(&mut |record| Node::absorb(&mut checkpoint, record).unwrap());
                restart_with(&mut new, id, checkpoint);
            }
        }
        new.lab.crash(NodeId(2));
        new.start(2);
        new.run_millis(5_000);

        new.lab.crash(NodeId(3));
        new.run_millis(5_000);
        assert_eq!(new.write(1, 1, 1), Ok(6), "after {millis} ms");
        if has_started {
            return;
        }
    }
    panic!("the first start does not end");
}

/// Nodes 2 and 3 elect a leader before node 1 learns that the cluster exists.
#[test]
pub(crate) fn a_slow_initial_member_uses_its_restored_replicas() {
    let (_, disks) = rescued();
    let mut new = start_restored(&disks);
    new.lab.lose(|_, to, message| {
        let text = format!("{message:?}");
        to == NodeId(1) && (text.contains("stage: Pledged") || text.contains("stage: Admitted"))
    });
    new.run_millis(5_000);
    assert_eq!(new.write(2, 1, 1), Ok(6));
    assert_eq!(new.status(1).layout, None);

    new.lab.lose(|_, _, _| false);
    new.lab.crash(NodeId(3));
    new.run_millis(5_000);
    assert_eq!(new.write(1, 1, 1), Ok(7));
}
