//! A node's snapshot, the one that is about to replace it, and how far they have replaced the messages.

use alloc::{sync::Arc, vec::Vec};

use quorate_machine::NodeId;

use super::{
    entry::{Origin, Snapshot},
    members::Members,
    record::Record,
};
use crate::VClock;

/// At most one snapshot is being written at a time, and no message is dropped unless the current one includes it.
#[derive(Clone, Debug, Hash)]
pub(super) struct Snapshots {
    /// The snapshot that is on disk.
    current: Option<Arc<Snapshot>>,
    /// The cut that the application passed for its snapshot. The snapshot also includes the membership
    /// changes that directly follow it.
    compacted: VClock<Origin>,
    /// The snapshot that is being written.
    issued: Option<Arc<Snapshot>>,
    /// Messages up to this clock have been dropped. Never beyond the current snapshot.
    base: VClock<Origin>,
}

impl Snapshots {
    pub(super) fn new(current: Option<Arc<Snapshot>>, base: VClock<Origin>) -> Self {
        let mut snapshots = Self { current, compacted: VClock::new(), issued: None, base };
        snapshots.compacted = snapshots.cut();
        snapshots
    }

    pub(super) fn current(&self) -> Option<&Arc<Snapshot>> {
        self.current.as_ref()
    }

    pub(super) fn issued(&self) -> Option<&Arc<Snapshot>> {
        self.issued.as_ref()
    }

    pub(super) fn base(&self) -> &VClock<Origin> {
        &self.base
    }

    /// The cut of the current snapshot.
    pub(super) fn cut(&self) -> VClock<Origin> {
        self.current.as_ref().map_or_else(VClock::new, |snapshot| snapshot.cut.clone())
    }

    /// The members at that cut.
    pub(super) fn members(&self, founders: &[NodeId]) -> Members {
        match &self.current {
            Some(snapshot) => snapshot.members.clone(),
            None => Members::initial(founders),
        }
    }

    /// Whether the application's state at this cut includes that of the current snapshot.
    pub(super) fn may_compact_at(&self, cut: &VClock<Origin>) -> bool {
        cut.descends(&self.compacted)
    }

    /// Notes that the record of this snapshot has been issued.
    pub(super) fn issue(&mut self, snapshot: Arc<Snapshot>) {
        debug_assert!(self.issued.is_none(), "another snapshot is being written");
        self.issued = Some(snapshot);
    }

    /// Makes the application's snapshot current, once it is on disk. `cut` is the one that the application passed.
    pub(super) fn on_compacted(&mut self, cut: VClock<Origin>, snapshot: Arc<Snapshot>) {
        self.compacted = cut;
        self.current = Some(snapshot);
        self.issued = None;
    }

    /// Makes another node's snapshot current, once it is on disk.
    pub(super) fn on_installed(&mut self, snapshot: Arc<Snapshot>) {
        self.base.meet(&snapshot.cut);
        self.current = Some(snapshot);
        self.issued = None;
    }

    /// Returns the current snapshot for the application, whose later snapshots must include all of it.
    pub(super) fn restore(&mut self) -> Option<Arc<Snapshot>> {
        self.compacted = self.cut();
        self.current.clone()
    }

    /// Raises the base to the stable messages that the current snapshot includes. Returns it if it has changed.
    pub(super) fn raise_base(&mut self, stable: &VClock<Origin>) -> Option<VClock<Origin>> {
        // The snapshot that is being written may lack these messages.
        if self.issued.is_some() {
            return None;
        }
        let current = self.current.as_ref()?;

        let mut base = stable.clone();
        base.meet(&current.cut);
        base.merge(&self.base);
        if base == self.base {
            return None;
        }

        self.base.clone_from(&base);
        Some(base)
    }

    pub(super) fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        let mut base = self.base.clone();
        if let Some(latest) = self.issued().or(self.current()) {
            base.meet(&latest.cut);
            record(Record::Snapshot { snapshot: latest.clone(), entries: Vec::new() });
        }
        if !base.is_empty() {
            record(Record::Pruned(base));
        }
    }
}
