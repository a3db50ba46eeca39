//! Copies of the state, for another disk or another cluster.

mod file;
mod found;

use std::path::PathBuf;

use bytes::Bytes;
use quorate_journal::{DroppedTail, FolderError, Identity, OpenError, ReadOnlyFolder, RunError};
use quorate_machine::NodeId;
use quorate_raft::{Raft, RecoverError};
use quorate_replica::{Broken, Failure, StateMachine, Unreadable, read_state, replay, write_state};
use quorate_wire::Postcard;

pub(crate) use self::{
    file::MAGIC,
    found::{check_complete, write_records},
};
use crate::{Config, Node, StartError, persistent::is_persistent};

/// The state of a cluster at one moment, from which another cluster can start: [`Node::backup`], [`Node::start_from`].
#[derive(Clone, Debug)]
pub struct Backup {
    /// The cluster's name, for people.
    cluster: String,
    last: (u64, u64),
    parts: Vec<Bytes>,
    dropped_tail: Option<DroppedTail>,
}

/// Compares what [`Backup::write_to`] stores.
impl PartialEq for Backup {
    fn eq(&self, other: &Self) -> bool {
        (&self.cluster, self.last, &self.parts) == (&other.cluster, other.last, &other.parts)
    }
}

impl Eq for Backup {}

