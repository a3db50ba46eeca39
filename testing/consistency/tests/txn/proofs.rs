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

/// The path that must exist for a true step, if it needs one.
struct Premise(Option<(Moment, Moment)>);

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

    fn moment(&self, txn: TxnId, is_start: bool) -> Moment {
        let is_serial = matches!(self.isolation, Isolation::Serializable | Isolation::StrictSerializable);
        let point = match (is_serial, is_start) {
            (true, _) => Point::Whole,
            (false, true) => Point::Start,
            (false, false) => Point::Commit,
        };
        Moment { txn, point }
    }

    fn start(&self, txn: TxnId) -> Moment {
        self.moment(txn, true)
    }

    fn commit(&self, txn: TxnId) -> Moment {
        self.moment(txn, false)
    }

    /// The moments whose order puts one writer of a key before another.
    fn write_order(&self, one: TxnId, other: TxnId) -> (Moment, Moment) {
        (self.commit(one), self.moment(other, SNAPSHOT_LEVELS.contains(&self.isolation)))
    }

    fn reads_from(&self, reader: TxnId, key: &K, writer: TxnId) -> bool {
        let seen = self.reads[reader.index()].get(key).and_then(Option::as_ref);
        seen.is_some() && seen == self.writes[writer.index()].get(key) && reader != writer
    }

    fn is_valid_proof(&self, proof: &Proof<K>, assumption: Option<(TxnId, TxnId)>) -> bool {
        let is_true = |step: &ProofStep<K>, before: usize| {
            let premise = self.premise(step, assumption);
            let is_lemma = || proof.lemmas[..before].iter().any(|lemma| lemma.step == *step);
            premise.is_some_and(|premise| premise.0.is_none() || is_lemma())
        };

        let is_path = |steps: &[ProofStep<K>], from: Moment, to: Moment| {
            steps.first().is_some_and(|first| first.from == from)
                && steps.last().is_some_and(|last| last.to == to)
                && steps.windows(2).all(|pair| pair[0].to == pair[1].from)
        };

        let lemmas = proof.lemmas.iter().enumerate().all(|(index, lemma)| {
            lemma.since.iter().all(|step| is_true(step, index))
                && matches!(self.premise(&lemma.step, assumption),
                    Some(Premise(Some((from, to)))) if is_path(&lemma.since, from, to))
        });

        let Some(first) = proof.cycle.first() else { return false };
        lemmas
            && is_path(&proof.cycle, first.from, first.from)
            && proof.cycle.iter().all(|step| is_true(step, proof.lemmas.len()))
    }

    /// Returns the premise of a step; `None` if the step is false.
    fn premise(&self, step: &ProofStep<K>, assumption: Option<(TxnId, TxnId)>) -> Option<Premise> {
        let ProofStep { from, to, reason } = step;
        let one = from.txn;
        let other = to.txn;
        let txn = self.history.get(one)?;
        let next = self.history.get(other)?;
        let is_commit_to_start = *from == self.commit(one) && *to == self.start(other);
        let is_start_to_commit = *from == self.start(one) && *to == self.commit(other);
        let is_write_order = (*from, *to) == self.write_order(one, other);
        let writes = |txn: TxnId, key: &K| self.writes[txn.index()].contains_key(key);
        let (is_true, premise) = match reason {
            Reason::Within => (one == other && is_start_to_commit && from != to, None),
            Reason::Session => (txn.process == next.process && one < other && is_commit_to_start, None),
            Reason::RealTime => {
                let ended = if txn.status == Status::Committed { txn.ended() } else { None };
                let is_known = REAL_TIME_LEVELS.contains(&self.isolation) && self.history.has_real_time();
                (is_known && ended.is_some_and(|ended| ended < next.invoked()) && is_commit_to_start, None)
            }
            Reason::Read(key) => (self.reads_from(other, key, one) && is_commit_to_start, None),
            Reason::Initial(key) => {
                let is_initial = self.reads[one.index()].get(key) == Some(&None);
                (is_initial && writes(other, key) && one != other && is_start_to_commit, None)
            }
            Reason::Version { key, reader } => {
                let is_true = writes(one, key) && self.reads_from(*reader, key, other) && is_write_order;
                (is_true && one != other, Some((*from, self.start(*reader))))
            }
            Reason::Unseen { key, writer } => {
                let is_true = self.reads_from(one, key, *writer) && writes(other, key) && is_start_to_commit;
                (is_true && other != one && other != *writer, Some((self.commit(*writer), *to)))
            }
            Reason::Conflict(key) => {
                let is_true = writes(one, key) && writes(other, key) && one != other && is_write_order;
                let is_true = is_true && SNAPSHOT_LEVELS.contains(&self.isolation);
                (is_true, Some((self.start(one), self.commit(other))))
            }
            Reason::Supposed => (assumption == Some((one, other)) && is_write_order, None),
        };
        is_true.then_some(Premise(premise))
    }
}
