//! The cluster version: whether every member runs 0.3. Until then, the log and the snapshots must have nothing that 0.2.0
//! cannot apply. Raft itself needs no such rule, so it keeps the version only for our crates that embed it.
//!
//! 1. A node reports its release in each [`Hello`]. 0.2.0 ignores that, and responds without one.
//! 2. Initial members that have all reported 0.3 pledge a cluster id that says so. Their first membership is *upgraded*.
//! 3. In any other cluster, the leader asks the members at each heartbeat. Once all have just reported 0.3 with their
//!    named WALs, it appends the same membership as an upgraded one. So every later log and snapshot has the version.
//! 4. Later memberships stay upgraded, and name no WAL of a node that does not report 0.3.
//!
//! A node that is rolled back afterwards ignores the version, and stops at the first value that it cannot decode. If it
//! leads a membership change before that, the version is lost, and rule 3 applies again.

use quorate_machine::{NodeId, Time};

use crate::{
    id::Index,
    membership::wals::send_hello,
    shared::{identity::Peer, wal_admission::Hello},
    state::{Out, RaftNode},
};

/// What a node knows about the releases of its cluster. For `quorate-replica` and `quorate-shards`; not part of the
/// public API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ClusterVersion {
    /// The node is no member yet, or its latest membership is not committed.
    Unknown,
    /// A member may run 0.2.0.
    Previous,
    /// All members have reported 0.3.
    Upgraded,
}

impl RaftNode {
    /// Makes this node report its release, and keep the cluster version while it leads. Call it before the first step.
    #[doc(hidden)]
    pub const fn keep_cluster_version(&mut self) {
        self.admission.report_upgraded();
    }

    /// While this is set, the leader does not raise the cluster version. The replacement of a lost WAL removes a member and
    /// adds it again, and an upgraded cluster could not add one that runs 0.2.0.
    #[doc(hidden)]
    pub const fn hold_cluster_version(&mut self, is_held: bool) {
        self.membership.is_version_held = is_held;
    }

    /// Whether the latest committed membership says that all members run 0.3.
    #[doc(hidden)]
    #[inline]
    pub fn is_upgraded(&self) -> bool {
        let committed = self.membership.newest_first().find(|members| members.at() <= self.committed);
        committed.is_some_and(|members| members.is_upgraded)
    }

    /// Like [`is_upgraded`](Self::is_upgraded), for a caller that can wait until the node knows.
    #[doc(hidden)]
    pub fn cluster_version(&self) -> ClusterVersion {
        if self.is_upgraded() {
            return ClusterVersion::Upgraded;
        }

        let is_joining = !self.members().contains(self.admission.own()) && !self.knows_own_removal();
        if is_joining || self.members().at() > self.committed {
            ClusterVersion::Unknown
        } else {
            ClusterVersion::Previous
        }
    }

    /// On the leader, the members that have not reported 0.3. On other nodes, none.
    #[doc(hidden)]
    pub fn members_to_upgrade(&self) -> impl Iterator<Item = NodeId> {
        let peers = self.leading().into_iter().flat_map(|leading| &leading.peers);
        let is_unreported = |node: NodeId, until: Time| {
            if !self.awaits_releases() {
                return self.members().is_unnamed(node);
            }
            node != self.config.id && until <= self.clock.latest()
        };

        let members = self.membership.replicas().iter().copied().zip(peers);
        members.filter(move |(node, peer)| is_unreported(*node, peer.upgraded_until)).map(|(node, _)| node)
    }

    /// On the leader: asks the members for their releases. A node that does not respond to heartbeats may wait with
    /// another WAL, and the request would replace the explanation that it has been given.
    pub(crate) fn request_releases(&self, out: &mut Out) {
        if !self.awaits_releases() {
            return;
        }
        for &node in self.membership.replicas() {
            if node != self.config.id && self.is_responsive(node) {
                send_hello(node, self.admission.request(), out);
            }
        }
    }

    /// A report counts only for a short time, because its sender can be rolled back.
    pub(super) fn note_release(&mut self, now: Time, from: NodeId, hello: &Hello) {
        let until = if hello.is_upgraded { now + self.config.election_timeout } else { Time::ZERO };
        let slot = self.membership.slot_of(Peer { node: from, wal: hello.wal });
        if let Some(peer) = self.peer_mut(slot) {
            peer.upgraded_until = until;
        }
    }

    /// Rule 3. It does not wait for the end of a membership change, because a joining node may need a snapshot that only an
    /// upgraded cluster can write.
    #[inline]
    pub(super) fn raise_cluster_version(&mut self, now: Time) {
        if !self.awaits_releases() || !self.may_change() || self.membership.is_version_held {
            return;
        }
        if self.members_to_upgrade().next().is_some() {
            return;
        }

        let mut members = self.members().clone();
        members.is_upgraded = true;
        if self.check_members_bytes(members.named_bytes()).is_ok() {
            self.append_members(now, members);
        }
    }

    /// Rule 4.
    pub(super) const fn is_too_old_to_join(&self, hello: &Hello) -> bool {
        self.admission.reports_upgraded() && self.members().is_upgraded && !hello.is_upgraded
    }

    #[inline]
    fn awaits_releases(&self) -> bool {
        let members = self.members();
        if members.is_upgraded || !self.admission.reports_upgraded() {
            return false;
        }

        // Such a membership is only this node's configured list, which the application keeps out of the log.
        let is_configured = members.at() == Index::ZERO && !members.has_wal_ids();
        !(is_configured && self.membership.is_unrecorded)
    }
}
