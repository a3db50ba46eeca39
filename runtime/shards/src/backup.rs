//! Backups: a consistent copy of all shards, from which a new cluster can start.

mod file;
mod rescue;
pub(crate) mod take;

use std::{fmt, io, path::PathBuf};

use quorate_journal::{FolderError, OpenError};
use quorate_replica::Unreadable;

pub(crate) use self::file::Shard;
pub use self::{
    file::Backup,
    rescue::{Loss, Rescue},
};
use crate::{Error, machine::RecoverError};

/// Why a backup cannot be taken, read or restored. `{:?}` prints the message.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// Reading the backup failed.
    #[error("the backup cannot be read: {0}")]
    Io(#[source] io::Error),
    /// Writing the backup failed.
    #[error("the backup cannot be written: {0}")]
    Output(#[source] io::Error),
    /// The input is something else, or was written by a later version.
    #[error("this is not a backup of quorate-shards, or it is one of a later version")]
    NotABackup,
    /// The backup is corrupt or truncated.
    #[error("the backup is corrupt or truncated")]
    Damaged,
    /// [`Backup::next_part`] was called before the restore. Nothing has changed.
    #[error("some shards of this backup were read already; open it again to restore it")]
    PartlyRead,
    /// A shard cannot be decoded, usually because it is of another type.
    #[error("shard {part} cannot be read as {state}: {why}")]
    #[non_exhaustive]
    State {
        /// The id of the shard.
        part: u32,
        /// The type of the state.
        state: &'static str,
        /// The cause.
        why: Unreadable,
    },
    /// A shard could not be copied, because it is unavailable or a node has restarted. Retry the backup.
    #[error("shard {part} cannot be copied: {source}")]
    #[non_exhaustive]
    Node {
        /// The id of the shard.
        part: u32,
        /// The cause.
        source: Error,
    },
    /// A shard was still changing when the pause of writes ended.
    #[error("shard {part} was still changing after half of call_timeout; retry, or raise call_timeout")]
    #[non_exhaustive]
    Changing {
        /// The id of the shard.
        part: u32,
    },
    /// The node is configured to join a cluster, or its data directory is not empty. Nothing has changed.
    #[error(
        "only an initial member with an empty data directory can start from a backup; \
         start the node in {} without the backup, or choose another directory",
        path.display()
    )]
    #[non_exhaustive]
    NotNew {
        /// The data directory.
        path: PathBuf,
    },
    /// The configuration for [`machine::restore`](crate::machine::restore) is not valid. Nothing was written.
    #[error(transparent)]
    Config(RecoverError),
    /// An earlier restore into the data directory did not finish.
    #[error("the restore into {} did not finish: start from the backup again", path.display())]
    #[non_exhaustive]
    Interrupted {
        /// The data directory.
        path: PathBuf,
    },
    /// A directory for a rescue is empty or does not exist.
    #[error("{} is not the data directory of a node", path.display())]
    #[non_exhaustive]
    NoNode {
        /// The directory.
        path: PathBuf,
    },
    /// The directories for a rescue belong to different clusters.
    #[error("{} belongs to another cluster than the data directories before it", path.display())]
    #[non_exhaustive]
    OtherCluster {
        /// The first directory that differs.
        path: PathBuf,
    },
    /// A directory for a rescue is not the one with which its node took part in the cluster.
    #[error(
        "{} is not the data directory that {} knows for that node; leave out every directory that has \
         replaced a lost one, or belongs to another cluster",
        path.display(),
        peer.display()
    )]
    #[non_exhaustive]
    OtherDirectory {
        /// The directory.
        path: PathBuf,
        /// The directory of a peer that has stored another directory id for the node.
        peer: PathBuf,
    },
    /// None of the nodes for a rescue has ever been part of a running cluster.
    #[error("there is nothing to rescue: none of these nodes has received the cluster's directory")]
    NoCluster,
    /// A data directory cannot be used, for example because its node is running.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The write-ahead log (WAL) in a data directory cannot be read.
    #[error(transparent)]
    Open(#[from] OpenError<RecoverError>),
    /// The data directory of the new node cannot be written.
    #[error("the backup cannot be written to the data directory: {0}")]
    Write(#[from] io::Error),
}

impl BackupError {
    pub(crate) fn state<S>(part: u32) -> impl Fn(Unreadable) -> Self {
        move |why| Self::State { part, state: std::any::type_name::<S>(), why }
    }
}

impl fmt::Debug for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
