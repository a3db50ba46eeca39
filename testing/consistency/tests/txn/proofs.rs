//! Checks the refutations of the solver.

use std::collections::BTreeMap;

use quorate_consistency::txn::{
    History, Isolation, Moment, Point, Proof, ProofStep, Reason, Refutation, RegisterOp, Status, TxnId,
};

use super::isolation_oracle::{REAL_TIME_LEVELS, SNAPSHOT_LEVELS};

/// Whether a refutation is valid: each step is true or follows from earlier ones, and there is a cycle.
pub(crate) fn is_valid_refutation<K: Ord + Clone, V: Ord + Clone>(
    history: &History<RegisterOp<K, V>>,
    isolation: Isolation,
    why: &Refutation<K>,
) -> bool {
    let checker = ProofChecker::new(history, isolation);
    match why {
        Refutation::NotCausal(violations) => !violations.is_empty(),
        Refutation::Forced(proof) => checker.is_valid_proof(proof, None),
        Refutation::EitherWay { one, other, forwards, backwards } => {
            checker.is_valid_proof(forwards, Some((*one, *other)))
                && checker.is_valid_proof(backwards, Some((*other, *one)))
        }
        Refutation::Exhausted { txns, circles } => *circles > 0 && txns.len() > 1,
        _ => false,
    }
}

/// What a step needs besides the facts of the history.
enum Premise {
    Nothing,
    /// A lemma must show a path from the first moment to the second.
    Path(Moment, Moment),
}

struct ProofChecker<'a, K, V> {
    history: &'a History<RegisterOp<K, V>>,
    isolation: Isolation,
    /// For each transaction, the keys that it reads from others, with the values.
    reads: Vec<BTreeMap<K, Option<V>>>,
    /// For each transaction, its last writes.
    writes: Vec<BTreeMap<K, V>>,
}

impl<'a, K: Ord + Clone, V: Ord + Clone> ProofChecker<'a, K, V> {
    fn new(history: &'a History<RegisterOp<K, V>>, isolation: Isolation) -> Self {
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        for txn in history.transactions() {
            let mut seen = BTreeMap::new();
            let mut own = BTreeMap::new();
            for op in &txn.ops {
                match op {
                    RegisterOp::Write(key, value) => {
                        own.insert(key.clone(), value.clone());
                    }
                    RegisterOp::Read(key, value) if !own.contains_key(key) => {
                        seen.insert(key.clone(), value.clone());
                    }
                    RegisterOp::Read(..) => {}
                }
            }
            reads.push(if txn.status == Status::Committed { seen } else { BTreeMap::new() });
            writes.push(own);
        }
        Self { history, isolation, reads, writes }
    }

    /// At serializable levels, the start and the commit of a transaction are one moment.
    fn moment(&self, txn: TxnId, point: Point) -> Moment {
        let is_serial = matches!(self.isolation, Isolation::Serializable | Isolation::StrictSerializable);
        Moment { txn, point: if is_serial { Point::Whole } else { point } }
    }

    fn start(&self, txn: TxnId) -> Moment {
        self.moment(txn, Point::Start)
    }

    fn commit(&self, txn: TxnId) -> Moment {
        self.moment(txn, Point::Commit)
    }

    /// The moments whose order puts one writer of a key before another.
    fn write_order(&self, one: TxnId, other: TxnId) -> (Moment, Moment) {
        let may_overlap = !SNAPSHOT_LEVELS.contains(&self.isolation);
        (self.commit(one), if may_overlap { self.commit(other) } else { self.start(other) })
    }

    fn reads_from(&self, reader: TxnId, key: &K, writer: TxnId) -> bool {
        let seen = self.reads[reader.index()].get(key).and_then(Option::as_ref);
        seen.is_some() && seen == self.writes[writer.index()].get(key) && reader != writer
    }

