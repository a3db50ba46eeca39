//! Small histories of transactions on lists, and a generator of correct and wrong ones.

use std::fmt::Write as _;

use quorate_consistency::txn::{ListOp, Status};
use quorate_machine::Rng;

pub(super) const KEYS: usize = 2;

pub(super) type Op = ListOp<usize, usize>;

/// The content of each list.
pub(super) type State = [Vec<usize>; KEYS];

/// A transaction. Each has a process of its own.
#[derive(Clone, Debug)]
pub(super) struct Txn {
    pub(super) ops: Vec<Op>,
    pub(super) status: Status,
    pub(super) invoked: usize,
    pub(super) ended: usize,
}

impl Txn {
    pub(super) fn apply(&self, state: &mut State) {
        for op in &self.ops {
            if let ListOp::Append(key, value) = op {
                state[*key].push(*value);
            }
        }
    }

    fn entry(&self, process: usize, kind: &str) -> String {
        let mut ops = String::new();
        for op in &self.ops {
            match op {
                ListOp::Append(key, value) => write!(ops, "[:append {key} {value}]").unwrap(),
                ListOp::Read(key, values) if kind == "ok" => write!(ops, "[:r {key} {values:?}]").unwrap(),
                ListOp::Read(key, _) => write!(ops, "[:r {key} nil]").unwrap(),
            }
        }
        format!("{{:process {process} :type :{kind} :f :txn :value [{ops}]}}\n")
    }
}

/// The history in Jepsen's format. Transactions with equal times overlap.
pub(super) fn to_edn(txns: &[Txn]) -> String {
    let mut text = String::new();
    for time in 0..=txns.iter().map(|txn| txn.ended).max().unwrap_or(0) {
        for (process, txn) in txns.iter().enumerate().filter(|(_, txn)| txn.invoked == time) {
            text += &txn.entry(process, "invoke");
        }

        for (process, txn) in txns.iter().enumerate().filter(|(_, txn)| txn.ended == time) {
            let kind = match txn.status {
                Status::Committed => "ok",
                Status::Aborted => "fail",
                Status::Unknown => "info",
            };
            text += &txn.entry(process, kind);
        }
    }
    text
}

/// A database that commits transactions one after the other, but may show stale, partial or wrong results.
pub(super) struct Generator {
    rng: Rng,
    last_value: usize,
}

impl Generator {
    pub(super) fn history(seed: u64) -> Vec<Txn> {
        let mut generator = Self { rng: Rng::new(seed), last_value: 0 };
        let count = [2, 3, 4, 4, 5, 5][generator.below(6)];
        let mut txns: Vec<Txn> = (0..count).map(|index| generator.txn(index)).collect();

        // The state after each number of transactions.
        let mut states = vec![State::default()];
        for txn in &txns {
            let mut state = states.last().unwrap().clone();
            generator.commit(txn, &mut state);
            states.push(state);
        }

        for (index, txn) in txns.iter_mut().enumerate() {
            generator.fill_reads(txn, &states[..=index], states.last().unwrap());
        }
        txns
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.rng.below(bound as u64)).unwrap()
    }

    fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }

    fn txn(&mut self, index: usize) -> Txn {
        // Early appends and late reads of all lists make anomalies between several transactions likely.
        let ops = if self.chance(45) {
            let count = 1 + self.below(3);
            (0..count).map(|_| self.any_op()).collect()
        } else if index >= KEYS {
            (0..KEYS).map(|key| ListOp::Read(key, Vec::new())).collect()
        } else if index > 0 && self.chance(40) {
            vec![ListOp::Read(index - 1, Vec::new()), self.append(index)]
        } else {
            vec![self.append(index)]
        };

        let appends = ops.iter().any(|op| matches!(op, ListOp::Append(..)));
        let status = match self.below(100) {
            0..5 => Status::Aborted,
            5..30 if appends => Status::Unknown,
            _ => Status::Committed,
        };
        let invoked = index + self.below(3);
        Txn { ops, status, invoked, ended: invoked + self.below(4) }
    }

    fn any_op(&mut self) -> Op {
        let key = self.below(KEYS);
        if self.chance(55) { self.append(key) } else { ListOp::Read(key, Vec::new()) }
    }

    fn append(&mut self, key: usize) -> Op {
        self.last_value += 1;
        ListOp::Append(key, self.last_value)
    }

    /// Applies all appends or none. Sometimes it loses one, or puts one at the wrong place.
    fn commit(&mut self, txn: &Txn, state: &mut State) {
        let (effect_percent, loss_percent) = match txn.status {
            Status::Committed => (100, 3),
            Status::Unknown => (80, 15),
            Status::Aborted => (20, 0),
        };
        if !self.chance(effect_percent) {
            return;
        }

        for op in &txn.ops {
            let ListOp::Append(key, value) = op else { continue };
            let list = &mut state[*key];
            if self.chance(4) {
                list.insert(0, *value);
            } else if !self.chance(loss_percent) {
                list.push(*value);
            }
        }
    }

    /// `earlier` has the states up to the transaction's commit, and `last` the one at the end of the history.
    fn fill_reads(&mut self, txn: &mut Txn, earlier: &[State], last: &State) {
        let mut view = earlier.last().unwrap().clone();
        for (key, list) in view.iter_mut().enumerate() {
            if self.chance(40) {
                list.clone_from(&earlier[self.below(earlier.len())][key]);
            }
        }

        for op in &mut txn.ops {
            match op {
                ListOp::Append(key, value) => view[*key].push(*value),
                ListOp::Read(key, values) => {
                    values.clone_from(&view[*key]);
                    self.corrupt(values, &last[*key]);
                }
            }
        }
    }

    /// Sometimes returns any version of the list, or changes its values.
    fn corrupt(&mut self, values: &mut Vec<usize>, last: &[usize]) {
        match self.below(100) {
            0..8 => *values = last[..self.below(last.len() + 1)].to_vec(),
            8 => values.push(1 + self.below(self.last_value + 1)),
            9 => values.reverse(),
            10 if !values.is_empty() => {
                values.remove(0);
            }
            _ => {}
        }
    }
}
