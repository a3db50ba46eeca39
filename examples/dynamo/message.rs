//! What goes into the store and comes out of it.

use quorate_machine::{NodeId, Tag};
use quorate_vclock::{Siblings, VClock};
use serde::{Deserialize, Serialize};

/// A replica, and an epoch that is new whenever that replica creates the key.
pub(crate) type Actor = (NodeId, u64);
/// The values of one key. There are several if writes were concurrent.
pub(crate) type Values = Siblings<Actor, String>;

/// A new value. It replaces the values that its client has read, which the context identifies.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Write {
    pub(crate) value: String,
    pub(crate) context: VClock<Actor>,
}

#[derive(Clone, Debug)]
pub(crate) enum Command {
    Get { key: String },
    Put { key: String, write: Write },
    AddPeer(NodeId),
    RemovePeer(NodeId),
}

/// Each command ends in one event with its tag.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) tag: Tag,
    pub(crate) outcome: Outcome,
}

#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    /// The merged values of two replicas. After a put, both have stored it.
    Values(Values),
    /// Fewer than two replicas have responded. A put may still take effect.
    Timeout,
    /// This process has not yet fetched its keys from all peers. The request had no effect.
    CatchingUp,
    PeersChanged,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Heartbeat,
    /// Asks the first replica to add a write to its values.
    Write {
        request: u64,
        key: String,
        write: Write,
    },
    /// Asks a replica to merge these values into its own. A get begins with none.
    Merge {
        request: u64,
        key: String,
        values: Values,
    },
    /// The replica's values after a `Write` or a `Merge`.
    Response {
        request: u64,
        values: Values,
    },
    /// Like `Merge`, but in the background.
    Repair {
        key: String,
        values: Values,
    },
    /// The replica's values after a `Repair`.
    Repaired {
        key: String,
        values: Values,
    },
    /// A new process asks for the next key that it needs, or for the first one.
    Fetch {
        request: u64,
        after: Option<String>,
    },
    Fetched {
        request: u64,
        key: String,
        values: Values,
    },
    /// The sender has no further key for that process, but its peers may.
    FetchedAll {
        request: u64,
        peers: Vec<NodeId>,
    },
}