    /// Whether a proof shows a cycle. It may assume that the first writer in `assumption` precedes the
    /// second.
    fn is_valid_proof(&self, proof: &Proof<K>, assumption: Option<(TxnId, TxnId)>) -> bool {
        // A step with a premise must be one of the first `lemma_count` lemmas.
        let is_true = |step: &ProofStep<K>, lemma_count: usize| match self.premise(step, assumption) {
            None => false,
            Some(Premise::Nothing) => true,
            Some(Premise::Path(..)) => proof.lemmas[..lemma_count].iter().any(|lemma| lemma.step == *step),
        };

        let is_path = |steps: &[ProofStep<K>], from: Moment, to: Moment| {
            steps.first().is_some_and(|first| first.from == from)
                && steps.last().is_some_and(|last| last.to == to)
                && steps.windows(2).all(|pair| pair[0].to == pair[1].from)
        };

        let are_lemmas_valid = proof.lemmas.iter().enumerate().all(|(index, lemma)| {
            let Some(Premise::Path(from, to)) = self.premise(&lemma.step, assumption) else { return false };
            is_path(&lemma.since, from, to) && lemma.since.iter().all(|step| is_true(step, index))
        });

        let Some(first) = proof.cycle.first() else { return false };
        are_lemmas_valid
            && is_path(&proof.cycle, first.from, first.from)
            && proof.cycle.iter().all(|step| is_true(step, proof.lemmas.len()))
    }

    /// Returns the premise of a step; `None` if the step is false.
    fn premise(&self, step: &ProofStep<K>, assumption: Option<(TxnId, TxnId)>) -> Option<Premise> {
        let ProofStep { from, to, reason } = step;
        let source = from.txn;
        let target = to.txn;
        let source_txn = self.history.get(source)?;
        let target_txn = self.history.get(target)?;

        let is_commit_to_start = *from == self.commit(source) && *to == self.start(target);
        let is_start_to_commit = *from == self.start(source) && *to == self.commit(target);
        let is_write_order = (*from, *to) == self.write_order(source, target);
        let writes = |txn: TxnId, key: &K| self.writes[txn.index()].contains_key(key);

        let mut premise = Premise::Nothing;
        let is_true = match reason {
            Reason::Within => is_start_to_commit && source == target && from != to,
            Reason::Session => {
                is_commit_to_start && source_txn.process == target_txn.process && source < target
            }
            Reason::RealTime => {
                let uses_real_time =
                    REAL_TIME_LEVELS.contains(&self.isolation) && self.history.has_real_time();
                let ended_before = source_txn.status == Status::Committed
                    && source_txn.ended().is_some_and(|ended| ended < target_txn.invoked());
                is_commit_to_start && uses_real_time && ended_before
            }
            Reason::Read(key) => is_commit_to_start && self.reads_from(target, key, source),
            Reason::Initial(key) => {
                let reads_initial = self.reads[source.index()].get(key) == Some(&None);
                is_start_to_commit && source != target && reads_initial && writes(target, key)
            }
            // The source is visible to a reader of the target's version, so it is the earlier writer.
            Reason::Version { key, reader } => {
                premise = Premise::Path(*from, self.start(*reader));
                is_write_order
                    && source != target
                    && writes(source, key)
                    && self.reads_from(*reader, key, target)
            }
            // The target overwrites the version that the source reads.
            Reason::Unseen { key, writer } => {
                premise = Premise::Path(self.commit(*writer), *to);
                let is_overwriter = target != source && target != *writer && writes(target, key);
                is_start_to_commit && is_overwriter && self.reads_from(source, key, *writer)
            }
            // Two writers of a key may not overlap, and the source starts before the target commits.
            Reason::Conflict(key) => {
                premise = Premise::Path(self.start(source), self.commit(target));
                let both_write = source != target && writes(source, key) && writes(target, key);
                is_write_order && both_write && SNAPSHOT_LEVELS.contains(&self.isolation)
            }
            Reason::Supposed => is_write_order && assumption == Some((source, target)),
        };
        is_true.then_some(premise)
    }
}
