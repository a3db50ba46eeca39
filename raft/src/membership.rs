//! Which nodes belong to the cluster, and how that changes (Raft §6; thesis §4). The files, in the order of
//! reading:
//!
//! | file | job |
//! |---|---|
//! | `members.rs` | a membership, and its encoding in the log |
//! | `log.rs` | the memberships in the log, and the one in effect |
//! | `wals.rs` | how a WAL gets into a cluster, and how a leader names it |
//! | `edit.rs` | how a list of edits gives the next membership |
//! | `change.rs` | how a leader takes a change through joint consensus |
//! | `readiness.rs` | when the new voters have caught up far enough |
//! | `removal.rs` | how a node learns that it has been removed |
//! | `cluster_version.rs` | how a membership records that all members have been upgraded |

mod change;
pub(crate) mod cluster_version;
mod edit;
pub(crate) mod log;
pub(crate) mod members;
pub(crate) mod readiness;
mod removal;
mod wals;
