//! Asynchronous primary-backup replication (log shipping) of any log, without consensus.
//!
//! You own the log, which may be a file, a table or a list in memory. The types here only compute what to
//! send, append and truncate. Failover is decided elsewhere, by an operator or by `quorate-raft`, and gives
//! each new leader a higher epoch. Epochs fence old leaders: followers reject their responses, and an old
//! leader learns that it was deposed from the first request with a newer epoch.
//!
//! Each log has a [`LogId`], so a follower also rejects a leader that has lost its disk and begun another log.
//!
//! Persist [`Follower::epoch`] with each replica, so that it still rejects the old leader after a restart. If
//! the leader has compacted its log, [`Leader::base`] says which followers need the snapshot.
//!
//! [`Follower::ask`] says when to send requests. To bound the lag, reject writes while the followers are far
//! behind.
//!
//! The [guide](crate::guide#primary-backup-replication) has an example with a failover.

mod epochs;
mod leader;
mod log_id;
mod replica;
#[cfg(feature = "serde")]
mod stored;
#[cfg(feature = "serde")]
mod wire;

pub use self::{
    epochs::{Epochs, Fenced, Place},
    leader::{Answer, Leader, Question, Reply, Snapshot},
    log_id::LogId,
    replica::{AnswerError, Change, Follower},
};
