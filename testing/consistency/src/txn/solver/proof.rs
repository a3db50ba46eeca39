use alloc::vec::Vec;
use core::fmt;

use crate::txn::{history::TxnId, isolation::Isolation, weak::WeakViolation};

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
    /// The earlier one.
    pub from: Moment,
    /// The later one.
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

impl Reason<u32> {
    fn named<K: Clone>(self, keys: &[&K]) -> Reason<K> {
        let name = |key: u32| keys[key as usize].clone();
        match self {
            Self::Within => Reason::Within,
            Self::Session => Reason::Session,
            Self::RealTime => Reason::RealTime,
            Self::Read(key) => Reason::Read(name(key)),
            Self::Initial(key) => Reason::Initial(name(key)),
            Self::Version { key, reader } => Reason::Version { key: name(key), reader },
            Self::Unseen { key, writer } => Reason::Unseen { key: name(key), writer },
            Self::Conflict(key) => Reason::Conflict(name(key)),
            Self::Supposed => Reason::Supposed,
        }
    }
}

impl Proof<u32> {
    fn named<K: Clone>(self, keys: &[&K]) -> Proof<K> {
        let step =
            |ProofStep { from, to, reason }| ProofStep { from, to, reason: Reason::named(reason, keys) };
        let steps = |steps: Vec<ProofStep<u32>>| steps.into_iter().map(step).collect();
        let lemma = |lemma: Lemma<u32>| Lemma { step: step(lemma.step), since: steps(lemma.since) };
        Proof { lemmas: self.lemmas.into_iter().map(lemma).collect(), cycle: steps(self.cycle) }
    }
}

impl Solution<u32> {
    /// Replaces numbers of keys by the keys.
    pub(super) fn named<K: Clone>(self, keys: &[&K]) -> Solution<K> {
        Solution::Violated(match self {
            Self::Holds(order) => return Solution::Holds(order),
            Self::Unknown(why) => return Solution::Unknown(why),
            Self::Violated(Refutation::NotCausal(violations)) => {
                Refutation::NotCausal(violations.into_iter().map(|one| one.named(keys)).collect())
            }
            Self::Violated(Refutation::Forced(proof)) => Refutation::Forced(proof.named(keys)),
            Self::Violated(Refutation::EitherWay { one, other, forwards, backwards }) => {
                let (forwards, backwards) = (forwards.named(keys), backwards.named(keys));
                Refutation::EitherWay { one, other, forwards, backwards }
            }
            Self::Violated(Refutation::Exhausted { txns, circles }) => {
                Refutation::Exhausted { txns, circles }
            }
        })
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
        let (from, to) = (self.from.txn, self.to.txn);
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
            lemma.since.iter().try_for_each(|step| writeln!(f, "    {step}"))?;
        }
        let indent = if self.lemmas.is_empty() { "  " } else { "    " };
        if !self.lemmas.is_empty() {
            f.write_str("  which gives a cycle:\n")?;
        }
        self.cycle
            .iter()
            .enumerate()
            .try_for_each(|(at, step)| write!(f, "{}{indent}{step}", if at == 0 { "" } else { "\n" }))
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
                for (at, txn) in txns.iter().enumerate() {
                    write!(f, "{}{txn}", if at == 0 { "" } else { ", " })?;
                }
                write!(f, " were tried, and led to {circles} cycles")
            }
        }
    }
}

/// The kind of a moment at this level.
pub(super) const fn points(isolation: Isolation, is_start: bool) -> Point {
    match (isolation.has_snapshots(), is_start) {
        (false, _) => Point::Whole,
        (true, true) => Point::Start,
        (true, false) => Point::Commit,
    }
}
