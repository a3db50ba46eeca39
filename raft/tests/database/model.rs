//! A simulated database and its transfer. The database panics if the recipe uses it wrongly.

use std::{cell::Cell, rc::Rc, time::Duration};

use quorate_raft::{Bytes, ClusterId, Index, NodeId, Time};

use super::recipe::{self, FetchState, Result};

/// The last applied index, and a hash of all proposals up to there.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct State {
    pub(super) applied: Index,
    pub(super) hash: u64,
}

impl State {
    pub(super) fn add(&mut self, proposal: &Bytes) {
        self.hash = (self.hash ^ number_of(proposal)).wrapping_mul(0x0100_0000_01b3).rotate_left(9) ^ 1;
    }
}

/// Each proposal begins with its own number.
pub(super) fn number_of(proposal: &Bytes) -> u64 {
    u64::from_le_bytes(*proposal.first_chunk().unwrap())
}

/// A method of the database that does not do its job.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Defect {
    /// `apply` stores no index if there are no proposals.
    SkipsEmptyBatches,
    /// `replace` installs a file that lacks the checkpoint's last transaction.
    LosesLastTransaction,
}

#[derive(Default)]
pub(super) struct Database {
    pub(super) state: State,
    /// What survives a power failure.
    pub(super) synced: State,
    pub(super) cluster: Option<ClusterId>,
    pub(super) synced_cluster: Option<ClusterId>,
    pub(super) defect: Option<Defect>,
}

impl recipe::Database for Database {
    type Fetch = Fetch;

    fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    fn set_cluster(&mut self, cluster: ClusterId) -> Result<()> {
        self.cluster = Some(cluster);
        Ok(())
    }

    fn applied(&self) -> Index {
        self.state.applied
    }

    fn apply(&mut self, proposals: &[&Bytes], applied: Index) -> Result<()> {
        assert!(applied > self.state.applied, "the database already has these entries");
        if proposals.is_empty() && self.defect == Some(Defect::SkipsEmptyBatches) {
            return Ok(());
        }

        for proposal in proposals {
            self.state.add(proposal);
        }
        self.state.applied = applied;
        Ok(())
    }

    fn sync(&mut self) -> Result<()> {
        self.synced = self.state;
        self.synced_cluster = self.cluster;
        Ok(())
    }

    fn replace(&mut self, fetch: Fetch) -> Result<()> {
        let transfer = fetch.0.get();
        assert!(transfer.left.is_zero(), "the fetch is not complete");
        let checkpoint = transfer.checkpoint.unwrap();
        assert!(checkpoint.applied > self.state.applied, "the database would go back");

        self.state = checkpoint;
        self.cluster = transfer.cluster;
        if self.defect == Some(Defect::LosesLastTransaction) {
            self.state.applied = checkpoint.applied.previous();
        }
        self.sync()
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub(super) source: NodeId,
    /// Known once the source has responded.
    pub(super) checkpoint: Option<State>,
    /// The id in that checkpoint.
    pub(super) cluster: Option<ClusterId>,
    pub(super) began_at: Time,
    pub(super) advanced_at: Time,
    /// For how much longer the link must work.
    pub(super) left: Duration,
    pub(super) has_failed: bool,
}

impl Transfer {
    pub(super) fn new(source: NodeId, now: Time, takes: Duration) -> Self {
        Self {
            source,
            checkpoint: None,
            cluster: None,
            began_at: now,
            advanced_at: now,
            left: takes,
            has_failed: false,
        }
    }
}

/// The recipe owns this. The cluster advances the transfer through a weak reference.
pub(super) struct Fetch(pub(super) Rc<Cell<Transfer>>);

impl recipe::Fetch for Fetch {
    fn state(&mut self) -> FetchState {
        let transfer = self.0.get();
        match transfer.checkpoint {
            _ if transfer.has_failed => FetchState::Failed,
            None => FetchState::Connecting,
            Some(checkpoint) if transfer.left.is_zero() => FetchState::Complete(checkpoint.applied),
            Some(checkpoint) => FetchState::Receiving(checkpoint.applied),
        }
    }
}
