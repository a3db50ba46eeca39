//! The rules for a `RaftNode` whose state is in a database. They fit any database, transport and event loop.
//! `raft/docs/database.md` explains them, and has a copy of this code.

use std::time::Duration;

use quorate_raft::{
    Builder, Bytes, ClusterId, Command, Entries, Event, Image, Index, Message, RaftNode, Role, Seed, Stage,
    Time,
};

pub(crate) type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The leader keeps no log for a follower that has not responded for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

pub(crate) trait Database {
    type Fetch: Fetch;

    /// The id that was stored with the data, if any. A checkpoint includes it.
    fn cluster(&self) -> Option<ClusterId>;
    /// Stores the id in a transaction.
    fn set_cluster(&mut self, cluster: ClusterId) -> Result<()>;
    /// The index that was stored with the data, or zero if the database is new.
    fn applied(&self) -> Index;
    /// Applies the proposals, which may be none, and stores `applied` in the same transaction.
    fn apply(&mut self, proposals: &[&Bytes], applied: Index) -> Result<()>;
    /// Makes all transactions durable, including those of an earlier process.
    fn sync(&mut self) -> Result<()>;
    /// Atomically and durably replaces the whole database by the checkpoint of a complete fetch.
    fn replace(&mut self, fetch: Self::Fetch) -> Result<()>;
}

/// A download of another node's checkpoint, in the background. Dropping it cancels it and deletes its files.
pub(crate) trait Fetch {
    fn state(&mut self) -> FetchState;
}

/// An index here is the checkpoint's applied index.
#[derive(Clone, Copy, Debug)]
pub(crate) enum FetchState {
    Connecting,
    Receiving(Index),
    /// The checkpoint is verified and synced.
    Complete(Index),
    Failed,
}

/// After an error from any of its methods, the node must stop.
pub(crate) struct Replica<D: Database> {
    pub(crate) database: D,
    fetch: Option<D::Fetch>,
    /// The highest index of a snapshot that a leader has sent.
    needed: Index,
    /// By how many bytes the log may grow while a compaction is postponed.
    growth_max: usize,
    /// While a compaction is postponed, the size of the log at which that ends.
    compact_at_bytes: Option<usize>,
}

impl<D: Database> Replica<D> {
    /// Call this instead of `Builder::start`, with the image of the write-ahead log (WAL).
    pub(crate) fn start(
        database: D,
        builder: Builder,
        image: Image,
        seed: Seed,
        now: Time,
    ) -> Result<(Self, RaftNode)> {
        // The database may be from an earlier cluster, so this node would skip the entries of the new one.
        if image == Image::default() && database.applied() > Index::ZERO {
            return Err(
                "the WAL is lost, but the database is not: move it aside, and replace this node".into()
            );
        }

        let mut growth_max = 0;
        let builder = builder.configure(|config| {
            config.applied = Index::ZERO; // a fetched database says nothing about this node's log
            growth_max = config.log_bytes_max / 3;
        });
        let raft = builder.start(image, seed, now)?;

        let replica = Self { database, fetch: None, needed: Index::ZERO, growth_max, compact_at_bytes: None };
        replica.check_cluster(&raft)?;
        replica.require(raft.status().snapshot.index)?;
        Ok((replica, raft))
    }

    /// Whether Raft may receive this message. Drop it otherwise: the leader retransmits it. `start_fetch`
    /// asks the message's sender for a new checkpoint.
    pub(crate) fn admits(
        &mut self,
        raft: &RaftNode,
        message: &Message,
        start_fetch: impl FnOnce() -> D::Fetch,
    ) -> Result<bool> {
        let Some(needed) = message.snapshot_index() else { return Ok(true) };

        // Raft drops a message for another WAL or cluster, so that must not replace the database either.
        let identity = raft.identity();
        let is_foreign = identity.stage >= Stage::Pledged && message.envelope.cluster != identity.cluster;
        if is_foreign || message.envelope.to != identity.own.wal {
            return Ok(true);
        }

        if self.database.applied() < needed {
            self.continue_fetch(needed, start_fetch)?;
        }
        if self.database.applied() < needed {
            return Ok(false);
        }

        self.require_cluster(message.envelope.cluster)?;
        self.database.sync()?; // Raft is about to discard its log
        Ok(true)
    }

