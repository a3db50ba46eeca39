//! Bootstraps a single-node cluster from a copy of a data directory, after a majority was lost permanently.
//! The operator deletes the file `MEMBERS` in the copy, and lists only this node. [`rescue`](crate::rescue)
//! is the simpler way.

use std::{io, sync::Arc};

use quorate_host::{begin_apart, lacks_founders};
use quorate_journal::{Folder, FolderError, Journal, Limits};
use quorate_machine::{Ticket, Time};
use quorate_raft::{Image, Index, Raft};
use quorate_replica::snapshot_records;
use quorate_wire::Postcard;

use crate::{
    NodeConfig,
    rescue::{RescueError, last_log_id, replay_to_snapshot},
};

/// Whether the operator has prepared the directory and the list of nodes for that.
pub(crate) fn is_to_continue_alone(config: &NodeConfig) -> bool {
    // If the directory cannot be read, the host says why when it opens it.
    config.core.raft.voters.ids() == [config.identity.node] && lacks_founders(&config.data).unwrap_or(false)
}

/// Makes the node's data the initial state of a new cluster. The log is replaced by a snapshot, because its
/// membership could prevent the election of a leader.
///
/// The list of initial members is written last, when the node starts. After a crash, all of this is done
/// again.
pub(crate) fn bootstrap(config: &NodeConfig) -> Result<(), RescueError> {
    tracing::warn!(
        "the data directory has no list of members, so this node bootstraps a new cluster with its data, without the others; \
         `quorate rescue` can dump such a directory without starting a node"
    );

    let own_id = config.identity.node;
    let folder = Arc::new(Folder::open(&config.data, config.identity.clone())?);
    let raft = &config.core.raft;

    // The journal passes the log only to this callback, so it is copied out here.
    let mut image = Image::default();
    let recover = |found: Image| {
        image = found.clone();
        Raft::recover_member(raft.clone(), found, 0, Time::ZERO)
    };

    let (_, mut journal, _) =
        Journal::open::<Raft, Postcard>(Arc::clone(&folder), Limits::default(), recover, |_| {})?;
    let last = last_log_id(&image);
    let parts = replay_to_snapshot(&image, raft.snapshot_part_bytes_max)?;

    // The new ids are written first, so that no member of the old cluster mistakes this node for the
    // original.
    let unwritable = |source: io::Error| FolderError::Unwritable { path: config.data.clone(), source };
    begin_apart(&folder, &[own_id].into(), parts.iter().map(|part| &part[..])).map_err(unwritable)?;

    if last.index > Index::ZERO {
        for (record, ticket) in snapshot_records(last, parts).zip(1..) {
            journal.persist::<_, Postcard>(Some(Ticket(ticket)), record)?;
        }
    }
    Ok(journal.finish()?)
}
