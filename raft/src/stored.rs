//! What stored data needs. A WAL holds the state of a rejoin in the incarnation, whose two highest bits a count of
//! starts never reaches. Only this file knows that encoding.
//!
//! | highest bits | the node | the other 62 bits |
//! |---|---|---|
//! | `00` | has lost no WAL | the number of its starts |
//! | `01` | requests a barrier | the caller's stamp, which restarts do not change |
//! | `10` | has been admitted | the barrier's index (38 bits), the restarts since (16), the barrier's term (8) |
//!
//! Each barrier has a higher index than the one before it. So the incarnations in which a node forwards commands
//! increase whatever its stamps are, unless the index passes a multiple of 2³⁸ between two barriers. A carry from
//! the restarts raises the index by one, which only makes the node wait for one more entry.
//!
//! Only the lowest bits of the index and the term fit. The whole index is also stored as a commit index beyond
//! the end of the log. The whole term follows from the node's current term, which is at least as high.

use crate::{
    entry::Entries,
    id::{Index, LogId, Term},
    membership::rejoin::Rejoin,
    state::{Out, RaftNode},
    storage::{
        disk::Mark,
        record::{Image, Record},
    },
};

const STATE_MASK: u64 = 0b11 << 62;
const REQUESTING: u64 = 0b01 << 62;
const ADMITTED: u64 = 0b10 << 62;

const INDEX_SHIFT: u32 = 24;
const TERM_MASK: u64 = 0xff;
/// What a restart adds to the incarnation of an admitted node.
const RESTART: u64 = TERM_MASK + 1;

impl Image {
    /// Marks an empty image as that of a node which has lost its WAL, and leaves any other unchanged. Use it where
    /// there is no builder, as in `on_leader` of `quorate-replica`.
    ///
    /// This is the low-level form of [`Builder::rejoin`](crate::Builder::rejoin), and **has the same
    /// conditions**: the old process and its messages must be gone, and `stamp` must be new for this node.
    pub fn rejoin_if_empty(&mut self, stamp: u64) {
        if *self == Self::default() {
            self.incarnation = REQUESTING | (stamp & !STATE_MASK);
        }
    }
}

impl Rejoin {
    pub(crate) fn recovered(image: &Image) -> Self {
        match image.incarnation & STATE_MASK {
            REQUESTING if image.last() == Index::ZERO => Self::Requesting,
            ADMITTED => Self::CatchingUp(recover_barrier(image)),
            _ => Self::Done,
        }
    }
}

/// The result is never lower than the barrier. Its term is higher only if 256 terms have passed since.
fn recover_barrier(image: &Image) -> LogId {
    let low_index = Index((image.incarnation & !STATE_MASK) >> INDEX_SHIFT);
    let terms_since = image.term.0.wrapping_sub(image.incarnation) & TERM_MASK;

    LogId { term: Term(image.term.0.saturating_sub(terms_since)), index: image.committed.max(low_index) }
}

/// The incarnation of a node that starts in this state.
pub(crate) fn next_incarnation(previous: u64, rejoin: Rejoin) -> u64 {
    if rejoin == Rejoin::Requesting {
        previous
    } else if previous & STATE_MASK == ADMITTED {
        previous + RESTART
    } else {
        previous.saturating_add(1)
    }
}

impl RaftNode {
    /// Begins the first incarnation after the barrier. Its record comes last, so a node that crashes before it
    /// is durable requests the barrier again.
    pub(crate) fn persist_barrier(&mut self, barrier: LogId, out: &mut Out) {
        self.persist_entries(self.log.last_index().next(), &Entries::new(), barrier.index, out);

        let index_bits = (barrier.index.0 << INDEX_SHIFT) & !STATE_MASK;
        self.incarnation = ADMITTED | index_bits | (barrier.term.0 & TERM_MASK);
        self.disk.is_incarnation_durable = false;
        self.persist(Record::Incarnation(self.incarnation), Mark::Incarnation, out);
    }
}