    /// Call this for every event, before you act on it yourself. Submit the command that it returns.
    pub(crate) fn handle(&mut self, raft: &RaftNode, now: Time, event: &Event) -> Result<Option<Command>> {
        self.check_cluster(raft)?;

        // A leader's log has every committed entry. This one would skip the writes that it acknowledges.
        if raft.role() == Role::Leader && self.database.applied() > raft.status().last.index {
            return Err("the database is ahead of the leader's log, so it is from another cluster".into());
        }

        // A database without an id may be from another cluster. It stays unchanged until the log has reached it.
        if self.database.cluster().is_none()
            && raft.status().delivered >= self.database.applied().max(Index(1))
        {
            self.database.set_cluster(raft.identity().cluster)?;
        }

        match event {
            Event::Committed { first, entries } => self.apply(*first, entries)?,
            Event::Restore { snapshot } => self.require(snapshot.last.index)?,
            Event::Removed => self.fetch = None,
            _ => {}
        }

        if matches!(event, Event::SnapshotNeeded { .. }) || self.compact_at_bytes.is_some() {
            return self.compact(raft, now);
        }
        Ok(None)
    }

    fn continue_fetch(&mut self, needed: Index, start_fetch: impl FnOnce() -> D::Fetch) -> Result<()> {
        self.needed = self.needed.max(needed);
        if let Some(mut fetch) = self.fetch.take() {
            match fetch.state() {
                FetchState::Connecting => self.fetch = Some(fetch),
                FetchState::Receiving(index) if index >= needed => self.fetch = Some(fetch),
                FetchState::Complete(index) if index >= needed => {
                    self.database.replace(fetch)?;
                    return self.require(index);
                }
                _ => {} // it has failed, or its checkpoint is too old
            }
        }

        if self.fetch.is_none() {
            self.fetch = Some(start_fetch());
        }
        Ok(())
    }

    /// Skips the entries that the database has from a fetch, or from before a restart.
    fn apply(&mut self, first: Index, entries: &Entries) -> Result<()> {
        let before = first.previous();
        let last = before.plus(entries.len() as u64);
        self.require(before)?;

        if self.database.applied() < last {
            let skipped = usize::try_from(self.database.applied().distance_from(before))?;
            let proposals: Vec<_> = entries.iter().skip(skipped).filter_map(|it| it.payload.data()).collect();
            self.database.apply(&proposals, last)?;
            self.require(last)?;
        }
        if self.database.applied() >= self.needed {
            self.fetch = None; // the log has made it unnecessary
        }
        Ok(())
    }

    /// Postpones the compaction while a follower fetches, because it will need the log after its checkpoint.
    fn compact(&mut self, raft: &RaftNode, now: Time) -> Result<Option<Command>> {
        let log_bytes = raft.status().log_bytes;
        let compact_at_bytes = *self.compact_at_bytes.get_or_insert(log_bytes + self.growth_max);
        let has_capacity = log_bytes < compact_at_bytes && !raft.needs_snapshot();

        let is_recent = |contact| now.since(contact) < SILENCE_MAX;
        let mut fetching = raft.progress().filter(|peer| peer.is_receiving_snapshot);
        if has_capacity && fetching.any(|peer| peer.last_contact.is_some_and(is_recent)) {
            return Ok(None);
        }

        self.compact_at_bytes = None;
        self.database.sync()?; // Raft is about to discard its log
        let upto = raft.status().delivered.min(self.database.applied());
        Ok(Some(Command::Compact { upto, state: Bytes::new() }))
    }

    /// A new WAL learns its cluster later, possibly after its node has fetched a database.
    fn check_cluster(&self, raft: &RaftNode) -> Result<()> {
        let identity = raft.identity();
        if identity.stage >= Stage::Pledged {
            self.require_cluster(identity.cluster)?;
        }
        Ok(())
    }

    /// With another cluster's database, the node would skip entries that it has never applied.
    fn require_cluster(&self, cluster: ClusterId) -> Result<()> {
        if let Some(stored) = self.database.cluster()
            && stored != cluster
        {
            let remedy = "check both paths, or move both aside and replace this node";
            return Err(format!(
                "the database belongs to cluster {stored}, but the WAL to {cluster}: {remedy}"
            )
            .into());
        }
        Ok(())
    }

    /// Fails if the database lacks entries that Raft will not deliver again.
    fn require(&self, index: Index) -> Result<()> {
        let applied = self.database.applied();
        if applied < index {
            return Err(format!("the database ends at index {applied}, but must have reached {index}").into());
        }
        Ok(())
    }
}
