//! How much of `log_bytes_max` a log uses, and when to compact it.

use quorate_machine::NodeId;

use super::{LogEntry, may_scan, store::Store};

/// The smallest log that is worth a snapshot, in bytes, if there is capacity for it.
const COMPACT_BYTES_MIN: usize = 64 << 20;

/// The sizes that decide whether a log takes more entries, in bytes.
#[derive(Clone, Debug, Default)]
pub struct Capacity {
    max: usize,
    snapshot: usize,
    /// How much of the log the snapshot already includes: entries that are retained for peers, or share
    /// memory with later ones. No new snapshot can remove them.
    kept: usize,
    /// The delivered entries after the snapshot, which a new snapshot could remove.
    delivered: usize,
    /// What does not count against the limit: `kept`, or all that was committed before a restart.
    exempt: usize,
    /// The largest proposal or batch that was rejected since the last compaction.
    rejected: usize,
}

/// Why a log rejects entries.
#[derive(Clone, Copy, Debug)]
pub enum NoCapacity {
    /// They fit after a compaction.
    Full,
    /// They would not fit into an empty log.
    TooLarge,
}

impl Capacity {
    /// Measures a log that has just been recovered or compacted. `snapshot` is the last index and the size of
    /// its snapshot.
    pub fn measure<E: LogEntry>(
        log: &Store<E>,
        (last, snapshot): (E::Index, usize),
        delivered: E::Index,
        max: usize,
    ) -> Self {
        let kept = log.bytes_upto(last);
        let delivered = log.bytes_upto(delivered).saturating_sub(kept);
        Self { max, snapshot, kept, delivered, exempt: kept, rejected: 0 }
    }

    /// The size of the log without what the snapshot includes.
    #[inline]
    pub const fn used<E: LogEntry>(&self, log: &Store<E>) -> usize {
        log.bytes().saturating_sub(self.kept)
    }

    /// How much of the log up to `last` counts against the limit.
    #[inline]
    pub fn counted_upto<E: LogEntry>(&self, log: &Store<E>, last: E::Index) -> usize {
        log.bytes_upto(last).saturating_sub(self.exempt)
    }

    /// Until the next compaction, the entries up to `committed` do not count against the limit. Later ones
    /// always do, because no compaction can remove them.
    pub fn exempt_upto<E: LogEntry>(&mut self, log: &Store<E>, committed: E::Index) {
        self.exempt = log.bytes_upto(committed).max(self.kept);
    }

    /// Checks that `bytes` more fit into the log, after the `queued` ones.
    ///
    /// # Errors
    /// If they do not.
    #[inline]
    pub fn admit<E: LogEntry>(
        &mut self,
        log: &Store<E>,
        queued: usize,
        bytes: usize,
    ) -> Result<(), NoCapacity> {
        let held = log.bytes().saturating_sub(self.exempt) + queued;
        if held.saturating_add(bytes) > self.max { Err(self.reject(bytes)) } else { Ok(()) }
    }

    #[cold]
    fn reject(&mut self, bytes: usize) -> NoCapacity {
        if bytes > self.max {
            return NoCapacity::TooLarge;
        }
        self.on_rejected(bytes);
        NoCapacity::Full
    }

    /// Notes that `bytes` of entries were rejected because the log is full.
    pub fn on_rejected(&mut self, bytes: usize) {
        self.rejected = self.rejected.max(bytes);
    }

    /// The size of the largest proposal or batch that was rejected since the last compaction.
    pub const fn rejected(&self) -> usize {
        self.rejected
    }

    /// Notes that `bytes` of entries were delivered to the application.
    #[inline]
    pub fn on_delivered(&mut self, bytes: usize) {
        self.delivered += bytes;
    }

    /// Whether entries were rejected that still do not fit.
    pub fn is_exhausted<E: LogEntry>(&self, log: &Store<E>) -> bool {
        self.rejected > 0 && self.used(log).saturating_add(self.rejected) > self.max
    }

    /// How much delivered log justifies a snapshot, whose cost is proportional to the state. It is up to 7/16
    /// less for some ids, so that not all nodes take their snapshots at the same time.
    pub fn compaction_bytes(&self, id: NodeId) -> usize {
        let bytes = self.snapshot.max(COMPACT_BYTES_MIN).min(self.max / 2);
        let sixteenths_less = usize::try_from(id.0 % 8).unwrap_or(0);
        bytes - bytes / 16 * sixteenths_less
    }

    /// Whether at least `bytes` were delivered since the snapshot, or entries were rejected.
    #[inline]
    pub const fn has_reached(&self, bytes: usize) -> bool {
        self.delivered >= bytes || self.rejected > 0
    }

    /// Whether a snapshot would remove enough to be worth its cost.
    pub fn is_worth_compacting<E: LogEntry>(&self, log: &Store<E>, id: NodeId, is_replaying: bool) -> bool {
        let enough = self.compaction_bytes(id);
        // During a replay, one snapshot near the end replaces many along the way.
        let rest = self.used(log).saturating_sub(self.delivered);
        // A replay may also deliver entries that the snapshot includes, so `delivered` can exceed what is
        // used.
        self.used(log) > enough && self.delivered > enough && !(is_replaying && rest > enough)
    }

    /// Measures a short log again in a debug build. `snapshot` is the last index of its snapshot.
    pub fn check<E: LogEntry>(&self, log: &Store<E>, snapshot: E::Index, delivered: E::Index) {
        if may_scan(log.entries_in_memory()) {
            assert_eq!(self.kept, log.bytes_upto(snapshot), "the size of the log up to the snapshot");
            assert!(self.kept <= self.exempt && self.exempt <= log.bytes(), "the exempt size");

            // A replay may also deliver entries that the snapshot includes.
            let most = log.bytes_upto(delivered);
            assert!(self.delivered <= most && most <= self.delivered + self.kept, "the delivered size");
        }
    }

    /// The part of the state that does not follow from the log, for digests.
    pub const fn history(&self) -> (usize, usize) {
        (self.rejected, self.exempt.saturating_sub(self.kept))
    }
}
