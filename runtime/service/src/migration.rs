//! Completes the replica's migration from positions to names with a checkpoint, and reports it.

use quorate_replica::{Encoding, Query, Replicated, detached::Detached};

/// What the node has on disk. A compaction leaves the old entries in the write-ahead log (WAL) until the next checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disk {
    HasPositions,
    /// The checkpoint that removes the last of them is being written.
    Checkpointing,
    HasNone,
}

pub(crate) struct Migration {
    /// The node's id, for the log.
    id: u64,
    disk: Disk,
    has_started: bool,
    /// Whether the node is replacing values, or needs a checkpoint for that.
    is_running: bool,
}

impl Migration {
    pub(crate) const fn new(id: u64) -> Self {
        Self { id, disk: Disk::HasNone, has_started: false, is_running: false }
    }

    pub(crate) fn has_positions<S: Replicated, Q: Query<S::State>>(&self, node: &Detached<S, Q>) -> bool {
        // The replay of a long log compacts it before the first turn.
        let had_them_at_start = !self.has_started && node.started_with_positions();
        self.disk != Disk::HasNone || node.has_positions() || had_them_at_start
    }

    /// A graceful shutdown waits while this is true.
    pub(crate) const fn is_running(&self) -> bool {
        self.is_running
    }

    pub(crate) fn on_turn<S: Replicated, Q: Query<S::State>>(&mut self, node: &Detached<S, Q>) {
        if self.disk == Disk::HasNone && self.has_positions(node) {
            self.disk = Disk::HasPositions;
            if S::ENCODING == Encoding::Names {
                tracing::warn!(
                    node = self.id,
                    "this node stores values by position, and migrates them to names once all members run quorate 0.3: \
                     change no stored type until every node has done so"
                );
            }
        }
        self.has_started = true;

        if node.has_positions() {
            self.disk = Disk::HasPositions;
            self.is_running = node.is_migrating();
        } else {
            self.is_running = self.disk != Disk::HasNone;
        }
    }

    /// Called after a turn, unless a checkpoint is being written.
    pub(crate) fn wants_checkpoint<S: Replicated, Q: Query<S::State>>(
        &mut self,
        node: &Detached<S, Q>,
    ) -> bool {
        match self.disk {
            Disk::HasPositions if !node.has_positions() => self.disk = Disk::Checkpointing,
            Disk::Checkpointing => {
                self.disk = Disk::HasNone;
                self.is_running = false;
                tracing::info!(
                    node = self.id,
                    "this node has migrated to names, and stores no value by position"
                );
            }
            Disk::HasPositions | Disk::HasNone => {}
        }
        self.disk == Disk::Checkpointing
    }
}
