//! Three-phase commit (D. Skeen, *Nonblocking Commit Protocols*, 1981), to learn from. **Do not use it over a network that can be cut
//! in two**: both sides go on, and can decide differently. Use [`commit`](crate::commit) instead.
//!
//! In two-phase commit a participant that has voted yes waits for its coordinator, however long that is down. Here it need not. Before
//! anybody commits, everybody is told that all have agreed, so the survivors of a crash can see how far the transaction had come:
//!
//! - somebody has decided: do the same;
//! - somebody knows that all have agreed: commit;
//! - nobody knows it: nobody has committed, so abort.
//!
//! If all have crashed, nobody has survived who could decide. Once all are back without an outcome, the first in the list aborts.
//!
//! This holds only if a node that does not answer has crashed. If it sits on the other side of a cut, it counts itself among the survivors:
//!
//! ```text
//! node 1 begins, and all vote yes
//! node 1 tells node 2 that all have agreed, and crashes
//!           node 2 | node 3            the network is cut
//! knows it, commits | nobody knows it, aborts
//! ```
//!
//! `txn/tests/three_phase.rs` plays this, and shows that without cuts and losses all nodes decide alike.
//!
//! A [`Site`] is one node in one transaction.

mod message;
mod site;

pub use self::{
    message::{Command, Event, Message, State},
    site::{Config, ConfigError, Image, RecordError, Site},
};
