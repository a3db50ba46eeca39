//! Proposals and reads, from their submission to their outcome (thesis §6). The files, in the order of
//! reading:
//!
//! | file | job |
//! |---|---|
//! | `propose.rs` | how a proposal is queued and appended, and ends as proposed, rejected or unknown |
//! | `forward.rs` | how a follower passes proposals to the leader, which appends them at most once |
//! | `read_index.rs` | linearizable reads by `ReadIndex` |
//! | `reads.rs` | the reads that wait, sorted by what they wait for |
//! | `sequence_map.rs` | their requests by number |
//! | `lease.rs` | reads without a quorum round trip |
//! | `timeout.rs` | how long commands wait for their outcome |

pub(crate) mod forward;
pub(crate) mod lease;
pub(crate) mod propose;
pub(crate) mod read_index;
pub(crate) mod reads;
mod sequence_map;
mod timeout;
