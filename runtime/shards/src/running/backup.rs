//! Reads whole shards, and takes and restores backups.

use std::{
    collections::BTreeSet,
    io::{self, Read, Write},
    path::Path,
    sync::Arc,
};

use quorate_host::{Durable as _, Folder, Identity, Postcard, Seed, Tag, Ticket, Time, begin_from};
use quorate_journal::{Journal, restore};
use quorate_service::private_file::PrivateFile;

use super::{Config, Shards, StartError, decode_single_reply};
use crate::{
    Backup, BackupError, Error, Part,
    backup::take::{Fetch, cancellable_backup},
    export::{Action, Description, Query, Step},
    id::FIRST_SHARD,
    machine::{self, Command, Node, Reply},
    state::decode_state,
};

/// A copy of one shard, from [`Shards::read_part`].
#[doc(alias = "ShardCopy")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartCopy<S> {
    /// The shard's state.
    pub state: S,
    /// The bytes of the first key after its range. `None` for the last range, and if keys are hashed.
    pub end: Option<Vec<u8>>,
    /// The id of the next shard of a scan. `None` for the last one.
    pub next: Option<u32>,
}

impl<S: Part> Shards<S> {
    /// Copies the state of one shard. Writes continue meanwhile.
    ///
    /// The state includes every write and transaction that returned before this call. To scan all keys, start
    /// with shard 1 and follow [`PartCopy::next`]: that visits each key once, even during splits and moves,
    /// and visits ranges in key order. A range scan starts at the shard that [`part_of`](Self::part_of)
    /// gives, and stops once [`PartCopy::end`] is past its last key.
    ///
    /// **Each shard is read at a different moment**, so a scan can see a transaction in one shard and miss it
    /// in another. For a consistent view, read a [backup](Self::save_backup).
    ///
    /// ```no_run
    /// # use quorate_shards::{Error, Part, Shards};
    /// # async fn scan<S: Part>(shards: Shards<S>) -> Result<(), Error> {
    /// let mut next = Some(1);
    /// while let Some(part) = next {
    ///     let copy = shards.read_part(part).await?;
    ///     let state: S = copy.state;
    ///     next = copy.next;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Error::Unavailable`] if the shard has no leader, or is splitting for longer than the call timeout.
    /// [`Error::Invalid`] if there is no such shard.
    #[doc(alias("scan", "export", "read_shard"))]
    pub async fn read_part(&self, part: u32) -> Result<PartCopy<S>, Error> {
        let copy = self.describe(part, Query::Copy).await?;
        let mut fetch = Fetch::new(part, copy.call, &copy);
        let mut bytes = Vec::new();
        while let Some(chunk) = fetch.next(&mut |commands| self.call_all(commands)).await? {
            bytes.extend_from_slice(&chunk);
        }

        // If this fails, the copy expires.
        let _ = self.call(fetch.command(Action::EndRead), Error::Stopped).await;
        let state = decode_state(&bytes).map_err(|why| Error::NoReply(why.to_string()))?;
        Ok(PartCopy { state, end: copy.end.map(Vec::from), next: copy.next })
    }

    /// Saves a backup of the whole cluster: the state of all shards **at one moment** during this call.
    ///
    /// It has every write that returned before this call, and each transaction completely or not at all.
    /// Splits and moves may be in progress. All shards must be available.
    ///
    /// Writes pause until running transactions have finished and each leader has cloned its shards, for at
    /// most half of [`call_timeout`](crate::Settings::call_timeout). Reads continue. The leaders keep the
    /// clones in memory while this node streams them to the file, which blocks the calling task. Dropping the
    /// future cancels the backup.
    ///
    /// On Unix, only its owner can read the file. An existing one is replaced atomically, once the new one is
    /// complete and synced.
    ///
    /// ```no_run
    /// # use quorate_shards::{Backup, Config, Part, Shards, block_on};
    /// # fn example<S: Part>(shards: Shards<S>, config: Config) -> Result<(), Box<dyn std::error::Error>> {
    /// block_on(shards.save_backup("friday.backup"))?;
    /// // Later, on each node of a new cluster:
    /// let backup = Backup::read_from(std::fs::File::open("friday.backup")?)?;
    /// let shards = Shards::<S>::start_from(backup, config)?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`BackupError`], including when `path` is a link or a device.
    pub async fn save_backup(&self, path: impl AsRef<Path>) -> Result<(), BackupError> {
        let output = PrivateFile::create(path.as_ref()).map_err(BackupError::Output)?;
        self.backup(output.file()).await?;
        output.finish().map_err(BackupError::Output)
    }

