//! The solver's results, and the proofs by which it refutes a history.

use alloc::vec::Vec;
use core::fmt;

use crate::{
    index::Idx as _,
    txn::{history::TxnId, intern::KeyId, weak::WeakViolation},
};

/// A point in a transaction's execution: its start or its commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The transaction.
    pub txn: TxnId,
    /// The kind of moment.
    pub point: Point,
}

/// The kinds of a transaction's moments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    /// The transaction takes its snapshot.
    Start,
    /// Its writes become visible.
    Commit,
    /// The only moment, at a level without snapshots.
    Whole,
}

/// An edge in a proof: one moment must come before another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProofStep<K> {
    /// The earlier moment.
    pub from: Moment,
    /// The later moment.
    pub to: Moment,
    /// The reason.
    pub reason: Reason<K>,
}

/// Why a moment comes before another. `Version`, `Unseen` and `Conflict` need a premise, which the [`Lemma`]
/// for the step proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason<K> {
    /// A transaction starts before it commits.
    Within,
    /// Both are in one session, in this order.
    Session,
    /// The earlier one had ended before the later one was invoked.
    RealTime,
    /// The later one reads this key from the earlier one.
    Read(K),
    /// The earlier one reads the initial value of this key, and the later one writes it.
    Initial(K),
    /// Both write this key, and the reader reads it from the later one. Premise: the earlier one commits
    /// before the reader reads.
    Version {
        /// The key.
        key: K,
        /// The reader.
        reader: TxnId,
    },
    /// The earlier one reads this key from the writer, and the later one also writes it. Premise: the writer
    /// commits before the later one does.
    Unseen {
        /// The key.
        key: K,
        /// The writer.
        writer: TxnId,
    },
    /// Both write this key, and its writers exclude each other. Premise: the earlier one starts before the
    /// later one commits.
    Conflict(K),
    /// This is assumed, as one case of a case split.
    Supposed,
}

/// A derived step, with the proof of its premise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lemma<K> {
    /// The derived step.
    pub step: ProofStep<K>,
    /// A path from the beginning of the premise to its end.
    pub since: Vec<ProofStep<K>>,
}

/// A proof that no valid commit order exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proof<K> {
    /// All derived steps. Each comes after those that it needs.
    pub lemmas: Vec<Lemma<K>>,
    /// Moments that would have to follow one another in a cycle.
    pub cycle: Vec<ProofStep<K>>,
}

/// Why a history violates an isolation level.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refutation<K> {
    /// The history is not even causally consistent.
    NotCausal(Vec<WeakViolation<K>>),
    /// The known order has a cycle.
    Forced(Proof<K>),
    /// Two transactions write the same key. Either order of the two leads to a cycle.
    EitherWay {
        /// The first transaction.
        one: TxnId,
        /// The second transaction.
        other: TxnId,
        /// The cycle if the first one commits first.
        forwards: Proof<K>,
        /// The cycle if the second one commits first.
        backwards: Proof<K>,
    },
    /// The search tried every order of these transactions, and each leads to a cycle. It found no shorter
    /// proof.
    Exhausted {
        /// The transactions whose order was tried, sorted by number.
        txns: Vec<TxnId>,
        /// How many cycles the search found.
        circles: u64,
    },
}

/// The result of checking a history for a level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Solution<K> {
    /// The history satisfies the level, with this commit order.
    Holds(super::CommitOrder),
    /// The history violates the level, for this reason.
    Violated(Refutation<K>),
    /// The solver has not decided.
    Unknown(Unresolved),
}

impl Reason<KeyId> {
    fn with_keys<K: Clone>(self, keys: &[&K]) -> Reason<K> {
        let key_of = |key: KeyId| keys[key.index()].clone();
        match self {
            Self::Within => Reason::Within,
            Self::Session => Reason::Session,
            Self::RealTime => Reason::RealTime,
            Self::Read(key) => Reason::Read(key_of(key)),
            Self::Initial(key) => Reason::Initial(key_of(key)),
            Self::Version { key, reader } => Reason::Version { key: key_of(key), reader },
            Self::Unseen { key, writer } => Reason::Unseen { key: key_of(key), writer },
            Self::Conflict(key) => Reason::Conflict(key_of(key)),
            Self::Supposed => Reason::Supposed,
        }
    }
}

impl Proof<KeyId> {
    fn with_keys<K: Clone>(self, keys: &[&K]) -> Proof<K> {
        let step =
            |ProofStep { from, to, reason }| ProofStep { from, to, reason: Reason::with_keys(reason, keys) };
        let steps = |steps: Vec<ProofStep<KeyId>>| steps.into_iter().map(step).collect();
        let lemma = |lemma: Lemma<KeyId>| Lemma { step: step(lemma.step), since: steps(lemma.since) };
        Proof { lemmas: self.lemmas.into_iter().map(lemma).collect(), cycle: steps(self.cycle) }
    }
}

