//! Fills the data directory of a new node, as if the cluster had been bootstrapped with a snapshot.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use quorate_host::begin_from;
use quorate_journal::{Folder, Journal, Limits, ReadOnlyFolder, restore};
use quorate_machine::{NodeId, Seed, Ticket, Time};
use quorate_raft::{Builder, Identity, Image, Index, LogId, RaftNode, Record, Stage, Term};
use quorate_replica::checks::first_records;
use quorate_wire::Postcard;

use super::{Backup, BackupError};
use crate::Config;

/// Where the log of a new cluster begins: after a first entry that the backup stands for.
const FIRST: LogId = LogId { term: Term(1), index: Index(1) };

/// Rejects a data directory with an incomplete restore.
pub(crate) fn check_complete(data: &Path) -> Result<(), BackupError> {
    if restore::is_interrupted(data) {
        return Err(BackupError::Interrupted { path: data.to_owned() });
    }
    Ok(())
}

impl Backup {
    pub(super) fn bootstrap(&self, config: &Config) -> Result<(), BackupError> {
        let raft = &config.replica.raft;
        let founders = raft.voters.ids().iter().copied().collect();
        let bytes = self.parts.iter().map(bytes::Bytes::len).max().unwrap_or(0);
        if bytes > raft.snapshot_part_bytes_max {
            return Err(BackupError::PartTooLong { bytes });
        }

        let identity = config.identity();
        let not_new = || BackupError::NotNew { path: config.data.clone() };
        if !raft.voters.contains(identity.node) {
            return Err(not_new());
        }

        let has_begun = restore::begin::<BackupError>(&config.data)?;
        if !has_begun {
            return if self.is_already_restored(config, &founders) { Ok(()) } else { Err(not_new()) };
        }

        let folder = Arc::new(Folder::open_for(&config.data, identity, &founders)?);
        restore::check_begun(&folder)?;
        let backup = begin_from(&folder, &founders, self.parts.iter().map(|part| &part[..]))?;
        let records = first_records(raft, FIRST, self.parts.clone(), backup, &Seed::random());
        write_records(&folder, config, records)?;
        Ok(restore::finish(&folder)?)
    }

    /// Whether an earlier attempt has written this backup for this node, and nothing has followed it in the
    /// log. The node then starts from these files. They are not rewritten, because it may have voted.
    fn is_already_restored(&self, config: &Config, founders: &BTreeSet<NodeId>) -> bool {
        let Ok(Some(folder)) = ReadOnlyFolder::open(&config.data) else { return false };
        let Ok((disk, _)) = folder.read_image::<RaftNode, Postcard>() else { return false };
        *folder.identity() == config.identity()
            && Folder::founders(&config.data).is_ok_and(|found| found.as_ref() == Some(founders))
            && disk.last() == FIRST.index
            && disk.snapshot.is_some_and(|snapshot| snapshot.parts() == self.parts)
    }
}

/// Appends records to the log of a node that has not run yet, durably.
pub(crate) fn write_records(
    folder: &Arc<Folder>,
    config: &Config,
    records: impl IntoIterator<Item = Record>,
) -> Result<(), BackupError> {
    let mut earlier = None;
    let recover = |image: Image| {
        earlier.clone_from(&image.identity);
        Builder::from(config.replica.raft.clone()).start(image, Seed::random(), Time::ZERO)
    };
    let mut limits = Limits::default();
    limits.record_bytes_max = limits.record_bytes_max.max(config.host.record_bytes_max);
    let (_, mut journal, _) =
        Journal::open::<RaftNode, Postcard>(Arc::clone(folder), limits, recover, |_| {})?;

    for (mut record, ticket) in records.into_iter().zip(1..) {
        // A log keeps the id from an interrupted attempt.
        if let Record::Identity(identity) = &mut record
            && let Some(earlier) = &earlier
        {
            let is_restored = identity.stage == Stage::Restored;
            *identity =
                if is_restored { Identity { own: earlier.own, ..identity.clone() } } else { earlier.clone() };
        }
        journal.persist::<_, Postcard>(Some(Ticket(ticket)), record)?;
    }
    Ok(journal.finish()?)
}
