//! What exists only for older nodes, for the released formats, or for our other crates. You can understand
//! the protocol without it.
//!
//! | file | job |
//! |---|---|
//! | `notice.rs` | how a `Notice` is encoded as reserved values of the released kinds |
//! | `support.rs` | the handshake that finds out which membership entries a node can read |
//! | `stored_rejoin.rs` | the state of a rejoin, encoded in the released records |
//! | `for_replica.rs` | the hidden methods for `quorate-replica`, and a list of the other hidden items |
//! | `replay.rs` | how `quorate-replica` compacts a long log before the node starts |
//! | `for_lessons.rs` | the hidden method for the lessons of `quorate-play` |

#[cfg(feature = "_lessons")]
mod for_lessons;
mod for_replica;
pub(crate) mod notice;
mod replay;
pub(crate) mod stored_rejoin;
pub(crate) mod support;
