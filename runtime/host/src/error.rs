use std::{error::Error, io, path::PathBuf, sync::Arc};

use quorate_machine::NodeId;
use quorate_tls::TlsError;

use crate::{AddressError, ConfigError, FolderError, JournalFolderError, WriteError};

/// A data directory has gone back: it is an old copy, such as a volume snapshot, or its disk has lost synced records. Its
/// node stops, and does not start from it again. Nothing in it is deleted, and a rescue still reads it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} is an old copy of this node's data directory, or its disk has lost synced records: node {} has seen a later state \
     of it, so acknowledged votes and writes may be missing. Start this node from its latest directory if that exists. \
     Otherwise set this one aside, and replace the node's disk",
    path.display(), peer.0
)]
#[non_exhaustive]
pub struct OldCopy {
    /// The peer that has seen a later state.
    pub peer: NodeId,
    /// This node's directory.
    pub path: PathBuf,
}

/// An error from opening a host. `E` is the state machine's error.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError<E> {
    /// The configuration is not valid. Nothing has changed on disk.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A peer's address cannot be used. Nothing has changed on disk.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The certificates cannot be used. Nothing has changed on disk.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The node lists only itself, and the file `MEMBERS` was deleted from its data directory. It could elect itself
    /// without the nodes that have the latest writes. Nothing has changed on disk.
    #[error(
        "the file MEMBERS is missing from the data directory {}, so this node must not start alone: put the file back, or \
         list all initial members. If a majority is lost permanently, rescue the data, and restore it as a new cluster",
        path.display()
    )]
    #[non_exhaustive]
    MembersMissing {
        /// The data directory.
        path: PathBuf,
    },
    /// An earlier run has ended with [`RunError::OldCopy`].
    #[error(transparent)]
    OldCopy(OldCopy),
    /// The write-ahead log (WAL) cannot be opened.
    #[error(transparent)]
    Journal(#[from] JournalFolderError),
    /// A WAL record has a valid checksum but cannot be decoded. A torn tail may have been truncated, but
    /// nothing else has changed.
    #[error("{}: the record at byte {offset} cannot be decoded: {source}", path.display())]
    Record {
        /// The file.
        path: PathBuf,
        /// Where the frame begins.
        offset: u64,
        /// The codec's error.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The state machine rejects a record. A torn tail may have been truncated, but nothing else has changed.
    #[error("{}: the record at byte {offset} is inconsistent with earlier records: {error}", path.display())]
    Absorb {
        /// The file.
        path: PathBuf,
        /// Where the record's frame begins.
        offset: u64,
        /// The machine's error.
        error: E,
    },
    /// The state machine rejects its configuration, or the records as a whole. A torn tail may have been
    /// truncated, but nothing else has changed.
    #[error("the state machine cannot start: {0}")]
    Recover(E),
    /// The WAL thread cannot be started.
    #[error("the WAL thread cannot be started: {0}")]
    Thread(#[source] io::Error),
}

/// A fatal error of a running host. Everything that it has acknowledged is on disk. Open it again to
/// continue.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The write-ahead log (WAL) could not be written.
    #[error(transparent)]
    Journal(#[from] Arc<WriteError>),
    /// The WAL thread has exited. A panic is reported as [`Journal`](Self::Journal).
    #[error("the WAL thread has exited unexpectedly")]
    JournalThread,
    /// The state machine issued a record that is too long or cannot be encoded.
    #[error("the state machine issued a record that cannot be written: {0}")]
    Record(#[source] Box<dyn Error + Send + Sync>),
    /// The listening socket cannot be registered with the runtime.
    #[error("the listener cannot be used: {0}")]
    Listen(#[source] io::Error),
    /// A peer knows this node by another data directory. This one may lack votes and records that the node
    /// has acknowledged.
    #[error(
        "{} is not the data directory that node {} knows this node by: \
         votes and writes that this node has acknowledged may be missing from it", path.display(), peer.0
    )]
    OtherFolder {
        /// The peer.
        peer: NodeId,
        /// This node's directory.
        path: PathBuf,
    },
    /// A peer has seen a later state of this node's data directory.
    #[error(transparent)]
    OldCopy(OldCopy),
    /// The initial members run [another protocol](crate::Network::with_protocol) than this node.
    #[error("node {} runs another protocol than this node", peer.0)]
    #[non_exhaustive]
    OtherProtocol {
        /// One of those members.
        peer: NodeId,
    },
    /// The data directory was deleted, moved, unmounted or replaced while the host was running. Records that the
    /// host has acknowledged may be lost.
    #[error("the data directory {} was deleted, moved, unmounted or replaced while this node was running", path.display())]
    #[non_exhaustive]
    DirectoryLost {
        /// The directory.
        path: PathBuf,
    },
}

impl<E> From<quorate_journal::OpenError<E>> for OpenError<E> {
    fn from(error: quorate_journal::OpenError<E>) -> Self {
        use quorate_journal::OpenError as Of;
        match error {
            Of::Journal(error) => Self::Journal(error),
            Of::Record { path, offset, source } => Self::Record { path, offset, source },
            Of::Absorb { path, offset, error } => Self::Absorb { path, offset, error },
            Of::Recover(error) => Self::Recover(error),
            Of::Thread(error) => Self::Thread(error),
        }
    }
}

impl From<quorate_journal::RunError> for RunError {
    fn from(error: quorate_journal::RunError) -> Self {
        match error {
            quorate_journal::RunError::Journal(error) => match error.lost_directory() {
                Some(path) => Self::DirectoryLost { path: path.to_owned() },
                None => Self::Journal(error),
            },
            quorate_journal::RunError::Thread => Self::JournalThread,
            quorate_journal::RunError::Record(error) => Self::Record(error),
        }
    }
}
