//! The log in memory, and the search for the last entry that two logs may have in common.

use crate::{
    entry::Entry,
    id::{Index, LogId, Term},
    shared::store::Store,
};

pub(crate) type Log = Store<Entry>;

/// The last entry at or before `upto` whose term is at most `term`. No later entry can match a log that has
/// `term` at `upto`, because terms never decrease along a log; so this skips whole terms (Raft §5.3). The
/// lowest result is the base, which is committed and therefore matches.
pub(crate) fn last_not_above(log: &Log, upto: Index, term: Term) -> LogId {
    let mut found = log.base();
    let mut highest = upto.min(log.last_index());
    while found.index < highest {
        let middle = found.index.plus(highest.distance_from(found.index).div_ceil(2));
        match log.id_at(middle).filter(|id| id.term <= term) {
            Some(id) => found = id,
            None => highest = middle.previous(),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{entry::Payload, shared::store::Limits};

    #[test]
    fn the_search_equals_a_scan() {
        let entries = [1, 1, 3, 3, 3, 4, 6, 6].map(|term| Entry { term: Term(term), payload: Payload::Noop });
        let mut log = Log::new(LogId::ZERO, entries, Limits { entries: 5, bytes: usize::MAX });
        for base in 0..=8 {
            log.compact(Index(base));
            for upto in 0..10 {
                for term in (0..8).map(Term) {
                    let mut ids = (0..=upto).filter_map(|index| log.id_at(Index(index)));
                    let scanned = ids.rfind(|id| id.term <= term).unwrap_or(log.base());
                    assert_eq!(last_not_above(&log, Index(upto), term), scanned);
                }
            }
        }
    }
}
