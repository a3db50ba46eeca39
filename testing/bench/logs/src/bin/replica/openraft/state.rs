//! The state machine, which counts commands.

use core::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::io;

use futures_util::{Stream, StreamExt as _};
use openraft::{
    EntryPayload, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StoredMembership,
    storage::{EntryResponder, RaftStateMachine},
    type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
};

use super::Types;
use crate::load::SNAPSHOTS;

pub(super) struct Counter {
    /// Readers use it directly, without a call into the task of the state machine.
    count: &'static AtomicU64,
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    snapshot: Option<SnapshotOf<Types, u64>>,
}

pub(super) struct Builder(SnapshotOf<Types, u64>);

impl Counter {
    pub(super) fn new(count: &'static AtomicU64) -> Self {
        Self { count, applied: None, membership: StoredMembership::default(), snapshot: None }
    }
}

impl RaftStateMachine<Types> for Counter {
    type SnapshotData = u64;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin,
    {
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            self.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Normal(_) => self.count.store(self.count.load(Relaxed) + 1, Relaxed),
                EntryPayload::Membership(new) => self.membership = StoredMembership::new(self.applied, new),
                EntryPayload::Blank => {}
            }
            if let Some(responder) = responder {
                responder.send(self.count.load(Relaxed));
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        SNAPSHOTS.fetch_add(1, Relaxed);
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        let snapshot = Snapshot { meta, snapshot: self.count.load(Relaxed) };
        self.snapshot = Some(snapshot.clone());
        Builder(snapshot)
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, _: u64) -> io::Result<()> {
        Err(io::Error::other("a follower needed a snapshot"))
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, u64>>> {
        Ok(self.snapshot.clone())
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = u64;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, u64>> {
        Ok(self.0.clone())
    }
}
