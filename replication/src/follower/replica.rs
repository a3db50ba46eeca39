use alloc::vec::Vec;

use thiserror::Error;

use super::{
    epochs::{Epochs, Fenced},
    leader::{Answer, Leader, Question, Reply, Snapshot},
    log_id::LogId,
};

/// The follower's side of log shipping: tracks what the replica has, and what to fetch next.
///
/// ```
/// use quorate_replication::Seed;
/// use quorate_replication::follower::{Change, Epochs, Follower, Leader, LogId};
///
/// let log = ["a", "b", "c"];
/// let mut leader = Leader::new(1, Epochs::new(LogId::new(Seed::random())))?;
/// leader.append(3);
///
/// let mut follower = Follower::new(Epochs::new(LogId::new(Seed::random())));
/// let answer = leader.answer(follower.ask(), 2, |index| log.get(index as usize - 1).copied())?;
/// assert_eq!(follower.receive(answer)?, Change::Append(vec!["a", "b"]));
/// assert_eq!(follower.lag(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias("backup", "standby", "replica"))]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Follower {
    /// The newest epoch that this follower knows.
    epoch: u64,
    epochs: Epochs,
    /// The index of the leader's last entry in its latest response.
    end: u64,
}

/// The change to apply to the replica's log. Apply and sync it before you send the next request, which
/// acknowledges it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Change<E> {
    /// Append these entries, if there are any.
    Append(Vec<E>),
    /// Truncate the log after this index. An earlier leader wrote the later entries, but the current one
    /// never got them. If some of them are already part of the replica's snapshot, start again with an empty
    /// replica, and [`fence`](Follower::fence) it.
    #[doc(alias = "truncate")]
    Cut {
        /// The index of the last entry that stays, which is at least 1.
        after: u64,
    },
}

/// Why a follower rejects a response. Its log is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum AnswerError {
    /// The response comes from a leader of an earlier epoch.
    #[error(transparent)]
    Fenced(#[from] Fenced),
    /// The leader has another log, or lacks all entries of this replica, or some of its own epoch. It has probably lost
    /// its log, so this replica may be the only copy. Restart the leader with its log and that log's id, or promote a
    /// follower.
    ///
    /// If you have promoted an empty follower on purpose, start again with an empty replica, and
    /// [`fence`](Follower::fence) it.
    #[error(
        "the leader of epoch {epoch} lacks the log of this replica; restore its log with its id, or promote a follower"
    )]
    LeaderLacksLog {
        /// The leader's epoch, which now counts as taken.
        epoch: u64,
    },
}

impl Follower {
    /// Starts or resumes with a replica that has these entries. After a restart, also [`fence`](Self::fence) the
    /// [`epoch`](Self::epoch) that you have persisted.
    pub fn new(epochs: Epochs) -> Self {
        let last = epochs.last();
        Self { epoch: last.epoch, end: last.index, epochs }
    }

    /// Rejects leaders of earlier epochs from now on. Call it on all other followers before a newly appointed
    /// leader starts, so that the old one cannot replicate any more. Otherwise this follower learns the epoch
    /// from the new leader's first response.
    ///
    /// `fence(2)` makes [`lead(2)`](Self::lead) fail, because that epoch then counts as taken. To stop the old
    /// leader before you choose the new one, fence all followers with one epoch, and lead with the next:
    ///
    /// ```
    /// # use quorate_replication::{Seed, follower::{Epochs, Follower, LogId}};
    /// let mut follower = Follower::new(Epochs::new(LogId::new(Seed::random())));
    /// follower.fence(2);
    /// assert!(follower.lead(2).is_err());
    /// assert!(follower.lead(3).is_ok());
    /// ```
    pub fn fence(&mut self, epoch: u64) {
        self.epoch = self.epoch.max(epoch);
    }

