//! Whether an empty data directory is that of a new cluster, or replaces a lost one.

use std::collections::{BTreeMap, BTreeSet};

use quorate_journal::FolderId;
use quorate_machine::NodeId;

use super::{Stamps, reason::Reason};
use crate::{cluster::ClusterId, peer_folders::FolderIds};

/// The part of a notice that is about lost directories.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "these are independent flags of a message")]
pub(crate) struct Status {
    /// Whether the sender has an empty directory, and has neither bootstrapped nor begun to rejoin.
    pub(crate) is_undecided: bool,
    /// Whether the sender knows that a node of the cluster has had a log entry.
    pub(crate) has_started: bool,
    /// Whether the sender has a stamp, and does not vote yet.
    pub(crate) is_rejoining: bool,
    pub(crate) is_leader: bool,
    /// Whether the sender is a leader, knows that the receiver is undecided, and is connected to a quorum of
    /// voters that are neither undecided nor rejoining.
    pub(crate) has_quorum: bool,
    /// A hash of the initial members, if the sender is one of them and they are still the members.
    pub(crate) founders: Option<ClusterId>,
    /// The stamp of the sender's directory, if it has replaced a lost one.
    pub(crate) stamp: Option<u64>,
    /// The highest stamp that the sender knows of each node, including itself.
    pub(crate) stamps: Stamps,
    /// The directories by which the sender knows the members.
    pub(crate) directories: FolderIds,
}

/// What a peer has said in its latest notice.
#[derive(Clone, Debug)]
pub(super) struct Report {
    /// The peer's directory.
    pub(super) folder: FolderId,
    /// The directory by which the peer knows this node.
    pub(super) known: Option<FolderId>,
    pub(super) cluster: Option<ClusterId>,
    pub(super) status: Status,
}

impl Report {
    pub(super) const fn is_undecided(&self) -> bool {
        self.status.is_undecided
    }

    pub(super) const fn is_leader(&self) -> bool {
        self.status.is_leader
    }

    /// Whether the peer knows this node by another directory than `own`.
    pub(super) fn knows_other_than(&self, own: FolderId) -> bool {
        self.known.is_some_and(|known| known != own)
    }
}

/// The node that decides.
#[derive(Debug)]
pub(super) struct Observer {
    pub(super) node: NodeId,
    pub(super) folder: FolderId,
    pub(super) founders: BTreeSet<NodeId>,
    /// The hash of `founders`, which is the cluster id unless the cluster began from data.
    pub(super) founders_id: ClusterId,
    pub(super) may_rejoin: bool,
    pub(super) may_bootstrap: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Wait(Reason),
    Bootstrap,
    /// With the leader's cluster id, and the directories and stamps that it knows, including its own.
    Rejoin {
        cluster: Option<ClusterId>,
        directories: FolderIds,
        stamps: Stamps,
    },
}

impl Observer {
    /// Whether the node is undecided if its directory is empty. Otherwise it starts without asking its peers,
    /// which bootstraps a cluster unless it is a joining node.
    pub(super) fn asks_if_empty(&self) -> bool {
        self.may_rejoin || (!self.may_bootstrap && !self.is_joining())
    }

    /// `is_lost` says whether any report so far has [shown a start](Self::shows_start).
    pub(super) fn decide(&self, is_lost: bool, reports: &BTreeMap<NodeId, Report>) -> Decision {
        if !self.may_rejoin && !is_lost {
            return Decision::Wait(Reason::NoRejoin);
        }

        for (peer, report) in reports.iter().filter(|(_, report)| self.has_same_list(report)) {
            let status = &report.status;

            // A leader that has just lost its quorum can admit no node, and is about to step down. A stamp would
            // then only keep the old directory from returning.
            if status.has_quorum {
                let mut directories = status.directories.clone();
                directories.insert(*peer, report.folder);
                return Decision::Rejoin {
                    cluster: report.cluster,
                    directories,
                    stamps: status.stamps.clone(),
                };
            }
        }

        if self.may_bootstrap && !is_lost && self.is_confirmed_as_new(reports) {
            return Decision::Bootstrap;
        }
        Decision::Wait(self.reason_to_wait(is_lost, reports))
    }

    /// Whether the report shows that this node's cluster has had a leader.
    pub(super) fn shows_start(&self, report: &Report) -> bool {
        self.has_same_list(report) && report.status.has_started
    }

    /// Whether the peer is an initial member of a cluster with the same initial members.
    pub(super) fn is_fellow_founder(&self, report: &Report) -> bool {
        report.status.founders == Some(self.founders_id)
    }

    /// All must answer, because a majority may never have met this node's lost directory. And each must have
    /// stored this directory's id, so that it confirms no other.
    fn is_confirmed_as_new(&self, reports: &BTreeMap<NodeId, Report>) -> bool {
        let confirms = |peer: &NodeId| {
            let Some(report) = reports.get(peer) else { return false };
            self.is_fellow_founder(report) && report.known == Some(self.folder)
        };

        let mut others = self.founders.iter().filter(|founder| **founder != self.node);
        !self.is_joining() && others.all(confirms)
    }

    /// Until the membership has changed, the log need not contain it. A node with another list would then count
    /// the votes of other nodes than its cluster does.
    fn has_same_list(&self, report: &Report) -> bool {
        let is_same = report.status.founders.is_none_or(|listed| listed == self.founders_id);
        is_same || self.is_joining() || report.cluster == Some(self.founders_id)
    }

    fn is_joining(&self) -> bool {
        !self.founders.contains(&self.node)
    }

    fn reason_to_wait(&self, is_lost: bool, reports: &BTreeMap<NodeId, Report>) -> Reason {
        let has_had_directory = reports.values().any(|report| report.knows_other_than(self.folder));
        // A new node that waits to be added lists itself, which says nothing about this node's list.
        let is_new = |peer: &NodeId, report: &Report| report.is_undecided() && !self.founders.contains(peer);

        if !reports.iter().all(|(peer, report)| self.has_same_list(report) || is_new(peer, report)) {
            Reason::OtherList
        } else if is_lost && has_had_directory {
            Reason::NoLeader
        } else if is_lost {
            Reason::NotAdmitted
        } else if self.is_joining() {
            Reason::NotAdded
        } else if !self.may_bootstrap {
            Reason::NoBootstrap
        } else if has_had_directory {
            Reason::ReplacedBeforeStart
        } else {
            Reason::MissingMembers
        }
    }
}
