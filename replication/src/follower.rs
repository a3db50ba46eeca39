//! An asynchronous copy of any log: primary and backup without consensus.
//!
//! The log is yours: a file, a table, a list in memory. These values only say what to send, append and cut. Who leads is decided
//! elsewhere, by an operator or by `quorate-raft`: each leader gets a higher epoch than all before it. Copies refuse an old leader's
//! answers, and an old leader learns from the first copy that asks it that its time is over.
//!
//! Store [`Follower::epoch`] with a copy, so that it also refuses the old leader after a restart. If the leader has replaced the beginning of
//! its log by a state, [`Leader::base`] says which copies need that state.
//!
//! ```
//! use quorate_replication::follower::{Change, Follower, Leader};
//!
//! let mut log = vec!["a", "b", "c"];
//! let mut leader = Leader::new(1, Default::default())?;
//! leader.append(log.len() as u64);
//!
//! // A copy asks for what it lacks, again and again.
//! let (mut copy, mut follower) = (vec![], Follower::default());
//! while copy.len() < log.len() {
//!     let question = follower.ask(); // travels to the leader
//!     let answer = leader.answer(question, 2, |index| log.get(index as usize - 1).copied())?; // and back
//!     match follower.receive(answer)? {
//!         Change::Append(entries) => copy.extend(entries),
//!         Change::Cut { after } => copy.truncate(after as usize),
//!     }
//!     println!("{} entries behind", follower.lag());
//! }
//! assert_eq!(copy, log);
//!
//! // The leader dies with an entry that was not copied yet, and the copy takes over.
//! log.push("d");
//! leader.append(1);
//! let mut new = follower.lead(2)?;
//! copy.push("e");
//! new.append(1);
//!
//! // The old leader returns as a copy. It drops what the new one never got.
//! let mut old = Follower::new(leader.into_epochs());
//! let answer = new.answer(old.ask(), 2, |index| copy.get(index as usize - 1).copied())?;
//! assert_eq!(old.receive(answer)?, Change::Cut { after: 3 });
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod copy;
mod epochs;
mod leader;

pub use self::{
    copy::{Change, Follower},
    epochs::{Epochs, Fenced, Place},
    leader::{Answer, Base, Leader, Question, Reply},
};
