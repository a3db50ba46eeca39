//! The readiness check. It asks the leader for a read index, so it notices a broken link even after a load
//! balancer has taken all clients away.

use core::time::Duration;

use quorate_machine::{Input, NodeId, Tag, Time};
use quorate_raft::{Index, Waiting};
use thiserror::Error;

use crate::{
    Event, Failure, Query, Replicated,
    protocol::{Out, Protocol},
};

/// Why a node has failed its [readiness check](crate::Command::CheckReady).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum NotReady {
    /// It has been shut down, or is [broken](crate::Broken).
    #[error("this node has stopped")]
    Stopped,
    /// It knows no leader.
    #[error("this node has no leader")]
    NoLeader,
    /// It has been removed.
    #[error("this node is not a member of the cluster")]
    NotAMember,
    /// Its write-ahead log has unsynced entries, and has completed no sync during the check.
    #[error("this node's disk does not complete its writes")]
    DiskStalled,
    /// It has received no read index.
    #[error("this node cannot reach its leader, node {leader}, or the leader cannot reach a quorum")]
    Unconfirmed {
        /// The leader.
        leader: u64,
    },
    /// It lacks committed entries, or is applying those that it has missed.
    #[error("this node is catching up with the leader")]
    CatchingUp,
    /// Its log has uncommitted entries, and none was committed during the check.
    #[error("the cluster commits no writes; check the disks of the other nodes")]
    CommitStalled,
    /// Its state machine lags behind its log, or hangs, for example in a query or a sync.
    #[error("this node's state machine is too slow, or hangs")]
    StateLagging,
    /// It has not taken the check in time, or too many commands are pending.
    #[error("this node does not answer in time; it is overloaded, or waits for its disk")]
    Unresponsive,
    /// It has no leader, and an operator may have to act: see [`Failure::Waiting`].
    #[error("{0}{call}", call = service_call(*.0))]
    Waiting(Waiting),
}

/// The call of `quorate-service` that the text of `waiting` asks for, as a suffix of that text.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other remedies need no call")]
pub(crate) const fn service_call(waiting: Waiting) -> &'static str {
    match waiting {
        Waiting::NewCluster => " (in a service, see `Node::new_cluster`)",
        Waiting::Addition => " (in a service, see `Node::add`)",
        Waiting::Replacement => " (in a service, `Node::replace_disk` on the leader does both)",
        Waiting::LostMajority => " (in a service, see `Backup::rescue`)",
        _ => "",
    }
}

impl NotReady {
    /// How long a driver waits for the outcome of a check, which its event loop may not even take. For
    /// `quorate-service` and `quorate-kv`; not part of the public API.
    #[doc(hidden)]
    pub const fn unresponsive_after(election_timeout: Duration) -> Duration {
        election_timeout.saturating_mul(ELECTION_TIMEOUTS + 1)
    }
}

/// How long a check may take.
const ELECTION_TIMEOUTS: u32 = 3;

/// A pending check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadyCheck {
    pub(crate) tag: Tag,
    pub(crate) until: Time,
    /// The tag of its read in Raft.
    request: Tag,
    /// The number under which Raft asks the leader for that read's index.
    sequence: u64,
    /// Known once Raft has delivered the entries up to there.
    read_index: Option<Index>,
    /// The entries that were next to be synced and to be committed when the check began, if the log had them.
    /// Reads succeed without them, but writes do not.
    unsynced: Index,
    uncommitted: Index,
    /// The query that the state was to answer next.
    query: Option<Tag>,
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    pub(crate) fn on_ready_check(&mut self, now: Time, tag: Tag, out: &mut Out<S, Q>) {
        if let Err(why) = self.may_begin_ready_check() {
            out.emit(Event::Failed { tag, failure: Failure::NotReady(why) });
            return;
        }

        let status = self.raft.status();
        let request = self.next_number();
        self.admin.ready_checks.push_back(ReadyCheck {
            tag,
            until: now + self.config.raft.election_timeout.saturating_mul(ELECTION_TIMEOUTS),
            request,
            sequence: self.raft.next_read_sequence(),
            read_index: None,
            unsynced: status.durable.next().min(status.last.index),
            uncommitted: status.committed.next().min(status.last.index),
            query: self.pending.answering.front().copied(),
        });
        self.feed(now, Input::Submit { tag: request, command: quorate_raft::Command::Read }, out);
    }

    /// Without a leader, the read would outlast its check, and a caller that polls could fill Raft's queue.
    fn may_begin_ready_check(&self) -> Result<(), NotReady> {
        self.known_leader()?;
        let is_raft_full = self.raft.status().outstanding >= self.config.raft.outstanding_max;
        if is_raft_full || self.admin.ready_checks.len() >= self.config.commands_max {
            return Err(NotReady::Unresponsive);
        }
        Ok(())
    }

    fn known_leader(&self) -> Result<NodeId, NotReady> {
        match (self.raft.status().leader, self.raft.waiting()) {
            (Some(leader), _) => Ok(leader),
            (None, Some(waiting)) => Err(NotReady::Waiting(waiting)),
            (None, None) if self.raft.knows_own_removal() => Err(NotReady::NotAMember),
            (None, None) => Err(NotReady::NoLeader),
        }
    }

    /// Ignores the reads of queries.
    pub(crate) fn confirm_ready_check(&mut self, request: Tag, index: Index) {
        let checks = &mut self.admin.ready_checks;
        if let Ok(position) = checks.binary_search_by_key(&request, |check| check.request) {
            checks[position].read_index = Some(index);
        }
    }

    /// Ends the checks that have an outcome, in order.
    pub(crate) fn report_ready_checks(&mut self, now: Time, out: &mut Out<S, Q>) {
        while let Some(check) = self.admin.ready_checks.front() {
            let tag = check.tag;
            match self.readiness(check) {
                Ok(()) => out.emit(Event::Done { tag }),
                Err(_) if now < check.until && self.raft.status().leader.is_some() => return,
                Err(why) => out.emit(Event::Failed { tag, failure: Failure::NotReady(why) }),
            }
            self.admin.ready_checks.pop_front();
        }
    }

    /// The first thing that the check still waits for. Causes come before their effects.
    fn readiness(&self, check: &ReadyCheck) -> Result<(), NotReady> {
        let status = self.raft.status();
        let leader = self.known_leader()?;
        if status.durable < check.unsynced {
            return Err(NotReady::DiskStalled);
        }

        let Some(read_index) = check.read_index else {
            if self.raft.has_read_index(check.sequence, check.request) {
                return Err(NotReady::CatchingUp);
            }
            return Err(NotReady::Unconfirmed { leader: leader.0 });
        };
        if status.committed < check.uncommitted {
            return Err(NotReady::CommitStalled);
        }

        let is_in_query = check.query.is_some() && check.query.as_ref() == self.pending.answering.front();
        if self.progress.upto < read_index || is_in_query {
            return Err(if self.is_catching_up() { NotReady::CatchingUp } else { NotReady::StateLagging });
        }
        Ok(())
    }
}
