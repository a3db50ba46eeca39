//! Three-phase commit (3PC; D. Skeen, *Nonblocking Commit Protocols*, 1981), for teaching. **Do not use it
//! over a network that can partition**: both sides continue, and can decide differently. Use
//! [`commit`](crate::commit) instead.
//!
//! In two-phase commit, a participant that has voted yes blocks while its coordinator is down. 3PC avoids
//! that with a pre-commit phase: before any node commits, all learn that every vote was yes. So the survivors
//! of a crash can finish the transaction:
//!
//! - If one of them has decided, they decide the same.
//! - If one of them has pre-committed, they commit.
//! - Otherwise no node can have committed, so they abort.
//!
//! A node that has restarted is no survivor: it only asks for the outcome. If all nodes have crashed, they
//! wait for each other. Once all are back without an outcome, the first in the list aborts.
//!
//! This is safe only if a node that does not respond has crashed. A node on the other side of a partition
//! also considers itself a survivor:
//!
//! ```text
//! node 1 begins, and all vote yes
//! node 1 sends the pre-commit to node 2, and crashes
//!           node 2 | node 3            the network partitions
//! has it, so commits| lacks it, so aborts
//! ```
//!
//! `txn/tests/three_phase.rs` reproduces this, and shows that without partitions and message loss all nodes
//! decide the same.
//!
//! A [`Site`] is one node in one transaction.

mod message;
mod site;

pub use self::{
    message::{Command, Event, Message, State},
    site::{Config, ConfigError, Image, RecordError, Site},
};
