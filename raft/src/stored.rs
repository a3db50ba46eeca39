//! What stored data needs.
//!
//! **A WAL without an identity** has the id zero, unless it is empty. Its next start records that identity, and so the node
//! that owns it. So if a WAL has a membership that names other ids, but no identity, that record was dropped.
//!
//! **Releases up to 0.1.13 let a node rejoin** after it had lost its WAL. It requested a *barrier*, an entry that the others
//! committed without it, and had to vote as if its log ended there. The state of that is in the two highest bits of the
//! incarnation, which a count of starts never reaches.
//!
//! | highest bits | the node | the other 62 bits |
//! |---|---|---|
//! | `00` | has lost no WAL | the number of its starts |
//! | `01` | has requested a barrier, and promised nothing | any number |
//! | `10` | has got its barrier | the barrier's index (38 bits), the restarts since (16), the barrier's term (8) |
//!
//! A carry from the restarts raises the index by one, which only makes the node wait for one more entry.
//!
//! Only the lowest bits of the index and the term fit. The whole index is also stored as a commit index beyond
//! the end of the log. The whole term follows from the node's current term, which is at least as high.

use crate::{
    id::{Index, LogId, Term},
    membership::log::MembershipLog,
    shared::{identity::WalId, wal_admission::Admission},
    state::RaftNode,
    storage::record::Image,
};

const STATE_MASK: u64 = 0b11 << 62;
const REQUESTING: u64 = 0b01 << 62;
const HAS_BARRIER: u64 = 0b10 << 62;

const INDEX_SHIFT: u32 = 24;
const TERM_MASK: u64 = 0xff;
/// What a restart adds to the incarnation of a node with a barrier.
const RESTART: u64 = TERM_MASK + 1;

/// Whether a WAL without an identity has promised nothing, so that it must draw an id.
pub(crate) fn is_empty(image: &Image) -> bool {
    let requests_barrier = image.incarnation & STATE_MASK == REQUESTING;
    let has_never_run = image.incarnation == 0 && image.term == Term(0);
    (requests_barrier || has_never_run) && image.last() == Index::ZERO
}

/// Whether the identity of a WAL has been dropped, for example by tables that were written for an earlier release.
pub(crate) fn lacks_identity(admission: &Admission, membership: &MembershipLog) -> bool {
    let is_assumed = admission.recorded().is_none() && admission.own().wal == WalId::ZERO;
    is_assumed && membership.newest_first().any(|members| members.at() > Index::ZERO && members.has_wal_ids())
}

/// Zero if the node has no barrier, and otherwise never lower than it. The term is higher only if 256 terms have
/// passed since.
pub(crate) fn recover_barrier(image: &Image) -> LogId {
    if image.incarnation & STATE_MASK != HAS_BARRIER {
        return LogId::ZERO;
    }

    let low_index = Index((image.incarnation & !STATE_MASK) >> INDEX_SHIFT);
    let terms_since = image.term.0.wrapping_sub(image.incarnation) & TERM_MASK;
    LogId { term: Term(image.term.0.saturating_sub(terms_since)), index: image.committed.max(low_index) }
}

pub(crate) fn next_incarnation(previous: u64) -> u64 {
    if previous & STATE_MASK == HAS_BARRIER { previous + RESTART } else { previous.saturating_add(1) }
}

impl RaftNode {
    /// Whether this node's disk may still lack entries that its lost WAL has acknowledged.
    pub(crate) fn awaits_barrier(&self) -> bool {
        self.disk.log < self.barrier.index
    }

    /// The entry that a candidate's log must reach for this node's vote.
    pub(crate) fn last_for_votes(&self) -> LogId {
        if self.awaits_barrier() { self.log.last().max(self.barrier) } else { self.log.last() }
    }
}
