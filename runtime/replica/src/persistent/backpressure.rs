//! What a node does when databases are slower than the clients. A follower delays its acknowledgements, so
//! that commits slow down to the speed of a quorum. Each node then rejects the writes that would time out.
//! A leader whose database hangs transfers its leadership.

use alloc::collections::VecDeque;
use core::time::Duration;

use quorate_machine::{Tag, Time};
use quorate_raft::{Index, Role};

use crate::{Config, pending::Writes, protocol::Protocol};

/// The part of `log_bytes_max` that may be committed but not applied.
const UNAPPLIED_SHARE: usize = 4;
/// After how many election timeouts without any result a database counts as hung.
const HUNG_TIMEOUTS: u32 = 10;

/// Limits a node's uncommitted writes to what was committed in a third of the outcome timeout. The limit
/// applies only once a write has waited for half as long, so it rejects no burst that a cluster can absorb.
#[derive(Clone, Debug)]
pub(super) struct Admission {
    interval: Duration,
    /// Always admitted.
    bytes_min: usize,
    /// The admitted writes from the oldest uncommitted one on: number, time and size. `bytes` is their total.
    waiting: VecDeque<(Tag, Time, usize)>,
    bytes: usize,
    /// The bytes that were committed in time since `measured_at`, and in the interval before.
    completed: usize,
    completed_before: usize,
    /// The same for the whole log, whichever node has proposed the entries.
    committed: usize,
    committed_before: usize,
    measured_at: Time,
    limited_until: Time,
}

impl Admission {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            interval: config.raft.outcome_timeout / 3,
            bytes_min: config.raft.batch_bytes_max,
            waiting: VecDeque::new(),
            bytes: 0,
            completed: 0,
            completed_before: 0,
            committed: 0,
            committed_before: 0,
            measured_at: Time::ZERO,
            limited_until: Time::ZERO,
        }
    }

    pub(super) const fn on_committed(&mut self, bytes: usize) {
        self.committed = self.committed.saturating_add(bytes);
    }

    /// `uncommitted` is the size of that part of the log. It includes writes that have timed out, and those
    /// of other nodes. Its limit is higher than any node's own, so that a busy node cannot cut off the
    /// others.
    fn admit(&mut self, now: Time, number: Tag, bytes: usize, uncommitted: usize) -> bool {
        let is_late = self.waiting.front().is_some_and(|(_, at, _)| now.since(*at) > self.interval / 2);
        let limit = self.completed.max(self.completed_before).max(self.bytes_min);
        let log_limit = self.committed.max(self.committed_before).max(self.bytes_min).saturating_mul(2);
        let is_full = self.bytes > limit || uncommitted > log_limit;
        if is_full && (is_late || now < self.limited_until) {
            self.limited_until = now + self.interval;
            return false;
        }
        self.waiting.push_back((number, now, bytes));
        self.bytes += bytes;
        true
    }

    fn measure(&mut self, now: Time, writes: &mut Writes) {
        if now.since(self.measured_at) >= self.interval {
            (self.completed_before, self.completed, self.measured_at) = (self.completed, 0, now);
            (self.committed_before, self.committed) = (self.committed, 0);
        }
        while let Some(&(number, at, bytes)) = self.waiting.front() {
            if writes.get_mut(number).is_some_and(|write| write.at.is_none()) {
                break;
            }
            self.waiting.pop_front();
            self.bytes -= bytes;
            if now.since(at) < self.interval.saturating_mul(3) {
                self.completed += bytes;
            }
        }
    }
}

impl<S, Q> Protocol<S, Q> {
    /// Whether to propose a write, or to reject it as busy.
    pub(crate) fn admits_write(&mut self, now: Time, number: Tag, bytes: usize) -> bool {
        if self.catch_up.is_none() {
            return true;
        }
        let (is_behind, uncommitted) = (self.is_lagging_leader(), self.uncommitted_bytes());
        let Some(catch_up) = self.catch_up.as_mut().filter(|_| !is_behind) else { return false };
        catch_up.admission.measure(now, &mut self.pending.writes);
        catch_up.admission.admit(now, number, bytes, uncommitted)
    }

    /// Whether this node leads, and its database lags too far to accept writes, including forwarded ones.
    pub(super) fn is_lagging_leader(&self) -> bool {
        self.raft.role() == Role::Leader && self.unapplied_bytes() > self.unapplied_bytes_max()
    }

    /// The highest index that this follower may acknowledge, if its database lags. A lower acknowledgement
    /// is always safe, and the leader's window then limits what it sends.
    ///
    /// There is no limit while the database has little to do: a new leader commits nothing until a quorum has
    /// its whole log.
    pub(crate) fn acknowledged_max(&self) -> Option<Index> {
        self.catch_up.as_ref()?;
        let max = self.unapplied_bytes_max();
        if self.unapplied_bytes() <= max / 2 {
            return None;
        }
        let (mut found, mut highest) = (self.progress.upto, self.raft.status().last.index);
        let left_min = self.raft.log_bytes_after(found).checked_sub(max)?;
        while found < highest {
            let middle = found.plus(highest.distance_from(found).div_ceil(2));
            if self.raft.log_bytes_after(middle) >= left_min {
                found = middle;
            } else {
                highest = middle.previous();
            }
        }
        Some(found)
    }

    fn uncommitted_bytes(&self) -> usize {
        self.raft.log_bytes_after(self.raft.status().committed)
    }

    fn unapplied_bytes(&self) -> usize {
        self.raft.log_bytes_after(self.progress.upto).saturating_sub(self.uncommitted_bytes())
    }

    const fn unapplied_bytes_max(&self) -> usize {
        self.config.raft.log_bytes_max / UNAPPLIED_SHARE
    }

    /// Transfers the leadership if the database has work, but has reported no result for a long time. The
    /// successor is the next responsive voter by id, so that two hung nodes do not pass it back and forth.
    pub(crate) fn watch_database(&mut self, now: Time) {
        let Some(catch_up) = &mut self.catch_up else { return };
        let status = self.raft.status();
        let has_work = self.progress.upto < status.delivered || !self.pending.answering.is_empty();
        let timeout = self.config.raft.election_timeout.saturating_mul(HUNG_TIMEOUTS);
        if status.role != Role::Leader || !has_work {
            catch_up.hung_at = None;
        } else if *catch_up.hung_at.get_or_insert(now + timeout) <= now {
            catch_up.hung_at = Some(now + timeout);
            let is_current = |peer: &quorate_raft::Progress| peer.matched >= status.committed;
            let voters = self.raft.members().voters();
            let peers = self.raft.progress().filter(is_current).map(|peer| peer.id);
            let next = peers.filter(|id| voters.contains(*id) && self.raft.hears(*id));
            match next.min_by_key(|id| id.0.wrapping_sub(status.id.0)) {
                Some(next) => self.raft.hand_over_to(now, next),
                None => self.raft.hand_over(now),
            }
        }
    }
}
