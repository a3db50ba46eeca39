//! Restores a dump, as the first snapshot of a new cluster.
//!
//! Each initial member writes the same dump into its empty data directory before it starts. So no client can see a part of
//! the dump, or write before it.

use std::{collections::BTreeSet, io, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_host::{Handle, begin_from};
use quorate_journal::{Folder, FolderError, Journal, Limits, OpenError, ReadOnlyFolder, RunError, restore};
use quorate_machine::{NodeId, Seed, Ticket, Time};
use quorate_raft::{Builder, Index, LogId, RaftNode, Record, RecoverError, Term};
use quorate_replica::checks::first_records;
use quorate_wire::Postcard;
use thiserror::Error;
use tokio::sync::oneshot;

use crate::{NodeConfig, core::Command, dump::Dump, server::Desk};

/// Where the log of a new cluster begins: after a first entry that the dump stands for.
const FIRST: LogId = LogId { term: Term(1), index: Index(1) };

/// An error from a restore. No node can start from a part of the dump.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// The node is [joining](NodeConfig::joining), so it gets its data from the cluster. Nothing has changed.
    #[error("only an initial member of a new cluster can start from a dump")]
    NotInitialMember,
    /// A node has run from the data directory, or it has other files. Nothing has changed.
    #[error("a restore needs an empty data directory, but {} is not empty", path.display())]
    NotEmpty {
        /// The data directory.
        path: PathBuf,
    },
    /// The data directory cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The data directory cannot be created or marked.
    #[error("the data directory cannot be written: {0}")]
    Io(#[from] io::Error),
    /// The write-ahead log (WAL) cannot be created.
    #[error(transparent)]
    Open(#[from] OpenError<RecoverError>),
    /// The WAL cannot be written.
    #[error(transparent)]
    Write(#[from] RunError),
}

/// Writes a dump into the empty or missing data directory of an initial member. This blocks.
///
/// Do that for each initial member, with the same dump, and then [start](crate::Node::start) them. They need no
/// [`new_cluster`](crate::Node::new_cluster). The cluster serves once all of them run with the same dump.
///
/// After an error or a crash, repeat the call. It succeeds again until the node has taken part in its cluster.
///
/// # Errors
/// [`RestoreError`].
pub fn restore(dump: &Dump, config: &NodeConfig) -> Result<(), RestoreError> {
    let raft = &config.core.raft;
    if !raft.voters.contains(config.identity.node) {
        return Err(RestoreError::NotInitialMember);
    }

    let members = raft.voters.ids().iter().copied().collect();
    let parts = split(dump.parts(), raft.snapshot_part_bytes_max);
    let has_begun = restore::begin::<RestoreError>(&config.data)?;
    if !has_begun {
        if is_restored(config, &members, &parts) {
            return Ok(());
        }
        return Err(RestoreError::NotEmpty { path: config.data.clone() });
    }

    let folder = Arc::new(Folder::open_for(&config.data, config.identity.clone(), &members)?);
    restore::check_begun(&folder)?;
    let backup = begin_from(&folder, &members, parts.iter().map(|part| &part[..]))?;
    write_records(&folder, config, first_records(raft, FIRST, parts, backup, &Seed::random()))?;
    Ok(restore::finish(&folder)?)
}

/// A sole restored member needs the request that its restore stands for. There is one attempt per start, so that a later outage
/// of an existing cluster creates no second one.
pub(crate) async fn create_restored_cluster(handle: Handle<Desk>, election_timeout: Duration) {
    if handle.listen_with_any_list(election_timeout).await == Ok(None) {
        let (outcome, _) = oneshot::channel();
        let _ = handle.enter(|desk, commands| desk.submit(Command::NewCluster, outcome, commands)).await;
    }
}

/// The old cluster may have had larger chunks. A snapshot of the store can be divided anywhere.
fn split(parts: &[Bytes], bytes_max: usize) -> Vec<Bytes> {
    let mut chunks = Vec::new();
    for part in parts {
        chunks.extend(part.chunks(bytes_max.max(1)).map(|chunk| part.slice_ref(chunk)));
    }
    chunks
}

/// Whether an earlier attempt has written this dump for this node, and nothing has followed it in the log. The files are
/// not written again, because the node may have voted.
fn is_restored(config: &NodeConfig, members: &BTreeSet<NodeId>, parts: &[Bytes]) -> bool {
    let Ok(Some(folder)) = ReadOnlyFolder::open(&config.data) else { return false };
    let Ok((image, _)) = folder.read_image::<RaftNode, Postcard>() else { return false };
    *folder.identity() == config.identity
        && Folder::founders(&config.data).is_ok_and(|found| found.as_ref() == Some(members))
        && image.last() == FIRST.index
        && image.snapshot.is_some_and(|snapshot| snapshot.parts() == parts)
}

fn write_records(
    folder: &Arc<Folder>,
    config: &NodeConfig,
    records: Vec<Record>,
) -> Result<(), RestoreError> {
    let raft = &config.core.raft;
    let mut limits = Limits::default();
    limits.record_bytes_max = config.host.record_bytes_max;

    let recover = |image| Builder::from(raft.clone()).start(image, Seed::random(), Time::ZERO);
    let (_, mut journal, _) =
        Journal::open::<RaftNode, Postcard>(Arc::clone(folder), limits, recover, |_| {})?;
    for (record, ticket) in records.into_iter().zip(1..) {
        journal.persist::<_, Postcard>(Some(Ticket(ticket)), record)?;
    }
    Ok(journal.finish()?)
}