    /// Like [`save_backup`](Self::save_backup), but writes the backup to a socket or another stream.
    ///
    /// # Errors
    /// [`BackupError`]. What was written is then incomplete, and [`Backup`] rejects it.
    pub async fn backup(&self, to: impl Write) -> Result<(), BackupError> {
        let _only_one = self.backups.lock().await;
        let status = self.status_with_shard(FIRST_SHARD).await;
        let status = status.map_err(|source| BackupError::Node { part: FIRST_SHARD, source })?;

        // No caller has tag 0, so the result is dropped. A node that has stopped cannot end its backup.
        let on_cancel = |command| _ = self.handle.answer(Tag(0), command);
        let execute = |commands| self.call_all(commands);
        let id = Seed::random().number();
        let result = cancellable_backup(&self.cluster, id, &status, execute, on_cancel, to).await;

        match &result {
            Ok(()) => tracing::info!(node = self.id, "backup written"),
            Err(error) => tracing::warn!(node = self.id, %error, "backup failed"),
        }
        result
    }

    /// Restores a backup into an empty data directory, and starts an initial member of a new cluster from it.
    ///
    /// Start all initial members with the same backup, list of nodes and [`copies`](crate::Settings::copies):
    /// they reject each other otherwise, as they reject the nodes of the old cluster. The number of nodes may
    /// differ from that of the old cluster. The layout comes from the backup. The cluster starts once all of them
    /// run, without [`new_cluster`](Self::new_cluster).
    ///
    /// Once this has returned a node, use [`start`](Self::start). After an error or a crash, call this again;
    /// [`BackupError::NotNew`] then means that the restore was complete. If you restore one backup twice,
    /// give each cluster its own name.
    ///
    /// # Errors
    /// [`StartError::Backup`], and those of [`start`](Self::start). Existing data is never overwritten.
    #[doc(alias = "restore")]
    #[allow(clippy::needless_pass_by_value, reason = "the same signature as `start`")]
    pub fn start_from(backup: Backup<impl Read>, config: Config) -> Result<Self, StartError> {
        Self::start_after(&config, |config, machine| restore_data_directory::<S>(backup, config, machine))
    }

    /// Sends a query to the leader of a shard, and returns its description of the shard.
    pub(super) async fn describe(&self, shard: u32, query: Query) -> Result<Description, Error> {
        let is_known = self.handle.inspect(move |node, _| node.has_part(shard)).await;
        if is_known != Ok(true) {
            self.status_with_shard(shard).await?;
        }

        let replies = self.call(Command::export(shard, Step::Leader(query)), Error::Stopped).await?;
        decode_single_reply(&replies)
    }

    /// Submits all commands before it waits for the first result.
    async fn call_all(&self, commands: Vec<Command>) -> Vec<Result<Vec<Reply>, Error>> {
        let mut calls = Vec::new();
        for command in commands {
            calls.push(self.submit(command).await);
        }

        let mut results = Vec::new();
        for call in calls {
            results.push(call.await.unwrap_or(Err(Error::Stopped)));
        }
        results
    }
}

/// Writes the backup into a new data directory, as the first records of the node's write-ahead log.
fn restore_data_directory<S: Part>(
    backup: Backup<impl Read>,
    config: &Config,
    machine: &machine::Config,
) -> Result<(), BackupError> {
    if backup.unread_parts().is_none() {
        return Err(BackupError::PartlyRead);
    }
    if config.is_joining || !restore::begin::<BackupError>(&config.data)? {
        return Err(BackupError::NotNew { path: config.data.clone() });
    }

    let founders: BTreeSet<_> = machine.nodes.keys().copied().collect();
    let identity = Identity { cluster: config.cluster.clone(), node: config.id };
    let folder = Arc::new(Folder::open_for(&config.data, identity, &founders)?);
    restore::check_begun(&folder)?;
    let recover = |image| Node::recover(machine.clone(), image, Seed::random(), Time::ZERO);
    let limits = quorate_journal::Limits::default();
    let (_, mut journal, _) = Journal::open::<Node, Postcard>(Arc::clone(&folder), limits, recover, |_| {})?;

    let mut tickets = (1..).map(Ticket);
    let write = |record| journal.persist::<_, Postcard>(tickets.next(), record).map_err(io::Error::other);
    let fingerprint = machine::restore::<S>(backup, machine, write);

    // The journal is finished even after an error, so that the directory is unlocked for the next attempt.
    let finished = journal.finish().map_err(io::Error::other);
    let fingerprint = fingerprint?;
    begin_from(&folder, &founders, [&fingerprint[..]])?;
    finished?;

    restore::finish(&folder)?;
    tracing::info!(node = config.id.0, "backup restored");
    Ok(())
}
