//! The records of a node whose cluster starts from a backup. The log of each group starts with a snapshot.

use std::{collections::BTreeMap, io::Read, sync::Arc};

use bytes::Bytes;
use quorate_raft::{Index, LogId, Term};
use quorate_replica::{Encoding, StateMachine, Unreadable, snapshot_records};

use super::{
    Config, Image, Record, RecoverError,
    record::{Replica, Stored},
};
use crate::{
    Backup, BackupError, Layout, Part, Settings,
    backup::Shard,
    directory::{Directory, Table},
    id::{DIRECTORY, FIRST_SHARD, GroupId},
    replicated_state::ReplicatedState,
    state::{State, boxed, encode},
};

/// The entry that the snapshots stand for.
const SNAPSHOT_ENTRY: LogId = LogId { term: Term(1), index: Index(1) };

/// Restores a backup for your own driver, as [`Shards::start_from`](crate::Shards::start_from) does.
///
/// Passes the first records of an initial member of a new cluster to `write`. Start the node only if this
/// succeeds and all of them are durable. Returns a fingerprint of the backup, its encoding and the placement of its shards.
/// Nodes with different fingerprints, and the nodes of the old cluster, must never exchange messages. The new
/// cluster starts once all its initial members run, and needs no [command](super::Command::new_cluster).
///
/// # Errors
/// If `config` is not valid for an initial member, the backup cannot be read or was partly read before, or
/// `write` fails.
pub fn restore<S: Part>(
    mut backup: Backup<impl Read>,
    config: &Config,
    mut write: impl FnMut(Record) -> std::io::Result<()>,
) -> Result<Vec<u8>, BackupError> {
    config.validate().map_err(BackupError::Config)?;
    if !config.nodes.contains_key(&config.id) {
        return Err(BackupError::Config(RecoverError::Config(
            "only an initial member can start from a backup",
        )));
    }

    let parts = backup.unread_parts().ok_or(BackupError::PartlyRead)?;
    let encoding = if S::ENCODING == Encoding::Positions { S::ENCODING } else { backup.encoding() };
    if encoding == Encoding::Names {
        write(Record(Stored::Names)).map_err(BackupError::Write)?;
    }

    let mut table = initial_table(backup.layout(), parts, encoding, config);
    let mut write_group = |group, founders, state: Box<dyn State>, end| {
        let records = initial_records(group, founders, state, end, config);
        for record in records.map_err(BackupError::state::<S>(group))? {
            write(Record(record)).map_err(BackupError::Write)?;
        }
        Ok::<(), BackupError>(())
    };

    while let Some(Shard { id, state, end }) = backup.next_shard::<S>()? {
        // The next shard starts where this one ends.
        if let Some(end) = &end {
            Arc::make_mut(&mut table.ranges).insert(end.clone(), id + 1);
        }

        let Some(placement) = table.parts.get(&id) else { continue };
        if placement.replica_on(config.id).is_some() {
            write_group(id, placement.founders.clone(), boxed(state, encoding), end)?;
        }
    }

    let mut fingerprint = encode(&(backup.digest(), &table)).to_vec();
    if encoding == Encoding::Names {
        fingerprint.extend_from_slice(b"names");
    }

    let all_nodes = config.nodes.keys().copied().collect();
    write_group(DIRECTORY, all_nodes, boxed(Directory(Arc::new(table)), Encoding::Positions), None)?;
    write(Record(Stored::Restored)).map_err(BackupError::Write)?;
    Ok(fingerprint)
}

/// The directory of a new cluster with this many shards. The caller must add all ranges but the first.
fn initial_table(layout: Layout, parts: u32, encoding: Encoding, config: &Config) -> Table {
    // Only a hash layout bootstraps more than one shard. The real layout replaces it below.
    let settings = Settings { layout: Layout::Hash(parts), ..config.settings.clone() };
    let mut directory = Directory::default();
    if let Some(bootstrap) = directory.0.plan(&settings, &config.nodes, encoding) {
        StateMachine::apply(&mut directory, (Vec::new(), bootstrap));
    }

    let mut table = Arc::unwrap_or_clone(directory.0);
    table.layout = Some(layout);
    if layout == Layout::Ranges {
        Arc::make_mut(&mut table.ranges).insert(Bytes::new(), FIRST_SHARD);
    }
    table
}

/// The records of a replica whose log consists of a snapshot of this state.
fn initial_records(
    group: GroupId,
    founders: Vec<super::NodeId>,
    state: Box<dyn State>,
    end: Option<Bytes>,
    config: &Config,
) -> Result<Vec<Stored>, Unreadable> {
    let mut replicated = ReplicatedState::new(state);
    replicated.range.restore_up_to(end);
    let snapshot = replicated.snapshot()?;
    let chunks =
        snapshot.chunks(config.settings.piece_bytes).map(|chunk| snapshot.slice_ref(chunk)).collect();
    Ok(records_of_snapshot(group, founders, chunks))
}

/// Writes the records of restored replicas that have not started.
pub(super) fn checkpoint(restored: &BTreeMap<GroupId, Replica>, record: &mut dyn FnMut(Record)) {
    if restored.is_empty() {
        return;
    }

    for (&group, Replica { founders, log, .. }) in restored {
        let chunks = log.snapshot.as_ref().map_or_default(|snapshot| snapshot.parts().to_vec());
        for stored in records_of_snapshot(group, founders.clone(), chunks) {
            record(Record(stored));
        }
    }
    record(Record(Stored::Restored));
}

fn records_of_snapshot(group: GroupId, founders: Vec<super::NodeId>, chunks: Vec<Bytes>) -> Vec<Stored> {
    let vote = quorate_raft::Record::Vote { term: SNAPSHOT_ENTRY.term, vote: None };
    let mut records = vec![Stored::Created { group, generation: 0, founders }, Stored::Raft(group, vote)];
    for record in snapshot_records(SNAPSHOT_ENTRY, chunks) {
        records.push(Stored::Raft(group, record));
    }
    records
}

impl Image {
    /// The Raft log of each replica.
    pub(crate) fn into_logs(self) -> impl Iterator<Item = (GroupId, quorate_raft::Image)> {
        self.replicas.into_iter().chain(self.restored).map(|(group, replica)| (group, replica.log))
    }
}