    /// The newest epoch that this follower knows; it rejects leaders of earlier ones. Persist it when it
    /// changes, before you send the next request, because the entries alone do not show which leaders were
    /// fenced.
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The fetch request to send to the leader. **Keep one request in flight**: the leader responds to each
    /// with all entries again, so further ones congest the link.
    ///
    /// - After a response with entries or a truncation, sync the change, and send the next request.
    /// - After an empty response, wait until the leader announces new entries, or for a polling interval.
    /// - Without a response, repeat the request with exponential backoff. The first timeout should exceed the
    ///   time that a full response takes on the link.
    /// - A response whose [`asked`](Answer::asked) is not the last entry is stale, and causes no request.
    ///
    /// `examples/backup` does this.
    #[doc(alias = "fetch")]
    pub fn ask(&self) -> Question {
        Question { log: self.epochs.log_of_entries(), epoch: self.epoch, last: self.epochs.last() }
    }

    /// Handles the leader's response. A stale or duplicate response appends nothing.
    ///
    /// # Errors
    /// If it comes from a leader of an earlier epoch, or from one that seems to have lost its log.
    pub fn receive<E>(&mut self, answer: Answer<E>) -> Result<Change<E>, AnswerError> {
        let Answer { log, epoch, end, asked, reply } = answer;
        self.on_leader(log, epoch, end)?;
        if asked != self.epochs.last() {
            return Ok(Change::Append(Vec::new()));
        }

        Ok(match reply {
            Reply::Append(entries) => {
                if asked.index == 0 && !entries.is_empty() {
                    self.epochs = Epochs::new(log);
                }
                for (epoch, _) in &entries {
                    self.epochs.append(*epoch, 1);
                }
                Change::Append(entries.into_iter().map(|(_, entry)| entry).collect())
            }
            Reply::Cut { end } => {
                let after = end.index.min(self.epochs.end_of(end.epoch).index);
                let lacks_own_entries = asked.epoch == epoch;
                if after == 0 || lacks_own_entries {
                    return Err(AnswerError::LeaderLacksLog { epoch });
                }

                self.epochs.cut(after);
                Change::Cut { after }
            }
        })
    }

    /// Handles a snapshot that the leader has sent instead of entries. Returns `true` if you must replace the
    /// whole replica with it, and `false` if it is stale or a duplicate.
    ///
    /// # Errors
    /// If it comes from a leader of an earlier epoch, or of another log.
    pub fn install_snapshot(&mut self, snapshot: Snapshot) -> Result<bool, AnswerError> {
        let Snapshot { epoch, end, epochs } = snapshot;
        self.on_leader(epochs.log(), epoch, end)?;

        let is_new = epochs.last() > self.epochs.last();
        if is_new {
            self.epochs = epochs;
        }
        Ok(is_new)
    }

    /// Checks the leader's epoch and log, and notes where that ends.
    fn on_leader(&mut self, log: LogId, epoch: u64, end: u64) -> Result<(), AnswerError> {
        if epoch < self.epoch {
            return Err(Fenced { old: epoch, new: self.epoch }.into());
        }
        self.fence(epoch);

        if self.epochs.log_of_entries().is_some_and(|own| own != log) {
            return Err(AnswerError::LeaderLacksLog { epoch });
        }
        self.end = end;
        Ok(())
    }

    /// The replication lag in entries, as of the leader's latest response.
    pub fn lag(&self) -> u64 {
        self.end.saturating_sub(self.epochs.last().index)
    }

    /// The log's id, and which epoch wrote which entries. Persist it with the replica.
    pub const fn epochs(&self) -> &Epochs {
        &self.epochs
    }

    /// Promotes this follower to the leader of a new epoch. Entries that it has not received are lost, so
    /// promote the follower whose last entry has the greatest [`Place`](super::Place).
    ///
    /// # Errors
    /// If this follower already knows this epoch or a later one, from a leader or from [`fence`](Self::fence).
    #[doc(alias("promote", "failover"))]
    pub fn lead(&self, epoch: u64) -> Result<Leader, Fenced> {
        if epoch <= self.epoch {
            return Err(Fenced { old: epoch, new: self.epoch });
        }
        Leader::new(epoch, self.epochs.clone())
    }
}
