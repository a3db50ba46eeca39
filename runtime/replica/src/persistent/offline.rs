//! A database without a running node: its first start, and the content of backups.
//!
//! Only [`initialize`] is part of the public API. The rest is for `quorate-service`, and may change in any
//! release.

use alloc::{string::String, vec::Vec};
use core::fmt;

use bytes::{Bytes, BytesMut};
use quorate_raft::{Index, LogId, Record, Term};

use super::{
    Batch, DatabaseError, Owner, Persistent, PersistentStateMachine,
    database::{self, Staged, call, owned_by},
    item::Item,
    metadata::Catalog,
    setup::marker,
    sink::Sink,
    source::Source,
};
use crate::{Broken, Config, Unreadable, snapshot_records};

/// The entry that stands for the data of an existing database.
const FIRST: LogId = LogId { term: Term(1), index: Index(1) };

/// Assigns a database to a new node, and returns the records that the node's write-ahead log must begin with.
/// Call it before the first start, and again if that was interrupted before the records were durable.
///
/// If the database [has data](PersistentStateMachine::is_empty), that becomes the cluster's initial state,
/// and joining nodes get it by a snapshot stream.
///
/// # Errors
/// If the database fails, has been used by a node, or has data although this node is not the only initial
/// member.
pub fn initialize<S: PersistentStateMachine>(
    state: &mut Persistent<S>,
    config: &Config,
    owner: &Owner,
) -> Result<Vec<Record>, DatabaseError> {
    let last = check_new(state, config, owner)?;
    let batch = Batch { requests: Vec::new(), catalog: Catalog::new(owner.clone(), last) };
    database::apply(&mut state.state, batch).map_err(DatabaseError::Failed)?;
    call(|| state.state.sync()).map_err(DatabaseError::Failed)?;
    Ok(first_records(last))
}

/// The checks of [`initialize`], without a write. Returns the entry after which the log begins.
///
/// # Errors
/// As [`initialize`].
pub fn check_new<S: PersistentStateMachine>(
    Persistent { state, .. }: &Persistent<S>,
    config: &Config,
    owner: &Owner,
) -> Result<LogId, DatabaseError> {
    if owned_by(state, owner)?.is_some_and(|catalog| catalog.applied.index > FIRST.index) {
        return Err(DatabaseError::OtherLog);
    }
    if call(|| state.is_empty()).map_err(DatabaseError::Failed)? {
        return Ok(LogId::default());
    }
    if config.raft.voters.ids() == [config.raft.id] { Ok(FIRST) } else { Err(DatabaseError::NotEmpty) }
}

/// Checks that a backup may replace the database: it is empty, or has the result of an interrupted restore.
///
/// # Errors
/// If it has other data.
pub fn check_replaceable<S: PersistentStateMachine>(
    Persistent { state, .. }: &Persistent<S>,
    owner: &Owner,
) -> Result<(), DatabaseError> {
    let may_replace =
        owned_by(state, owner)?.is_some() || call(|| state.is_empty()).map_err(DatabaseError::Failed)?;
    may_replace.then_some(()).ok_or(DatabaseError::NotEmpty)
}

fn first_records(last: LogId) -> Vec<Record> {
    if last.index == Index::ZERO {
        return Vec::new();
    }
    let vote = Record::Vote { term: last.term, vote: None };
    [vote].into_iter().chain(snapshot_records(last, marker())).collect()
}

/// Reads a snapshot of a database as chunks of bytes.
pub struct Export<S: PersistentStateMachine> {
    /// The name of the cluster.
    pub cluster: String,
    /// The last entry that the snapshot includes.
    pub last: LogId,
    source: Source<S>,
    /// The beginning of an item that the next chunk continues.
    unchecked: BytesMut,
}

impl<S: PersistentStateMachine> Export<S> {
    /// Takes the snapshot.
    ///
    /// # Errors
    /// If the database fails, changes during this call, or no node has used it.
    pub fn new(state: &S) -> Result<Self, Unreadable> {
        let catalog = Catalog::read(state)?.ok_or_else(|| Unreadable::because("no node has used it"))?;
        let source = Source::new(state, &catalog)?;
        // The metadata and the rows are read in separate transactions, and a running node may write between
        // them.
        if Catalog::read(state)?.is_none_or(|after| after.applied != catalog.applied) {
            return Err(Unreadable::because(
                "it has changed while the snapshot was taken: stop its node first, or use `Node::stream_backup`",
            ));
        }
        Ok(Self { cluster: catalog.owner.cluster, last: catalog.applied, source, unchecked: BytesMut::new() })
    }

    /// The next chunk. It is empty after the end.
    ///
    /// # Errors
    /// If the database fails, or a row could not be restored.
    pub fn read(&mut self, bytes_max: usize) -> Result<Bytes, Unreadable> {
        let chunk = self.source.read(bytes_max)?;
        self.unchecked.extend_from_slice(&chunk);
        while Item::<S::Row>::decode(&mut self.unchecked)?.is_some() {}
        Ok(chunk)
    }
}

/// Replaces a database by the chunks of an [`Export`].
pub struct Import<'a, S: PersistentStateMachine> {
    state: &'a mut S,
    sink: Sink<S>,
    staged: Option<Staged<S>>,
}

impl<'a, S: PersistentStateMachine> Import<'a, S> {
    /// Begins an import. The database is not changed yet.
    pub fn new(state: &'a mut Persistent<S>) -> Self {
        Self { state: &mut state.state, sink: Sink::new(), staged: None }
    }

    /// Stages the next chunk.
    ///
    /// # Errors
    /// [`Broken::Snapshot`] if it cannot be decoded, or [`Broken::Database`].
    pub fn write(&mut self, chunk: &[u8]) -> Result<(), Broken> {
        self.staged = self.sink.consume(chunk, self.state)?.snapshot;
        Ok(())
    }

    /// Replaces the state, and returns the records that the node's log must begin with.
    ///
    /// # Errors
    /// As [`write`](Self::write).
    pub fn finish(self, owner: &Owner) -> Result<Vec<Record>, Broken> {
        let incomplete = || Broken::Snapshot(Unreadable::because("it has no end"));
        let staged = self.staged.ok_or_else(incomplete)?;
        let last = if staged.last.index == Index::ZERO { FIRST } else { staged.last };
        database::install(self.state, owner.clone(), Staged { last, ..staged }).map_err(Broken::Database)?;
        call(|| self.state.sync()).map_err(Broken::Database)?;
        Ok(first_records(last))
    }
}

impl<S: PersistentStateMachine> fmt::Debug for Export<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Export")
            .field("cluster", &self.cluster)
            .field("last", &self.last)
            .finish_non_exhaustive()
    }
}

impl<S: PersistentStateMachine> fmt::Debug for Import<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Import").finish_non_exhaustive()
    }
}
