//! Asynchronous primary-backup replication (log shipping) of any log, without consensus.
//!
//! You own the log, which may be a file, a table or a list in memory. The types here only compute what to
//! send, append and truncate. Failover is decided elsewhere, by an operator or by `quorate-raft`, and gives
//! each new leader a higher epoch. Epochs fence old leaders: followers reject their responses, and an old
//! leader learns that it was deposed from the first request with a newer epoch.
//!
//! Persist [`Follower::epoch`] with each replica, so that it still rejects the old leader after a restart. If
//! the leader has compacted its log, [`Leader::base`] says which followers need the snapshot.
//!
//! [`Follower::ask`] says when to send requests. To bound the lag, reject writes while the followers are far
//! behind.
//!
//! ```
//! use quorate_replication::follower::{Change, Follower, Leader};
//!
//! let mut log = vec!["a", "b", "c"];
//! let mut leader = Leader::new(1, Default::default())?;
//! leader.append(log.len() as u64);
//!
//! // A follower fetches what it lacks, with one request in flight.
//! let mut copy = Vec::new();
//! let mut follower = Follower::default();
//! while copy.len() < log.len() {
//!     let question = follower.ask(); // sent to the leader
//!     let answer = leader.answer(question, 2, |index| log.get(index as usize - 1).copied())?;
//!     match follower.receive(answer)? {
//!         Change::Append(entries) => copy.extend(entries),
//!         Change::Cut { after } => copy.truncate(after as usize),
//!     }
//!     println!("{} entries behind", follower.lag());
//! }
//! assert_eq!(copy, log);
//!
//! // The leader fails with an entry that was not replicated yet, and the follower takes over.
//! log.push("d");
//! leader.append(1);
//! let mut new = follower.lead(2)?;
//! copy.push("e");
//! new.append(1);
//!
//! // The old leader returns as a follower. It truncates what the new leader never got.
//! let mut old = Follower::new(leader.into_epochs());
//! let answer = new.answer(old.ask(), 2, |index| copy.get(index as usize - 1).copied())?;
//! assert_eq!(old.receive(answer)?, Change::Cut { after: 3 });
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod epochs;
mod leader;
mod replica;

pub use self::{
    epochs::{Epochs, Fenced, Place},
    leader::{Answer, Base, Leader, Question, Reply},
    replica::{Change, Follower},
};
