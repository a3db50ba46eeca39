//! Removes the values by position from a node, once all members run 0.3.
//!
//! From then on, a node writes names: see [`Format::Migrated`]. Each node then replaces its own snapshot, log entries, replies
//! and archive, without coordination, since every stored value says which encoding it has. No progress is recorded: after a
//! crash, the node finds what is left. It also begins again for a value that arrives later, such as a command that was in
//! flight, or the snapshot of a leader that has not migrated yet.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::Time;
use quorate_raft::{Entry, Image, Index};

use crate::{
    Encoding, Query, Replicated, cluster_encoding::Format, compaction::deliverable,
    named_envelope::format_of_entry, persistent::StateKind, protocol::Protocol, snapshot::format_of_snapshot,
};

const PAUSE_MAX: Duration = Duration::from_hours(1);

#[derive(Clone, Debug, Default)]
pub(crate) struct Migration {
    /// Whether there may be a value by position. Otherwise, a step does nothing else for the migration.
    pub(crate) is_needed: bool,
    /// The latest entry by position.
    last_entry: Index,
    /// The index after the latest snapshot by position. Raft replaces a snapshot only by a later one.
    after_snapshot: Index,
    /// Whether the database has replies by position, or its archive has such entries.
    in_database: bool,

    attempt: Option<Attempt>,
    /// How far the node had got at the latest attempt. Another one would have the same result.
    attempted_at: Index,
    first_ended_at: Option<Time>,
    paused_until: Option<Time>,
}

#[derive(Clone, Copy, Debug)]
struct Attempt {
    /// The index that Raft's snapshot must reach.
    upto: Index,
    awaits_database: bool,
}

impl Migration {
    pub(crate) fn recovered(image: &Image, kind: &StateKind) -> Self {
        let mut migration = Self::default();
        migration.on_entries(image.base.index.next(), image.entries.iter());
        migration.on_database(kind.started_with_positions());
        if let Some(snapshot) = &image.snapshot {
            migration.on_snapshot(kind, snapshot.last.index, snapshot.parts());
        }
        migration
    }

    #[inline]
    pub(crate) fn on_entries<'a>(&mut self, first: Index, entries: impl Iterator<Item = &'a Entry>) {
        for (entry, index) in entries.zip(first.0..) {
            if entry.payload.data().is_some_and(|payload| format_of_entry(payload) == Format::Positions) {
                self.last_entry = self.last_entry.max(Index(index));
                self.is_needed = true;
            }
        }
    }

    pub(crate) fn on_snapshot(&mut self, kind: &StateKind, last: Index, parts: &[Bytes]) {
        // The marker of a database has no values.
        if !kind.is_database() && format_of_snapshot(parts) == Format::Positions {
            self.after_snapshot = self.after_snapshot.max(last.next());
            self.is_needed = true;
        }
    }

    /// The database has reported what it has on disk.
    pub(crate) const fn on_database(&mut self, has_positions: bool) {
        self.in_database = has_positions;
        self.is_needed |= has_positions;
        if let Some(attempt) = &mut self.attempt {
            attempt.awaits_database = false;
        }
    }

    /// The next attempt follows after a pause, not immediately.
    pub(crate) const fn on_compaction_rejected(&mut self) {
        if let Some(attempt) = &mut self.attempt {
            attempt.upto = Index::ZERO;
        }
    }

    /// The index up to which the current attempt wants the log compacted.
    #[inline]
    pub(crate) fn wanted_compaction(&self) -> Option<Index> {
        self.attempt.map(|attempt| attempt.upto)
    }

    #[inline]
    pub(crate) const fn deadline(&self) -> Option<Time> {
        if self.is_needed { self.paused_until } else { None }
    }

    pub(crate) const fn is_running(&self) -> bool {
        self.attempt.is_some()
    }

    /// The log must be compacted up to here, by a snapshot with names.
    fn upto(&self) -> Index {
        self.last_entry.max(self.after_snapshot)
    }

    /// Values that only positions can store would cause one snapshot after the other, so the pauses double. The second attempt
    /// has none: it is usually for the commands that were in flight during the first.
    fn end_attempt(&mut self, now: Time) {
        let first_ended_at = *self.first_ended_at.get_or_insert(now);
        self.paused_until = Some(now + now.since(first_ended_at).min(PAUSE_MAX));
        self.attempt = None;
    }
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    /// Whether this node writes values by position, or has one that a checkpoint would keep.
    #[inline]
    pub(crate) fn has_positions(&self) -> bool {
        let writes_them =
            self.format() == Some(Format::Positions) && !self.may_have_migrated(Format::Positions);
        writes_them || (self.migration.is_needed && self.stores_positions())
    }

    fn stores_positions(&self) -> bool {
        self.migration.in_database || self.raft.status().first <= self.migration.upto()
    }

    /// Called whenever the migration may be able to continue.
    #[inline]
    pub(crate) fn migrate(&mut self, now: Time) {
        if S::ENCODING == Encoding::Names && self.migration.is_needed {
            self.advance_migration(now);
        }
    }

    #[cold]
    fn advance_migration(&mut self, now: Time) {
        let status = self.raft.status();
        let migration = &mut self.migration;

        // An entry that was not committed at the start may have been truncated since.
        migration.last_entry = migration.last_entry.min(status.last.index);

        if let Some(Attempt { upto, awaits_database }) = migration.attempt {
            if status.snapshot.index < upto || awaits_database || self.snapshots.is_compacting() {
                return;
            }
            migration.end_attempt(now);
        }
        if migration.paused_until.is_some_and(|until| until <= now) {
            migration.paused_until = None;
        }
        if !self.is_upgraded() || self.is_broken() {
            return;
        }

        // A follower that lacks one of the trailing entries would need the whole state instead.
        let upto = self.migration.upto();
        if upto <= status.snapshot.index && self.is_replicated(upto) {
            self.raft.trim_log(upto);
        }

        if !self.stores_positions() && !self.snapshots.is_compacting() {
            self.migration.is_needed = false;
        } else if self.migration.paused_until.is_none() {
            self.attempt_migration();
        }
    }

    fn attempt_migration(&mut self) {
        let status = self.raft.status();
        let upto = self.migration.upto();
        let has_work = status.snapshot.index < upto || self.migration.in_database;

        // The next batches may have entries by position too.
        if status.delivered < deliverable(&self.raft) {
            return;
        }

        // A database does its tasks before the entries that wait for it. It can also be ahead of the log.
        let mut reached = status.delivered;
        if self.kind.is_database() {
            reached = reached.min(self.progress.upto);
        }
        if !has_work || reached < upto || reached <= self.migration.attempted_at {
            return;
        }

        if self.kind.is_database() {
            // A marker removes the entries before it, and a follower that is behind the log catches up from the archive.
            let base = Index(status.first.0 - 1);
            if !self.is_replicated(upto.max(base)) {
                return;
            }
            self.kind.migrate_database();
        }

        self.migration.attempted_at = reached;
        self.migration.attempt = Some(Attempt { upto, awaits_database: self.kind.is_database() });
        self.write_snapshot_if_due();
    }

    /// Whether all other members have the log up to here. Only a leader knows of one that does not.
    fn is_replicated(&self, index: Index) -> bool {
        self.raft.progress().all(|peer| index <= peer.matched)
    }
}
