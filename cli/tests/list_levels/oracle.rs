//! Decides the isolation levels of lists by brute force, from their definitions.
//!
//! A level holds if some execution explains all acknowledged reads. An execution commits the acknowledged
//! transactions, and any of those whose outcome is unknown, in any order.

use quorate_consistency::txn::{ListOp, Model, Status};

use super::history::{State, Txn};

/// A set of transactions, with one bit for each.
type Set = u32;

const fn has(set: Set, txn: usize) -> bool {
    set & (1 << txn) != 0
}

pub(super) fn holds(txns: &[Txn], level: Model) -> bool {
    let is_possible = |committed: &Set| {
        txns.iter().enumerate().all(|(index, txn)| match txn.status {
            Status::Committed => has(*committed, index),
            Status::Aborted => !has(*committed, index),
            Status::Unknown => true,
        })
    };

    let mut execution = Execution { txns, level, commits: Vec::new() };
    (0..1 << txns.len()).filter(is_possible).any(|committed| execution.can_commit(committed))
}

struct Commit {
    txn: usize,
    /// The earlier transactions that are visible to it.
    visible: Set,
}

/// The beginning of an execution.
struct Execution<'a> {
    txns: &'a [Txn],
    level: Model,
    commits: Vec<Commit>,
}

impl Execution<'_> {
    /// Whether the execution can continue with these transactions, in some order.
    fn can_commit(&mut self, remaining: Set) -> bool {
        if remaining == 0 {
            return true;
        }

        for txn in (0..self.txns.len()).filter(|txn| has(remaining, *txn)) {
            for visible in self.explanations(txn, remaining) {
                self.commits.push(Commit { txn, visible });
                let is_complete = self.can_commit(remaining & !(1 << txn));
                self.commits.pop();
                if is_complete {
                    return true;
                }
            }
        }
        false
    }

    /// The visible sets with which the level lets this transaction commit next.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most levels have no oracle")]
    fn explanations(&self, txn: usize, remaining: Set) -> Vec<Set> {
        let prefixes = self.prefixes();
        let all = *prefixes.last().unwrap();
        let subsets = (0..=all).filter(|set| set & !all == 0);
        let explains = |visible: &Set| self.reads_snapshot(txn, *visible);

        match self.level {
            // Adya's PL-2: reads return committed versions, and ww and wr dependencies follow the commit
            // order.
            Model::ReadCommitted => Vec::from_iter(self.reads_versions(txn, &prefixes).then_some(all)),
            // Adya's PL-2.99: so do rw dependencies, so no earlier transaction has overwritten these
            // versions.
            Model::RepeatableRead => Vec::from_iter(self.reads_versions(txn, &[all]).then_some(all)),
            // The axioms of Cerone, Bernardi and Gotsman. Here the choice does not affect later transactions.
            Model::ReadAtomic => subsets.filter(explains).take(1).collect(),
            Model::Causal => subsets.filter(|set| self.is_transitive(*set)).filter(explains).collect(),
            Model::Prefix => prefixes.into_iter().filter(explains).take(1).collect(),
            Model::StrictSerializable if self.overtakes(txn, remaining) => Vec::new(),
            Model::Serializable | Model::StrictSerializable => [all].into_iter().filter(explains).collect(),
            level => panic!("there is no oracle for {level}"),
        }
    }

    /// The transactions of each prefix of the commit order.
    fn prefixes(&self) -> Vec<Set> {
        let mut prefixes = vec![0];
        for commit in &self.commits {
            prefixes.push(prefixes.last().unwrap() | 1 << commit.txn);
        }
        prefixes
    }

    /// Whether the set contains all that is visible to its members.
    fn is_transitive(&self, set: Set) -> bool {
        self.commits.iter().filter(|commit| has(set, commit.txn)).all(|commit| commit.visible & !set == 0)
    }

    /// Whether one of the remaining transactions was acknowledged before this one was invoked.
    fn overtakes(&self, txn: usize, remaining: Set) -> bool {
        self.txns.iter().enumerate().any(|(index, other)| {
            has(remaining, index) && other.status == Status::Committed && other.ended < self.txns[txn].invoked
        })
    }

    /// The appends of these transactions, in commit order.
    fn state(&self, visible: Set) -> State {
        let mut state = State::default();
        for commit in self.commits.iter().filter(|commit| has(visible, commit.txn)) {
            self.txns[commit.txn].apply(&mut state);
        }
        state
    }

    /// The operations whose results are known.
    fn acknowledged_ops(&self, txn: usize) -> &[ListOp<usize, usize>] {
        let txn = &self.txns[txn];
        if txn.status == Status::Committed { &txn.ops } else { &[] }
    }

    /// Whether each read returns the appends of the visible transactions, followed by the reader's own.
    fn reads_snapshot(&self, txn: usize, visible: Set) -> bool {
        let mut state = self.state(visible);
        for op in self.acknowledged_ops(txn) {
            match op {
                ListOp::Append(key, value) => state[*key].push(*value),
                ListOp::Read(key, values) if *values != state[*key] => return false,
                ListOp::Read(..) => {}
            }
        }
        true
    }

    /// Whether each read returns the version after any of these prefixes. An append extends the version after
    /// the last prefix, and its transaction must read the result from then on.
    fn reads_versions(&self, txn: usize, prefixes: &[Set]) -> bool {
        let mut versions: Vec<State> = prefixes.iter().map(|prefix| self.state(*prefix)).collect();
        for op in self.acknowledged_ops(txn) {
            match op {
                ListOp::Append(key, value) => {
                    let mut own = versions.last().unwrap()[*key].clone();
                    own.push(*value);
                    for version in &mut versions {
                        version[*key].clone_from(&own);
                    }
                }
                ListOp::Read(key, values) => {
                    if versions.iter().all(|version| version[*key] != *values) {
                        return false;
                    }
                }
            }
        }
        true
    }
}