impl Solution<KeyId> {
    /// Replaces the ids of keys by the keys.
    pub(super) fn with_keys<K: Clone>(self, keys: &[&K]) -> Solution<K> {
        match self {
            Self::Holds(order) => Solution::Holds(order),
            Self::Violated(refutation) => Solution::Violated(refutation.with_keys(keys)),
            Self::Unknown(why) => Solution::Unknown(why),
        }
    }
}

impl Refutation<KeyId> {
    fn with_keys<K: Clone>(self, keys: &[&K]) -> Refutation<K> {
        match self {
            Self::NotCausal(violations) => Refutation::NotCausal(
                violations.into_iter().map(|violation| violation.with_keys(keys)).collect(),
            ),
            Self::Forced(proof) => Refutation::Forced(proof.with_keys(keys)),
            Self::EitherWay { one, other, forwards, backwards } => Refutation::EitherWay {
                one,
                other,
                forwards: forwards.with_keys(keys),
                backwards: backwards.with_keys(keys),
            },
            Self::Exhausted { txns, circles } => Refutation::Exhausted { txns, circles },
        }
    }
}

impl<K> Solution<K> {
    /// Whether the history satisfies the level; `None` if this is unknown.
    pub const fn holds(&self) -> Option<bool> {
        match self {
            Self::Holds(_) => Some(true),
            Self::Violated(_) => Some(false),
            Self::Unknown(_) => None,
        }
    }
}

/// Why the solver has not decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unresolved {
    /// The step budget ran out. You can resume the solver.
    Steps,
    /// The history has too many moments and chains
    /// ([`SolverOptions::cells_max`](super::SolverOptions::cells_max)).
    Cells,
    /// Too many pairs of writers have no order
    /// ([`SolverOptions::pairs_max`](super::SolverOptions::pairs_max)).
    Pairs,
}

impl fmt::Display for Unresolved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Steps => "the step limit was reached",
            Self::Cells => "there are too many transactions for so many sessions",
            Self::Pairs => "too many pairs of writers are unordered",
        })
    }
}

impl<K: fmt::Display> fmt::Display for ProofStep<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let from = self.from.txn;
        let to = self.to.txn;
        let verb = |point: Point| if point == Point::Start { "starts" } else { "commits" };
        if let Reason::Within = self.reason {
            return write!(f, "{from} starts before it commits");
        }

        if self.to.point == Point::Whole {
            write!(f, "{from} comes before {to}, since ")?;
        } else {
            write!(f, "{from} {} before {to} {}, since ", verb(self.from.point), verb(self.to.point))?;
        }

        match &self.reason {
            Reason::Within => Ok(()),
            Reason::Session => f.write_str("it comes first in their session"),
            Reason::RealTime => write!(f, "it had ended when {to} was invoked"),
            Reason::Read(key) => write!(f, "{to} reads {key} from it"),
            Reason::Initial(key) => write!(f, "it reads the initial value of {key}, which {to} writes"),
            Reason::Version { key, reader } => {
                write!(f, "both write {key}, and {reader}, which sees {from}, reads it from {to}")
            }
            Reason::Unseen { key, writer } => {
                write!(f, "it reads {key} from {writer}, and {to}, which commits after {writer}, writes it")
            }
            Reason::Conflict(key) => {
                write!(f, "both write {key}, and {from} has started when {to} commits")
            }
            Reason::Supposed => f.write_str("this case assumes it"),
        }
    }
}

impl<K: fmt::Display> fmt::Display for Proof<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for lemma in &self.lemmas {
            writeln!(f, "  {}:", lemma.step)?;
            for step in &lemma.since {
                writeln!(f, "    {step}")?;
            }
        }

        let mut indent = "  ";
        if !self.lemmas.is_empty() {
            f.write_str("  which gives a cycle:\n")?;
            indent = "    ";
        }

        for (index, step) in self.cycle.iter().enumerate() {
            let separator = if index == 0 { "" } else { "\n" };
            write!(f, "{separator}{indent}{step}")?;
        }
        Ok(())
    }
}

impl<K: fmt::Display> fmt::Display for Refutation<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotCausal(violations) => {
                f.write_str("not even causal:")?;
                violations.iter().try_for_each(|violation| write!(f, "\n{violation}"))
            }
            Self::Forced(proof) => write!(f, "no order is possible:\n{proof}"),
            Self::EitherWay { one, other, forwards, backwards } => write!(
                f,
                "no order is possible, whichever of {one} and {other} comes first.\n\
                 If {one} does:\n{forwards}\nIf {other} does:\n{backwards}"
            ),
            Self::Exhausted { txns, circles } => {
                write!(f, "no order is possible: all orders of ")?;
                for (index, txn) in txns.iter().enumerate() {
                    let separator = if index == 0 { "" } else { ", " };
                    write!(f, "{separator}{txn}")?;
                }
                write!(f, " were tried, and led to {circles} cycles")
            }
        }
    }
}
