//! What must hold at each step.

use quorate_host::admission::Trust;
use quorate_machine::NodeId;
use quorate_raft::{Entry, Index};

use super::{
    directory::{Directory, Origin},
    network::Route,
    world::{Mark, World},
};

impl World {
    /// The directories of a node in this cluster.
    pub(super) fn directories_of(&self, node: NodeId) -> impl Iterator<Item = (usize, &Directory)> {
        let is_included =
            move |directory: &Directory| directory.node == node && directory.origin != Origin::Leftover;
        self.directories.iter().enumerate().filter(move |(_, directory)| is_included(directory))
    }

    /// The index of the directory that has replaced all others of its node. A stamp counts only while its node
    /// runs, or once a peer has stored it.
    pub(super) fn latest(&self, node: NodeId) -> Option<usize> {
        let running = self.processes.get(&node).map(|process| process.directory);
        let stored =
            self.directories.iter().filter(|other| other.node != node && other.origin != Origin::Leftover);
        let highest_stored = stored.filter_map(|other| other.stored_stamp(node)).max();

        let counts = |index: usize, directory: &Directory| {
            directory.stamp() <= highest_stored || running == Some(index)
        };
        let counted = self.directories_of(node).filter(|(index, directory)| counts(*index, directory));
        let latest =
            counted.max_by_key(|(_, directory)| (directory.stamp(), directory.origin == Origin::Initial));
        latest.map(|(index, _)| index)
    }

    /// After the documented start of a second cluster, nothing is promised.
    pub(super) fn is_over(&self) -> bool {
        self.marks.contains(&Mark::SecondCluster)
    }

    pub(super) fn check_commit(&mut self, index: u64, entry: &Entry) {
        let is_over = self.is_over();
        let committed = self.log.entry(index).or_insert_with(|| entry.clone());
        assert!(committed == entry || is_over, "the committed entry {index} has changed");
    }

    pub(super) fn check_start(&self, node: NodeId) {
        let is_held = self.processes[&node].is_held;
        assert!(is_held || self.directory_of(node).has_records, "{node} starts with an empty directory");
    }

    pub(super) fn check_bootstrap(&mut self, node: NodeId) {
        let process = &self.processes[&node];
        assert!(!process.settings.no_bootstrap, "{node} bootstraps although it must not");

        let has_started =
            |directory: &Directory| matches!(directory.origin, Origin::Initial | Origin::Stamped(_));
        let have_all_lost = self.founders.iter().all(|founder| self.directories_of(*founder).count() > 1);
        if have_all_lost && self.directories.iter().any(has_started) {
            self.marks.insert(Mark::SecondCluster);
            return;
        }

        let is_other =
            |index: usize, directory: &Directory| index != process.directory && has_started(directory);
        let is_second = self.directories_of(node).any(|(index, directory)| is_other(index, directory));
        assert!(!is_second, "{node} bootstraps a second time, although an initial member has lost nothing");
    }

    /// A stamp makes the earlier directories of its node useless, so a quorum must keep theirs.
    pub(super) fn check_stamp(&self, node: NodeId) {
        let has_fixed_members =
            self.directories.iter().all(|directory| self.founders.contains(&directory.node));
        if !has_fixed_members || self.is_over() {
            return;
        }

        // A stamp that no running node knows may be forgotten.
        let is_replaced = |voter: &&NodeId| {
            let stamp =
                self.processes.keys().filter_map(|node| self.directory_of(*node).stored_stamp(**voter)).max();
            let mut stamped =
                self.directories_of(**voter).filter(|(_, directory)| directory.stamp() == stamp);
            stamp.is_some() && stamped.any(|(_, directory)| !directory.is_complete())
        };
        let replaced = self.founders.iter().filter(is_replaced).count();
        assert!(
            replaced * 2 < self.founders.len(),
            "the stamp of {node} leaves no quorum of usable directories"
        );
    }

    /// Checks a message from the directory with this index that a node has accepted.
    pub(super) fn check_message(&self, sender: usize, to: NodeId) {
        let sender = &self.directories[sender];
        let receiver = self.directory_of(to);
        let is_leftover = |directory: &Directory| directory.origin == Origin::Leftover;
        assert_eq!(is_leftover(sender), is_leftover(receiver), "{to} accepts a node of another cluster");
        if is_leftover(sender) {
            return;
        }

        // Reading the file is slow, so it is skipped if the node has no newer directory.
        if self.directories_of(sender.node).any(|(_, other)| other.stamp() > sender.stamp()) {
            let is_replaced = receiver.stored_stamp(sender.node) > sender.stamp();
            assert!(!is_replaced, "{to} accepts a directory of {} that it knows to be replaced", sender.node);
        }
    }

    pub(super) fn check_trust(&mut self, route: Route, trust: Trust) {
        let (from, to) = route;
        if trust == Trust::OtherBootstrap {
            self.marks.insert(Mark::LeftoverRejected);
        }
        if trust != Trust::OwnIsOutdated || self.is_over() {
            return;
        }

        self.note(&format!("{from} knows {to} by another directory"));
        let directory = self.directory_of(to);
        let is_latest = self.latest(to) == Some(self.processes[&to].directory);
        let has_entries = self.processes[&to].raft.status().last.index > Index::ZERO;
        assert!(
            !(is_latest && has_entries && directory.is_complete()),
            "{to} stops with its latest directory"
        );
        self.marks.insert(Mark::ReplacedDirectoryStopped);
    }

    pub(super) fn check_reason(&mut self, node: NodeId) {
        let Some(reason) = self.processes[&node].admission.rejoin.why_waiting() else { return };
        if reason.contains("because `no_bootstrap`") {
            self.marks.insert(Mark::BootstrapPrevented);
        }

        if reason.contains("correct the list") {
            let has_right_list = self.directory_of(node).list == self.founders;
            assert!(!has_right_list || self.has_had_leader, "{node} has the right list, and says: {reason}");
        }
        if reason.contains("has lost its data directory") {
            let has_had_other =
                self.directories.iter().filter(|directory| directory.node == node).count() > 1;
            assert!(has_had_other && self.has_had_leader, "{node} has lost nothing, and says: {reason}");
        }
    }
}
