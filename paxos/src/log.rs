//! A replicated log: Multi-Paxos with the commands and events of `quorate_raft`.
//!
//! The rules are those of [`synod`](crate::synod), with a log as the value: a leader only extends the log that it proposes, so a vote
//! for a log is a vote for each of its beginnings. That is why one promise and one vote per node are enough, however long the log is.
//!
//! | file | what it holds |
//! |---|---|
//! | `step` | which rule an input belongs to |
//! | `acceptor` | what a node promises, and when it votes |
//! | `election` | who may lead, and what a new leader takes over |
//! | `leader`, `commit` | sending the log, counting votes, delivering entries |
//! | `initial`, `epoch`, `readiness`, `change` | the initial voters, and membership changes |
//! | `catch_up`, `serve`, `snapshot`, `compaction` | fetching what is committed from any node, and log compaction |
//! | `propose`, `forward`, `read` | commands from submission to outcome |
//! | `room` | limits of what is in memory |
//! | `disk`, `record`, `recover` | what is on disk, and how a node continues from it |
//!
//! The [guide](crate::guide) shows the driver loop, restart, snapshots, membership change and reads.

mod acceptor;
mod catch_up;
mod change;
mod commit;
mod compaction;
mod config;
mod disk;
mod election;
mod entry;
mod epoch;
mod event;
mod forward;
mod id;
mod initial;
mod leader;
mod message;
mod propose;
mod read;
mod readiness;
mod record;
mod recover;
mod room;
mod serve;
mod snapshot;
mod state;
mod status;
mod step;
mod timeout;

pub use self::{
    config::{Config, ConfigError},
    entry::{Entries, Entry, Payload},
    epoch::Epoch,
    event::{Command, Event, Refusal, Role},
    id::{Index, LogId},
    message::{Body, Message},
    record::{Image, Record, RecordError, Vote},
    recover::RecoverError,
    snapshot::Snapshot,
    state::Log,
    status::{Counters, Progress, Status},
};
