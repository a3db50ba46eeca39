//! How much of the log is retained when it is compacted.
//!
//! A peer that receives a snapshot needs the entries after it. If they are compacted before the transfer
//! ends, it needs the next snapshot, and under steady writes it never catches up. So a compaction keeps the
//! log for each peer that is catching up and makes progress. A peer whose link is faster than the writes
//! needs less log than the snapshot has bytes, plus what the log held when the transfer began. That is the
//! bound: the size of the snapshot plus `log_bytes_max`.

use alloc::vec::Vec;
use core::time::Duration;

use quorate_machine::{NodeId, Time};

/// After this many election timeouts without progress, no log is kept for a peer.
const STALL_TIMEOUTS: u32 = 100;

/// A peer shows no progress while it syncs or restores a snapshot. So it gets a second more per this many
/// bytes.
const RESTORE_BYTES_PER_SECOND: usize = 16 << 20;

/// A peer's progress. Each step of catching up compares greater than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The peer needs the entries after this index.
    after: u64,
    /// How many chunks it has of the snapshot that ends there.
    chunks: u32,
}

impl Position {
    /// The peer has this many `chunks` of the snapshot that ends at index `last`.
    pub const fn in_snapshot(last: u64, chunks: u32) -> Self {
        Self { after: last, chunks }
    }

    /// The peer has the log up to index `last`.
    pub const fn in_log(last: u64) -> Self {
        Self { after: last, chunks: u32::MAX }
    }
}

/// A new snapshot, and the settings of the log that it compacts.
#[derive(Clone, Copy, Debug)]
pub struct Compaction {
    /// The index before the log's first entry.
    pub base: u64,
    /// The last index that the snapshot covers.
    pub last: u64,
    /// The size of the snapshot.
    pub snapshot_bytes: usize,
    /// The setting of this name.
    pub log_keep_entries: u64,
    /// The setting of this name.
    pub log_bytes_max: usize,
    /// The setting of this name.
    pub election_timeout: Duration,
}

/// The peers that are catching up from this node.
#[derive(Clone, Debug, Default)]
pub struct Retention {
    peers: Vec<Peer>,
}

#[derive(Clone, Copy, Debug)]
struct Peer {
    id: NodeId,
    position: Position,
    advanced_at: Time,
}

impl Retention {
    /// Records the position of a peer that lacks entries or receives a snapshot. Only a position beyond its
    /// furthest one is progress.
    pub fn observe(&mut self, now: Time, id: NodeId, position: Position) {
        match self.peers.iter_mut().find(|peer| peer.id == id) {
            Some(peer) if position > peer.position => {
                peer.position = position;
                peer.advanced_at = now;
            }
            Some(_) => {}
            None => self.peers.push(Peer { id, position, advanced_at: now }),
        }
    }

    /// Whether this peer was observed, and has neither stalled nor caught up as of the latest compaction.
    pub fn contains(&self, id: NodeId) -> bool {
        self.peers.iter().any(|peer| peer.id == id)
    }

    /// Forgets this peer. If it is observed again, that counts as progress.
    pub fn release(&mut self, id: NodeId) {
        self.peers.retain(|peer| peer.id != id);
    }

    /// The index up to which the log may be removed. `bytes_after` gives the size of the entries after an
    /// index that is not below the base. Forgets the peers that have stalled or caught up.
    pub fn compact(&mut self, now: Time, compaction: Compaction, bytes_after: impl Fn(u64) -> usize) -> u64 {
        let Compaction { base, last, log_bytes_max, .. } = compaction;
        let restore = Duration::from_secs((compaction.snapshot_bytes / RESTORE_BYTES_PER_SECOND) as u64);
        let stall = compaction.election_timeout.saturating_mul(STALL_TIMEOUTS).saturating_add(restore);
        self.peers
            .retain(|peer| peer.position < Position::in_log(last) && now.since(peer.advanced_at) < stall);

        // The latest entries stay for any peer, unless they take too much space.
        let mut recent = last.saturating_sub(compaction.log_keep_entries).max(base);
        if bytes_after(recent) > log_bytes_max / 2 {
            recent = last;
        }

        // Earlier ones stay for the peer that is furthest behind, within the bound.
        let bound = compaction.snapshot_bytes.saturating_add(log_bytes_max);
        let fits = |after: &u64| {
            (base..recent).contains(after) && bytes_after(*after).saturating_sub(bytes_after(last)) <= bound
        };
        self.peers.iter().map(|peer| peer.position.after).filter(fits).min().unwrap_or(recent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// Entries have 10 bytes, so the bound is 150 entries, and a peer stalls after 100 seconds.
    fn compact(retention: &mut Retention, seconds: u64, base: u64, last: u64) -> u64 {
        let compaction = Compaction {
            base,
            last,
            snapshot_bytes: 1_000,
            log_keep_entries: 5,
            log_bytes_max: 500,
            election_timeout: Duration::from_secs(1),
        };
        retention.compact(at(seconds), compaction, |after| usize::try_from(last - after).unwrap() * 10)
    }

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn the_log_stays_for_a_transfer_up_to_the_bound() {
        let mut retention = Retention::default();
        assert_eq!(compact(&mut retention, 0, 0, 100), 95);
        retention.observe(at(0), PEER, Position::in_snapshot(100, 0));
        retention.observe(at(0), NodeId(3), Position::in_log(120));
        assert_eq!(compact(&mut retention, 1, 95, 250), 100);
        assert_eq!(compact(&mut retention, 2, 100, 251), 120);
        assert_eq!(compact(&mut retention, 3, 120, 300), 295);
    }

    #[test]
    fn only_progress_keeps_the_log() {
        let mut retention = Retention::default();
        for (seconds, chunks) in [(0, 1), (50, 2), (60, 0), (70, 2)] {
            retention.observe(at(seconds), PEER, Position::in_snapshot(100, chunks));
        }
        assert_eq!(compact(&mut retention, 149, 95, 150), 100);
        assert_eq!(compact(&mut retention, 150, 100, 160), 155);
        assert!(!retention.contains(PEER));
    }

    #[test]
    fn a_peer_that_has_caught_up_is_forgotten() {
        let mut retention = Retention::default();
        retention.observe(at(0), PEER, Position::in_log(150));
        assert_eq!(compact(&mut retention, 1, 95, 150), 145);
        assert_eq!(compact(&mut retention, 2, 145, 200), 195);
    }
}
