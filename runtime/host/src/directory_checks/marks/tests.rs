//! The marks of nodes that crash, on real files.

use std::{fs, sync::Arc};

use quorate_journal::{Folder, Identity};
use quorate_machine::{NodeId, Rng};
use tempfile::TempDir;

use super::{Files, MARKS, Marks, Trust};

struct Node {
    id: NodeId,
    folder: Arc<Folder>,
    marks: Marks,
    records: u64,
    _directory: TempDir,
}

impl Node {
    fn new(id: u64) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let id = NodeId(id);
        let folder =
            Arc::new(Folder::open(directory.path(), Identity { cluster: "c".into(), node: id }).unwrap());
        let marks = Marks::open(Files::new(&folder), id, folder.id());
        let mut node = Self { id, folder, marks, records: 0, _directory: directory };
        node.restart();
        node
    }

    /// Loses what was not stored.
    fn restart(&mut self) {
        self.marks = Marks::open(Files::new(&self.folder), self.id, self.folder.id());
        self.marks.start(self.records, (1..=3).map(NodeId).filter(|node| *node != self.id));
    }

    fn write(&mut self, records: u64) {
        self.records += records;
        self.marks.advance(self.records);
    }

    fn receive(&self, from: &Self) -> Option<Trust> {
        let report = from.marks.report_to(self.id);
        let distrust = self.marks.compare(from.id, from.folder.id(), &report);
        if distrust.is_none() {
            self.marks.record(from.id, from.folder.id(), &report);
        }
        distrust
    }

    fn file(&self) -> String {
        self.folder.read_text(MARKS).unwrap().unwrap()
    }
}

/// Exchanges notices until each node has stored the other's current mark.
fn meet(one: &Node, other: &Node) {
    for _ in 0..2 {
        assert_eq!(one.receive(other), None);
        assert_eq!(other.receive(one), None);
        one.marks.store();
        other.marks.store();
    }
}

/// A node that has gone back by one record, and a peer that has seen that record.
fn old_copy_and_witness() -> (Node, Node) {
    let mut copy = Node::new(1);
    let mut witness = Node::new(2);
    copy.write(11);
    meet(&copy, &witness);

    witness.restart();
    copy.records = 10;
    copy.restart();
    (copy, witness)
}

#[test]
fn neither_records_nor_restarts_admit_an_old_copy() {
    let (mut copy, witness) = old_copy_and_witness();
    let unaware = Node::new(3);
    for _ in 0..3 {
        assert_eq!(witness.receive(&copy), Some(Trust::PeerIsOldCopy));
        copy.write(100);
        meet(&copy, &unaware);
        copy.restart();
    }

    assert_eq!(copy.receive(&witness), Some(Trust::OwnIsOldCopy));
    copy.marks.store();
    copy.restart();
    assert_eq!(copy.marks.witness(), Some(witness.id));
}

/// No peer can tell such a copy from a restart, whose recovery also makes an unsynced record durable.
#[test]
fn a_copy_supersedes_its_running_original_only_with_a_record_that_the_original_has_not_synced() {
    for (unsynced, verdict) in [(0, None), (1, Some(Trust::OwnIsOldCopy))] {
        let mut node = Node::new(1);
        let peer = Node::new(2);
        node.write(10);
        meet(&node, &peer);

        let copy = Marks::open(Files::new(&node.folder), node.id, node.folder.id());
        copy.start(node.records + unsynced, [peer.id]);
        let report = copy.report_to(peer.id);
        assert_eq!(peer.marks.compare(node.id, node.folder.id(), &report), None);
        peer.marks.record(node.id, node.folder.id(), &report);

        assert_eq!(node.receive(&peer), verdict);
    }
}

#[test]
fn a_replaced_directory_starts_afresh_and_nothing_grows() {
    let (copy, witness) = old_copy_and_witness();
    meet(&Node::new(1), &witness);
    assert_eq!(witness.receive(&copy), Some(Trust::PeerIsOldCopy));

    let length = witness.file().len();
    for id in 4..8 {
        meet(&Node::new(1), &witness);
        meet(&Node::new(id), &witness);
        witness.marks.retain(|node| node.0 <= 3);
        witness.marks.store();
    }
    assert!(witness.file().len() <= length, "{}", witness.file());
    assert_eq!(witness.marks.lock().peers.len(), 2);
}

#[test]
fn a_corrupt_file_stops_no_healthy_peer() {
    let mut healthy = Node::new(1);
    let mut damaged = Node::new(2);
    healthy.write(11);
    meet(&healthy, &damaged);

    let corrupt = damaged.file().replace(" 11\n", " 91\n");
    assert_ne!(corrupt, damaged.file());
    fs::write(damaged.folder.path().join(MARKS), corrupt).unwrap();
    damaged.restart();
    meet(&healthy, &damaged);
}

#[test]
fn crashes_removals_and_full_disks_raise_no_false_alarm() {
    let rng = &mut Rng::new(1);
    let mut nodes = [1, 2, 3].map(Node::new);
    for step in 0..1_500 {
        let slot = usize::try_from(rng.below(3)).unwrap();
        let other = (slot + 1 + usize::from(rng.below(2) == 0)) % 3;
        // A directory in the place of the temporary file makes each write fail.
        let obstacle = nodes[slot].folder.path().join("MARKS-TEMPORARY");

        match rng.below(20) {
            0..4 => nodes[slot].write(rng.below(5)),
            4..6 => nodes[slot].marks.store(),
            6..8 => nodes[slot].restart(),
            8 => nodes[slot].marks.retain(|node| node != nodes[other].id),
            9 if obstacle.exists() => fs::remove_dir(obstacle).unwrap(),
            9 => fs::create_dir(obstacle).unwrap(),
            _ => assert_eq!(nodes[slot].receive(&nodes[other]), None, "step {step}"),
        }
    }
}
