use alloc::string::String;

use thiserror::Error;

use crate::Unreadable;

/// Why a node cannot start with a database.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum DatabaseError {
    /// The database cannot be read, written or synced.
    #[error("the database has failed: {0}")]
    Failed(Unreadable),
    /// The database belongs to another node or cluster.
    #[error("the database belongs to node {node} of cluster {cluster:?}, not to this node")]
    #[non_exhaustive]
    OtherNode {
        /// The name of its cluster.
        cluster: String,
        /// Its node.
        node: u64,
    },
    /// The database was used with another write-ahead log.
    #[error(
        "the database was used with another data directory: a path is wrong, its write-ahead log was lost, or it belongs to another cluster of \
         the same name. Start with the original directory. If that is lost, set this database aside, start with an empty one, and \
         replace the node's disk on the leader. If no other node has the data, keep this database and restore a backup of it (`BackupStream::of_database`)"
    )]
    OtherLog,
    /// The node has run before, but the database has no metadata.
    #[error(
        "this node has run before, but the database is new: its path is wrong, or it was lost. \
         Start with the original database. If that is lost, set the data directory aside, and replace the node's disk on the leader"
    )]
    Missing,
    /// The database lacks entries that the log no longer has.
    #[error(
        "the database has the applied index {applied}, but the log was compacted up to {compacted}: the database was replaced by an older \
         copy, or not synced. Set the database and the data directory aside, and replace the node's disk on the leader"
    )]
    #[non_exhaustive]
    BehindLog {
        /// The database's applied index.
        applied: u64,
        /// The last entry that was removed from the log.
        compacted: u64,
    },
    /// A new node has a database with data, which would be replaced or differ from that of the other nodes.
    #[error(
        "the database of this new node is not empty. To start a cluster from its data, list this node as the only initial member, call \
         `Node::start_persistent_from_database` or `persistent::bootstrap` once, and let the others join with empty databases. If it is \
         empty, implement `PersistentStateMachine::is_empty`"
    )]
    NotEmpty,
    /// The log belongs to an in-memory [`StateMachine`](crate::StateMachine).
    #[error(
        "the log is that of a state machine in memory, not of a persistent one, or its data directory has lost the file DATABASE"
    )]
    InMemoryLog,
}