/// Why there is no backup, or why no node can start from it.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// It cannot be read.
    #[error("the backup cannot be read: {0}")]
    Io(#[from] std::io::Error),
    /// The file is something else, or was made by a later version.
    #[error("this is no backup of a service, or one of a later version")]
    NotABackup,
    /// The file is damaged or incomplete.
    #[error("the backup is damaged or incomplete")]
    Damaged,
    /// The state cannot be read, because it is of another type.
    #[error("the backup does not fit the state {state}: {why}")]
    State {
        /// The type of the state.
        state: &'static str,
        /// What the state machine says.
        why: Unreadable,
    },
    /// A part of the backup exceeds the configured limit.
    #[error(
        "the backup has a part of {bytes} bytes: set replica.raft.snapshot_part_bytes_max to at least that"
    )]
    PartTooLong {
        /// Its length.
        bytes: usize,
    },
    /// The node has started before, or is to join a cluster, so that it gets its state from there.
    #[error(
        "only a new node of a new cluster can start from a backup, and the data folder {} has a node already: start it without the backup",
        path.display()
    )]
    NotNew {
        /// The data folder.
        path: PathBuf,
    },
    /// An earlier start from a backup was interrupted, so that the data folder has a part of the state.
    #[error("the data folder {} has only a part of a backup: start from the backup again", path.display())]
    Interrupted {
        /// The data folder.
        path: PathBuf,
    },
    /// There is nothing to rescue: the folder is empty, or does not exist.
    #[error("{} is not the data folder of a node", path.display())]
    NoNode {
        /// The folder.
        path: PathBuf,
    },
    /// The data folder cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The log in the data folder cannot be read.
    #[error(transparent)]
    Open(#[from] OpenError<RecoverError>),
    /// The data folder cannot be written.
    #[error(transparent)]
    Write(#[from] RunError),
    /// The log on the disk cannot be applied.
    #[error(transparent)]
    Broken(#[from] Broken),
    /// The backup or the data directory is that of the other kind of state machine.
    #[error(
        "this belongs to another kind of state machine: use `Backup` with `Node::start_from` for one in memory, and `BackupStream` with \
         `Node::start_persistent_from` for a persistent one"
    )]
    OtherKind,
    /// The node cannot take a snapshot now, for example because there is no leader.
    #[error(transparent)]
    Node(#[from] Failure),
    /// The database of a persistent state machine has failed.
    #[error("the database has failed: {0}")]
    Database(Unreadable),
    /// The backup cannot be written.
    #[error("the backup cannot be written: {0}")]
    Output(#[source] std::io::Error),
}

impl Backup {
    /// Saves what is left if most nodes of a cluster are lost for good, from the data folder of a node that has stopped. `state` is the state before the first
    /// command. Start a new cluster from the result, under another name, so that the old nodes stay out if one of them comes back.
    ///
    /// Do this on all nodes that are left, and choose by [`last`](Self::last). **The backup can lack writes that were acknowledged**, and it can have writes whose
    /// outcome was never known.
    ///
    /// The directory is opened read-only, so its disk may be full or read-only. Store the backup elsewhere. A torn or corrupt end of the write-ahead log (WAL) is
    /// left out: that is logged as a warning, and reported by [`dropped_tail`](Self::dropped_tail).
    ///
    /// # Errors
    /// [`BackupError`]. Corruption before the tail of the WAL is an error that names the file and the byte.
    pub fn rescue<S: StateMachine>(config: &Config, mut state: S) -> Result<Self, BackupError> {
        let folder = ReadOnlyFolder::open(&config.data)?;
        check_complete(&config.data)?;
        if is_persistent(&config.data) {
            return Err(BackupError::OtherKind);
        }
        let folder = folder.ok_or_else(|| BackupError::NoNode { path: config.data.clone() })?;
        let (expected, found) = (config.identity(), folder.identity().clone());
        if found != expected {
            return Err(FolderError::Foreign { expected, found }.into());
        }
        let (disk, dropped_tail) = folder.read_image::<Raft, Postcard>()?;
        if let Some(dropped) = &dropped_tail {
            tracing::warn!("{dropped}");
        }
        replay(&mut state, &disk)?;
        let last = disk.entries.back().map_or(disk.base.term, |entry| entry.term);
        let parts = write_state(&mut state, config.replica.raft.snapshot_part_bytes_max);
        let why = |why| BackupError::State { state: std::any::type_name::<S>(), why };
        Ok(Self {
            cluster: config.cluster.clone(),
            last: (last.0, disk.last().0),
            parts: S::snapshot_to_backup(parts.map_err(why)?),
            dropped_tail,
        })
    }

    /// The torn or corrupt end of the WAL that [`rescue`](Self::rescue) has left out. [`write_to`](Self::write_to) does not store this.
    pub const fn dropped_tail(&self) -> Option<&DroppedTail> {
        self.dropped_tail.as_ref()
    }

    /// The term and the index of the last log entry that a [rescued](Self::rescue) state includes. For [`Node::backup`], the term is the node's current one.
    ///
    /// Among the rescued nodes of one cluster, the highest pair is the best guess:
    ///
    /// - If two terms are equal, the backup with the higher index includes the whole log of the other.
    /// - If they differ, **the backup with the lower term can have acknowledged writes that the other lacks** (figure 8 of the Raft paper). Keep both, and
    ///   compare their states with [`read`](Self::read).
    pub const fn last(&self) -> (u64, u64) {
        self.last
    }

    /// The name of the cluster that it is from.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Replaces a state by that of the backup, to look into it.
    ///
    /// # Errors
    /// [`BackupError::State`]. The state can then be in between.
    pub fn read<S: StateMachine>(&self, state: &mut S) -> Result<(), BackupError> {
        read_state(state, &self.parts)
            .map_err(|why| BackupError::State { state: std::any::type_name::<S>(), why })
    }
}

impl<S> Node<S>
where
    S: StateMachine<Command: Send, Reply: Send> + Send + 'static,
{
    /// Copies the state, with all writes that were acknowledged before this call, on any node. The cluster goes on meanwhile.
    ///
    /// ```no_run
    /// # use quorate_service::{Backup, Config, Node, StateMachine, block_on};
    /// # fn example<S: StateMachine<Command: Send, Reply: Send> + Send + 'static>(
    /// #     node: Node<S>, config: Config, state: S,
    /// # ) -> Result<(), Box<dyn std::error::Error>> {
    /// block_on(node.backup())?.write_to(std::fs::File::create("friday.backup")?)?;
    /// // Later, on each node of a new cluster:
    /// let backup = Backup::read_from(std::fs::File::open("friday.backup")?)?;
    /// let node = Node::start_from(&backup, config, state)?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Failure`], but never [`Failure::Unknown`].
    pub async fn backup(&self) -> Result<Backup, Failure> {
        let (copy, copied) = tokio::sync::oneshot::channel();
        let entered = self.handle.enter(|callers, commands| callers.copy(copy, commands)).await;
        entered.map_err(|_| Failure::Stopped)?;
        let (last, parts) = copied.await.unwrap_or(Err(Failure::Stopped))?;
        Ok(Backup {
            cluster: self.cluster.to_string(),
            last,
            parts: S::snapshot_to_backup(parts),
            dropped_tail: None,
        })
    }

    /// Starts a new node of a new cluster with the state of a backup. Start all nodes of its list from the same backup: they reject each other otherwise. Once this has
    /// returned a node, use [`start`](Self::start) from then on. Until then, after an error or a crash, retry with the same backup and the same node ids.
    /// [`BackupError::NotNew`] means that the node has run after all, or that the directory holds something else.
    ///
    /// Sessions that were open at the time of the backup continue. Later sessions of the original cluster expire.
    ///
    /// Give the new cluster a new name if you can. With the same name, a node that is left over from an earlier restore of this backup is still rejected, but
    /// only by the nodes that it has met and by their peers.
    ///
    /// # Errors
    /// [`StartError::Backup`], and those of [`start`](Self::start).
    pub fn start_from(backup: &Backup, config: Config, mut state: S) -> Result<Self, StartError> {
        backup.read(&mut state)?;
        backup.found(&config)?;
        Self::start(config, state)
    }
}

impl Config {
    pub(crate) fn identity(&self) -> Identity {
        Identity { cluster: self.cluster.clone(), node: NodeId(self.id) }
    }
}
