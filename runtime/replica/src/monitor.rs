//! What an operator sees: the members, their replication progress, and whether this node is catching up.

use alloc::{string::String, vec::Vec};
use core::{fmt::Write as _, time::Duration};

use quorate_machine::{NodeId, Time};
use quorate_raft::{Index, Members, Role};

use crate::protocol::Protocol;

/// A member of the cluster, as one node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Member {
    /// Its node id.
    pub id: u64,
    /// Its address for peers. Empty if unknown.
    pub address: String,
    /// Whether it votes.
    pub role: MemberRole,
    /// Its replication progress. Only the leader knows this, so it is `None` on all other nodes.
    pub progress: Option<MemberProgress>,
}

/// The role of a [`Member`] in the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum MemberRole {
    /// It votes, and can lead.
    Voter,
    /// It replicates the log, but does not vote.
    Learner,
    /// It will be a voter once the membership change in progress is complete.
    Joining,
    /// It votes until the membership change in progress has removed or demoted it.
    Leaving,
}

/// What the leader knows about the log of a [`Member`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct MemberProgress {
    /// The member has the log on disk up to this index. Zero until it has accepted entries from this leader.
    /// It decreases if the member turns out to have lost entries.
    #[doc(alias = "matched")]
    pub match_index: u64,
    /// How many committed entries come after `match_index`.
    pub lag: u64,
    /// The time since its last response, accurate to a heartbeat interval. `None` if it has never responded
    /// to this leader, and zero for the leader itself.
    pub last_contact: Option<Duration>,
    /// Whether it is receiving a snapshot, because the entries that it needs are compacted.
    pub is_receiving_snapshot: bool,
    /// Whether a process with its id reports another write-ahead log (WAL) than the one that the membership names. Its
    /// path is wrong, its disk is lost, or it runs twice.
    pub has_other_wal: bool,
    /// Whether it has reported that it runs this release of quorate. Until the cluster
    /// [is upgraded](crate::Replica::is_upgraded), a member must repeat that, so this is `false` while it is down.
    pub is_upgraded: bool,
}

impl MemberRole {
    /// `voter`, `learner`, `joining` or `leaving`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Learner => "learner",
            Self::Joining => "joining",
            Self::Leaving => "leaving",
        }
    }

    fn of(id: NodeId, members: &Members) -> Self {
        let voters = members.voters();
        let voted =
            if voters.is_joint() { voters.outgoing().any(|old| old == id) } else { voters.contains(id) };
        match (voted, members.target().contains(&id)) {
            (true, true) => Self::Voter,
            (true, false) => Self::Leaving,
            (false, true) => Self::Joining,
            (false, false) => Self::Learner,
        }
    }
}

impl Member {
    /// The metrics of these members in the Prometheus text format. For `quorate-service` and `quorate-kv`;
    /// not part of the public API.
    #[doc(hidden)]
    pub fn prometheus(members: &[Self]) -> String {
        let mut page = String::from(
            "# HELP quorate_member_info 1 for each member, with its role.\n# TYPE quorate_member_info gauge\n",
        );
        // Writing to a string cannot fail.
        for Self { id, role, .. } in members {
            let _ = writeln!(page, "quorate_member_info{{member=\"{id}\",role=\"{}\"}} 1", role.as_str());
        }

        let mut gauge = |name: &str, help: &str, value: fn(MemberProgress) -> f64| {
            let _ = writeln!(page, "# HELP {name} {help}\n# TYPE {name} gauge");
            for Self { id, progress, .. } in members {
                let Some(value) = progress.map(value) else { continue };
                if value.is_finite() {
                    let _ = writeln!(page, "{name}{{member=\"{id}\"}} {value}");
                } else {
                    let _ = writeln!(page, "{name}{{member=\"{id}\"}} +Inf");
                }
            }
        };

        #[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
        gauge("quorate_member_lag_entries", "Committed entries that the member lacks.", |progress| {
            progress.lag as f64
        });
        gauge("quorate_member_last_contact_seconds", "Time since the member's last response.", |progress| {
            progress.last_contact.map_or(f64::INFINITY, |since| since.as_secs_f64())
        });
        gauge("quorate_member_receiving_snapshot", "1 while the member receives a snapshot.", |progress| {
            progress.is_receiving_snapshot.into()
        });
        gauge(
            "quorate_member_other_wal",
            "1 while the member runs with another write-ahead log.",
            |progress| progress.has_other_wal.into(),
        );
        gauge(
            "quorate_member_upgraded",
            "1 if the member has reported this release of quorate.",
            |progress| progress.is_upgraded.into(),
        );
        page
    }
}

impl<S, Q> Protocol<S, Q> {
    pub(crate) fn members(&self, now: Time) -> Vec<Member> {
        let members = self.raft.members();
        let member = |(id, address): (&NodeId, &bytes::Bytes)| Member {
            id: id.0,
            address: String::from_utf8_lossy(address).into_owned(),
            role: MemberRole::of(*id, members),
            progress: self.progress_of(now, *id),
        };
        members.addresses().iter().map(member).collect()
    }

    fn progress_of(&self, now: Time, id: NodeId) -> Option<MemberProgress> {
        // Raft keeps the role that it had.
        if self.is_broken() {
            return None;
        }

        let status = self.raft.status();
        let (matched, contact_at, gets_chunks, is_responsive) =
            if id == status.id && status.role == Role::Leader {
                (status.durable, Some(now), false, true)
            } else {
                let peer = self.raft.progress().find(|peer| peer.id == id)?;
                (peer.matched, peer.last_contact, peer.is_receiving_snapshot, peer.is_responsive)
            };

        // A stream may stay open after the follower has returned to the log.
        let gets_rows = self.kind.streams_to(id) && matched.next() < status.first;
        Some(MemberProgress {
            match_index: matched.0,
            lag: status.committed.distance_from(matched),
            last_contact: contact_at.map(|at| now.since(at)),
            is_receiving_snapshot: (gets_chunks || gets_rows) && is_responsive,
            has_other_wal: self.raft.progress().any(|peer| peer.id == id && peer.has_other_wal),
            is_upgraded: self.raft.members_to_upgrade().all(|member| member != id),
        })
    }

    /// The highest index that is known to be committed. Raft's commit index can be lower: it stays within its
    /// own log, and after a restart within what the WAL has recorded.
    pub(crate) fn committed(&self) -> Index {
        self.raft.status().committed.max(self.lag.leader_committed()).max(self.progress.upto)
    }

    pub(crate) fn is_catching_up(&self) -> bool {
        self.lag.is_catching_up(self.progress.upto)
    }
}
