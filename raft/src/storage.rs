//! What a node keeps in memory and in its write-ahead log (WAL). The files, in the order of reading:
//!
//! | file | job |
//! |---|---|
//! | `log.rs` | the log in memory |
//! | `record.rs` | the records of the WAL, and the image that they add up to |
//! | `disk.rs` | which records are durable, and what a node does once one is |
//! | `recover.rs` | restarts and checkpoints |
//! | `snapshot.rs` | a node's snapshots, and how a follower installs its leader's (Raft §7) |
//! | `compaction.rs` | how a node adopts its application's snapshot, and shortens its log |
//! | `capacity.rs` | memory limits, backpressure, and when to take a snapshot |

mod capacity;
pub(crate) mod compaction;
pub(crate) mod disk;
pub(crate) mod log;
pub(crate) mod record;
pub(crate) mod recover;
pub(crate) mod snapshot;
