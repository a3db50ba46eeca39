//! The two kinds of state, and all that a node asks of either.

use alloc::boxed::Box;
use core::convert::Infallible;

use quorate_machine::{Effect, NodeId, Time};
use quorate_raft::{Index, LogId};

use super::{
    StreamCounters, Task, message::StreamMessage, receiver::Receiver, sender::Sender, settings::Settings,
    task::Effects,
};
use crate::{Command, Config, Unreadable};

/// Where a node's state is.
#[derive(Clone, Debug)]
pub enum StateKind {
    /// In memory. Raft's snapshot holds all of it.
    Memory,
    /// In a database. Raft's snapshot is only a marker, and snapshot streams carry the data.
    Database(Box<DatabaseState>),
}

/// What a node knows about its database, with its two ends of snapshot streams.
#[derive(Clone, Debug)]
pub struct DatabaseState {
    settings: Settings,
    /// The last applied entry at the start.
    pub(super) recovered: LogId,
    started_with_positions: bool,
    /// The database has synced up to this index.
    pub(super) synced: Index,
    pub(super) is_syncing: bool,
    /// Whether the WAL has a record of this node. Until then the database stays empty, since a start rejects
    /// one without a WAL.
    pub(super) has_wal: bool,
    /// When a leader's database counts as hung, unless it reports a result before.
    pub(super) hung_at: Option<Time>,
    /// The limit on acknowledgements that Raft has been given.
    pub(super) acknowledged_max: Option<Index>,
    pub(super) sender: Sender,
    pub(super) receiver: Receiver,
    pub(super) effects: Effects,
    pub(super) counters: StreamCounters,
    /// A follower that needs a snapshot, and why a row of it cannot be sent.
    pub(super) unsent_row: Option<(NodeId, Unreadable)>,
}

impl DatabaseState {
    /// Takes the messages for other nodes and the tasks for the applier.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = Effect<StreamMessage, Infallible, Task>> {
        self.effects.drain()
    }
}

impl StateKind {
    pub(super) fn database(
        config: &Config,
        recovered: LogId,
        synced: Index,
        has_wal: bool,
        started_with_positions: bool,
    ) -> Self {
        Self::Database(Box::new(DatabaseState {
            settings: config.persistent,
            recovered,
            started_with_positions,
            synced,
            is_syncing: false,
            has_wal,
            hung_at: None,
            acknowledged_max: None,
            sender: Sender::new(config),
            receiver: Receiver::new(config),
            effects: Effects::new(),
            counters: StreamCounters::default(),
            unsent_row: None,
        }))
    }

    pub(crate) fn row_error(&self) -> Option<&Unreadable> {
        let Self::Database(database) = self else { return None };
        database.unsent_row.as_ref().map(|(_, why)| why)
    }

    pub(crate) const fn is_database(&self) -> bool {
        matches!(self, Self::Database(_))
    }

    /// Only a database has sessions of its own, and only a state in memory has a snapshot for callers.
    #[inline]
    pub(crate) const fn supports<C, Q>(&self, command: &Command<C, Q>) -> bool {
        match self {
            Self::Memory => !matches!(command, Command::OpenSession | Command::WriteOnce { .. }),
            Self::Database(_) => !matches!(command, Command::Snapshot),
        }
    }

    /// The last entry whose effect is in the state of a node that is being recovered.
    pub(crate) fn applied_at_start(&self, config: &Config) -> Index {
        let Self::Database(database) = self else { return config.raft.applied };
        database.synced
    }

    pub(crate) fn started_with_positions(&self) -> bool {
        matches!(self, Self::Database(database) if database.started_with_positions)
    }

    pub(crate) fn migrate_database(&mut self) {
        if let Self::Database(database) = self {
            database.effects.emit(Task::Migrate);
        }
    }

    pub(crate) fn sessions_max(&self) -> u32 {
        let Self::Database(database) = self else { return 0 };
        database.settings.sessions_max
    }

    /// How many bytes of log a compaction leaves, so that a follower that lags by less needs no snapshot stream.
    pub(crate) fn trailing_log_bytes(&self) -> u64 {
        let Self::Database(database) = self else { return 0 };
        database.settings.trailing_log_bytes
    }

    pub(crate) fn stream_counters(&self) -> Option<StreamCounters> {
        let Self::Database(database) = self else { return None };
        let opened = database.sender.opened();
        Some(StreamCounters { opened, bytes_received: database.receiver.bytes(), ..database.counters })
    }

    pub(crate) fn streams_to(&self, follower: NodeId) -> bool {
        matches!(self, Self::Database(database) if database.sender.streams_to(follower))
    }

    #[inline]
    pub(crate) fn deadline(&self) -> Option<Time> {
        let Self::Database(database) = self else { return None };
        [database.sender.deadline(), database.receiver.deadline(), database.hung_at]
            .into_iter()
            .flatten()
            .min()
    }

    pub(crate) fn on_start_durable(&mut self) {
        if let Self::Database(database) = self {
            database.has_wal = true;
        }
    }

    /// The applier has reported a result, so it does not hang.
    pub(crate) fn on_result(&mut self) {
        if let Self::Database(database) = self {
            database.hung_at = None;
        }
    }
}
