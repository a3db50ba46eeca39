//! The nodes, their logs, and the messages in flight.

use std::collections::BTreeSet;

pub(super) const NODES_MAX: usize = 5;

/// One value for each term, including the unused term 0.
type ByTerm<T> = [T; 4];

/// An entry, and also the log that ends with it. The order is Raft's order of logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Entry {
    pub(super) term: usize,
    pub(super) index: usize,
}

#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) enum Phase {
    #[default]
    Normal,
    /// It has lost its disk when the leaders' logs had these lengths. Its nonce selects a later entry.
    Requesting(ByTerm<usize>),
    /// Its log lacks this barrier.
    CatchingUp(Entry),
}

#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) struct Node {
    pub(super) term: usize,
    pub(super) has_voted: bool,
    pub(super) role: Role,
    pub(super) last: Entry,
    pub(super) phase: Phase,
    pub(super) sent: Sent,
}

impl Node {
    pub(super) fn enter(&mut self, term: usize) {
        if term > self.term {
            self.term = term;
            self.has_voted = false;
            self.role = Role::Follower;
        }
    }

    pub(super) fn is(&self, role: Role, term: usize) -> bool {
        self.role == role && self.term == term
    }
}

/// A node's messages other than votes. They stay in flight even if it loses its disk.
#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) struct Sent {
    /// The best log with which it has requested votes.
    pub(super) requests: ByTerm<Option<Entry>>,
    /// The highest index that it has acknowledged.
    pub(super) acks: ByTerm<usize>,
    /// Whether it has confirmed the leader of [`History::stale_read`].
    pub(super) confirms_read: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Vote {
    pub(super) voter: usize,
    pub(super) candidate: usize,
    pub(super) term: usize,
    /// If not, it exists only in the candidate's memory.
    pub(super) is_in_flight: bool,
}

/// The log of a term's leader. Each of its prefixes is in flight to every node.
#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) struct Log {
    /// The last entry before the leader's no-op.
    pub(super) base: Entry,
    /// Zero if the term has had no leader.
    pub(super) len: usize,
    /// Zero until an entry of this term is committed.
    pub(super) committed: usize,
    /// The indexes at which this leader has appended the joint membership, and the final one.
    pub(super) changes: [Option<usize>; 2],
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct State {
    pub(super) nodes: [Node; NODES_MAX],
    pub(super) votes: BTreeSet<Vote>,
    pub(super) history: History,
}

/// The part of the state that names no node.
#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) struct History {
    pub(super) logs: ByTerm<Log>,
    /// The term of a leader that has begun a read after a commit of a later leader.
    pub(super) stale_read: Option<usize>,
    pub(super) term_max: usize,
    pub(super) campaigns: usize,
    pub(super) writes: usize,
    pub(super) losses: usize,
}

impl History {
    /// The entry at `index` of the log that ends with `last`.
    pub(super) fn entry(&self, mut last: Entry, index: usize) -> Entry {
        while last.term > 0 && index <= self.logs[last.term].base.index {
            last = self.logs[last.term].base;
        }
        Entry { term: last.term, index }
    }

    pub(super) fn contains(&self, log: Entry, entry: Entry) -> bool {
        entry.index <= log.index && self.entry(log, entry.index) == entry
    }

    /// The number of membership entries in a log: 1 stands for the joint membership, and 2 for the final one.
    pub(super) fn changes(&self, last: Entry) -> usize {
        if last.term == 0 {
            return 0;
        }

        let log = &self.logs[last.term];
        self.changes(log.base) + log.changes.iter().flatten().filter(|index| **index <= last.index).count()
    }
}
