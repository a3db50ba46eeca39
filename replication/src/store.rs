//! A leaderless key-value store in the style of Dynamo. Every node accepts reads and writes, even during a
//! network partition.
//!
//! Every node has all keys. Each command has a consistency level: one replica is fast and always available,
//! and majority quorums for reads and writes are linearizable. Concurrent writes are kept as siblings until a
//! client merges them. The [guide](crate::guide) covers conflicts, membership changes and limits.

// # Files
//
// | | file | job |
// |---|---|---|
// | the interface | `config.rs`, `serial.rs` | the settings, and their serialization |
// | | `event.rs`, `status.rs` | commands, events and metrics |
// | | `message.rs`, `round.rs` | messages, and what the `round` of a request encodes |
// | | `record.rs`, `recover.rs` | the records of the WAL, the start from them, and checkpoints |
// | | `membership.rs` | which changes of the members a start accepts |
// | the node | `state.rs`, `step.rs` | the state of the node and its peers, and the dispatch of each input |
// | | `image.rs` | the durable state, how a record changes it, and the deltas from it |
// | | `keys.rs`, `dot_index.rs` | the versions of each key, and the index that finds what a peer lacks |
// | | `invariants.rs` | what a debug build checks after each step |
// | commands | `request.rs` | a command from its submission to its event, and the next session token |
// | | `quorum_read.rs` | when a read may return, and read repair |
// | | `write.rs`, `pending.rs` | whether a write is issued or rejected, and the writes that wait for the disk |
// | | `wait.rs` | what a command can wait for |
// | | `backlog.rs` | the commands that wait, and which of them an input releases |
// | | `request_table.rs`, `queue.rs` | those commands by their age, and by their target for one counter |
// | | `window.rs` | the limit on the bytes in flight, for quorum writes and for transfers |
// | pushes | `push.rs`, `receive.rs` | sending new writes; applying and acknowledging those of peers |
// | | `inbox.rs`, `later.rs` | a peer's states whose writes have not arrived, or are not durable here |
// | | `deltas.rs`, `interval.rs` | the pushes and chunks that are kept, and the writes that each covers |
// | gaps | `anti_entropy.rs` | probes, which reveal losses, and the purge of tombstones |
// | | `loss.rs` | finding the missing writes, and requesting them |
// | | `gaps.rs`, `sources.rs` | when a gap is requested, and from which peers |
// | | `resend.rs` | the responses to those requests |
// | transfers | `download.rs`, `upload.rs` | the receiver's side and the sender's side |
// | | `sender_choice.rs` | when a transfer moves to another peer |

mod anti_entropy;
mod backlog;
mod config;
mod deltas;
mod dot_index;
mod download;
mod event;
mod gaps;
mod image;
mod inbox;
mod interval;
#[cfg(debug_assertions)]
mod invariants;
mod keys;
mod later;
mod loss;
mod membership;
mod message;
mod new_disk;
mod pending;
mod push;
mod queue;
mod quorum_read;
mod receive;
mod record;
mod recover;
mod request;
mod request_table;
mod resend;
mod round;
mod sender_choice;
#[cfg(feature = "serde")]
mod serial;
mod sources;
mod state;
mod status;
mod step;
mod upload;
mod wait;
mod window;
mod write;

use alloc::collections::VecDeque;

pub use self::{
    config::{Config, ConfigError},
    event::{Command, Copies, Event, Refusal},
    image::{Image, RecordError},
    message::{Change, Chunk, Delta, Message, Version, Versions},
    record::Record,
    recover::RecoverError,
    state::Store,
    status::{Counters, Status},
};

/// Removes the first item if the condition holds for it.
fn pop_front_if<T>(queue: &mut VecDeque<T>, condition: impl Fn(&T) -> bool) -> Option<T> {
    if condition(queue.front()?) { queue.pop_front() } else { None }
}
