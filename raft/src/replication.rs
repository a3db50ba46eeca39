//! How the leader's log reaches the followers, and is committed (Raft §5.3, §5.4). The files, in the order of
//! reading:
//!
//! | file | job |
//! |---|---|
//! | `progress.rs` | what a leader knows about one follower |
//! | `send.rs` | what a leader sends: entries, snapshot chunks, heartbeats and the commit index |
//! | `follower.rs` | how a follower checks, accepts and acknowledges an append |
//! | `leader.rs` | heartbeats, CheckQuorum, and the acknowledgements of the followers |
//! | `commit.rs` | when an entry is committed, and when it is delivered |
//! | `gap.rs` | how a follower keeps or rejects an append that does not match its log |
//! | `rejection.rs` | what a leader does about a rejection or a missing range |
//! | `link.rs` | windows that follow a link's rate |
//! | `snapshot_transfer.rs` | which chunks of a snapshot a leader sends, and sends again |
//! | `retention.rs` | what a leader keeps for followers that are catching up |
//! | `lost_entries.rs` | how a leader notices a follower that has lost acknowledged entries |
//! | `conflict.rs` | how a node stops if its committed entries conflict with its leader's log |

mod commit;
mod conflict;
pub(crate) mod follower;
mod gap;
pub(crate) mod leader;
pub(crate) mod link;
pub(crate) mod lost_entries;
pub(crate) mod progress;
mod rejection;
mod retention;
mod send;
pub(crate) mod snapshot_transfer;
