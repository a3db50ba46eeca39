//! An exhaustive search of the states of three real nodes of two-phase commit, of which `A` coordinates.
//!
//! A message can arrive at any later time, any number of times, or never. A crash keeps any prefix of the unsynced
//! records. Participants forget as early as they may. All vote timeouts of a node expire together.
//!
//! The search does not check progress. It omits several coordinators, two complete two-phase transactions,
//! checkpoints, `open_max` and `GiveUpOn`. Only its smallest scope has read-only votes of a replaced process.

mod process;
mod search;

use quorate_machine::NodeId;
use quorate_sim::depth;
use quorate_txn::commit::Vote;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const C: NodeId = NodeId(2);
/// A participant that receives nothing.
const DOWN: NodeId = NodeId(3);

/// The bounds of a search.
#[derive(Clone, Copy, Debug)]
struct Scope {
    /// The participants of each transaction. They begin in this order, at any time.
    transactions: &'static [&'static [NodeId]],
    votes: &'static [Vote],
    is_cooperative: bool,
    /// The number of crashes of all `crashing` nodes together.
    crashes: u8,
    crashing: &'static [NodeId],
    /// Whether the process of the first crash also runs on, like a replaced leader of `on_leader`.
    replaces: bool,
}

const ANY_VOTE: Scope = Scope {
    transactions: &[&[B]],
    votes: &[Vote::Yes, Vote::No, Vote::ReadOnly],
    is_cooperative: true,
    crashes: 1,
    crashing: &[A, B, C],
    replaces: false,
};
const ONLY_YES: Scope = Scope { votes: &[Vote::Yes], crashing: &[A], ..ANY_VOTE };
const UNCOOPERATIVE: Scope = Scope { is_cooperative: false, ..ONLY_YES };
const REPLACED: Scope = Scope { votes: &[Vote::Yes, Vote::No], replaces: true, ..ANY_VOTE };

#[test]
pub(crate) fn small_scopes_are_safe() {
    search::assert_safe(ANY_VOTE);
    search::assert_safe(Scope { replaces: true, ..ANY_VOTE });
    search::assert_safe(Scope { transactions: &[&[B, DOWN], &[DOWN]], ..UNCOOPERATIVE });
    assert_safe_at_depth(Scope { transactions: &[&[B], &[B]], replaces: true, ..ONLY_YES });
    assert_safe_at_depth(Scope { transactions: &[&[A, B]], ..ANY_VOTE });
}

/// The quick tier searches only the first transaction, without crashes.
fn assert_safe_at_depth(scope: Scope) {
    let tiny = Scope { transactions: &scope.transactions[..1], votes: &[Vote::Yes], crashes: 0, ..scope };
    search::assert_safe(if depth::is_full() { scope } else { tiny });
}

#[test]
fn medium_scopes_are_safe() {
    assert_safe_at_depth(Scope { transactions: &[&[A, B]], crashes: 2, ..ANY_VOTE });
    assert_safe_at_depth(Scope { transactions: &[&[B, C]], crashes: 2, ..ANY_VOTE });
    assert_safe_at_depth(Scope { transactions: &[&[B], &[B]], crashes: 2, ..ANY_VOTE });
    assert_safe_at_depth(Scope { transactions: &[&[B, C], &[B]], ..ONLY_YES });
    assert_safe_at_depth(Scope { transactions: &[&[B, C]], is_cooperative: false, ..ANY_VOTE });
    assert_safe_at_depth(Scope { transactions: &[&[B, DOWN], &[DOWN], &[B]], crashes: 2, ..UNCOOPERATIVE });
    assert_safe_at_depth(Scope { transactions: &[&[B], &[B]], ..REPLACED });
    assert_safe_at_depth(Scope { transactions: &[&[B, C]], ..REPLACED });
    assert_safe_at_depth(Scope { transactions: &[&[A, B]], crashes: 2, is_cooperative: false, ..REPLACED });
}

#[test]
fn large_searches_are_safe() {
    assert_safe_at_depth(Scope { transactions: &[&[B, C], &[B]], ..ANY_VOTE });
    assert_safe_at_depth(Scope { transactions: &[&[B, C], &[B]], ..UNCOOPERATIVE });
    assert_safe_at_depth(Scope { transactions: &[&[B, C], &[B]], replaces: true, ..ONLY_YES });
}
