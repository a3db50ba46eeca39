//! All entries that leaders have ever appended. They form a tree with one branch per term. By the Log
//! Matching Property (§5.3), a log is a path in that tree, so the id of its last entry stands for all of it,
//! compacted or not.

use std::collections::{BTreeMap, VecDeque};

use quorate_raft::{Entries, Index, LogId, Members, Payload, Peer, Term};

#[derive(Default)]
pub(super) struct Logs {
    pub(super) terms: BTreeMap<Term, Branch>,
}

/// What the leader of one term has done.
pub(super) struct Branch {
    pub(super) leader: Peer,
    /// Its log when it was elected. The branch forks from the tree there.
    pub(super) base: LogId,
    /// The index of its last entry.
    last: Index,
    /// The last entry that it has committed.
    pub(super) committed: LogId,
    /// The content of its latest entries. Those that every disk has compacted are forgotten.
    payloads: VecDeque<Payload>,
    /// The membership as of `base`, unless that is the initial one, and those that it has appended.
    memberships: Vec<Members>,
}

impl Logs {
    pub(super) fn begin_term(&mut self, term: Term, leader: Peer, base: LogId) {
        let memberships = self.members(base).cloned().into_iter().collect();
        let last = base.index;
        let committed = LogId::ZERO;
        let payloads = VecDeque::new();
        self.terms.insert(term, Branch { leader, base, last, committed, payloads, memberships });
    }

    pub(super) fn append(&mut self, term: Term, payload: &Payload, members: Option<&Members>) {
        let Some(branch) = self.terms.get_mut(&term) else { return };
        branch.last = branch.last.next();
        branch.payloads.push_back(payload.clone());
        branch.memberships.extend(members.cloned());
    }

    /// Drops the payloads up to this index.
    pub(super) fn forget(&mut self, upto: Index) {
        for branch in self.terms.values_mut() {
            let kept = usize::try_from(branch.last.distance_from(upto)).unwrap_or(usize::MAX);
            branch.payloads.drain(..branch.payloads.len().saturating_sub(kept));
        }
    }

    /// The whole log of this term's leader.
    pub(super) fn of_leader(&self, term: Term) -> LogId {
        let end = |branch: &Branch| {
            if branch.last == branch.base.index { branch.base } else { LogId { term, index: branch.last } }
        };
        self.terms.get(&term).map_or(LogId::ZERO, end)
    }

    /// The entry of a log at `index`.
    pub(super) fn entry(&self, mut log: LogId, index: Index) -> Option<LogId> {
        // Walk towards the root, until a branch has `index` among its leader's own entries.
        while Index::ZERO < index && index <= log.index {
            let branch = self.terms.get(&log.term).filter(|branch| log.index <= branch.last)?;
            if branch.base.index < index {
                return Some(LogId { term: log.term, index });
            }
            log = branch.base;
        }
        (index == Index::ZERO).then_some(LogId::ZERO)
    }

    pub(super) fn contains(&self, log: LogId, id: LogId) -> bool {
        self.entry(log, id.index) == Some(id)
    }

    /// Whether a log has these entries from `first` on.
    pub(super) fn contains_all(&self, log: LogId, first: Index, entries: &Entries) -> bool {
        (0..).zip(entries.iter()).all(|(nth, entry)| {
            let id = LogId { term: entry.term, index: first.plus(nth) };
            self.contains(log, id) && self.payload(id).is_none_or(|payload| *payload == entry.payload)
        })
    }

    /// The index up to which two logs are equal.
    pub(super) fn common(&self, mut a: LogId, mut b: LogId) -> Index {
        // Move the log with the later term back to its fork, until both are on the same branch.
        while a.term != b.term {
            let later = if a.term > b.term { &mut a } else { &mut b };
            *later = self.terms.get(&later.term).map_or(LogId::ZERO, |branch| branch.base);
        }
        a.index.min(b.index)
    }

    /// The last membership in a log, if it has one.
    pub(super) fn members(&self, log: LogId) -> Option<&Members> {
        self.terms.get(&log.term)?.memberships.iter().rfind(|members| members.at() <= log.index)
    }

    /// Whether any leader has appended a membership with this WAL.
    pub(super) fn names(&self, peer: Peer) -> bool {
        let mut memberships = self.terms.values().flat_map(|branch| &branch.memberships);
        memberships.any(|members| members.wal(peer.node) == Some(peer.wal))
    }

    fn payload(&self, id: LogId) -> Option<&Payload> {
        let branch = self.terms.get(&id.term)?;
        branch.payloads.iter().nth_back(usize::try_from(branch.last.distance_from(id.index)).ok()?)
    }
}
