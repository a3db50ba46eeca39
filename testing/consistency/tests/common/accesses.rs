//! Histories of registers, and brute-force oracles for the models that are weaker than linearizability.
//!
//! A program is the list of the operations of one process. The causal models are those of Bouajjani et al.
//! (POPL 2017): causal consistency (CC), causal convergence (CCv) and causal memory (CM).

use quorate_consistency::{
    CausalModel, Guarantee, Guarantees, History, HistoryBuilder,
    spec::{Access, RegisterRet, Registers},
};

use super::Rng;

pub type Accesses = History<Access<char, u8>, RegisterRet<u8>>;

pub const SPEC: Registers<char, u8> = Registers::new(0);
pub const NEVER_WRITTEN: u8 = 99;
const KEYS: [char; 3] = ['x', 'y', 'z'];

/// A write of a value, or a read that returns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    is_write: bool,
    key: char,
    value: u8,
}

impl Step {
    fn is_source_of(self, read: Self) -> bool {
        self.is_write && self.key == read.key && self.value == read.value
    }
}

/// Parses processes that are separated by bars, such as `w x1, r y0 | r x1`.
pub fn parse(text: &str) -> Vec<Vec<Step>> {
    let step = |word: &str| {
        let mut letters = word.trim().chars();
        let is_write = letters.next() == Some('w');
        let mut rest = letters.filter(|c| *c != ' ');
        Step { is_write, key: rest.next().unwrap(), value: rest.collect::<String>().parse().unwrap() }
    };
    text.split('|').map(|process| process.split(',').map(step).collect()).collect()
}

/// A history in which the nth operations of all processes are concurrent, and precede the next ones.
pub fn in_rounds(programs: &[Vec<Step>]) -> Accesses {
    let mut builder = HistoryBuilder::new();
    for round in 0..programs.iter().map(Vec::len).max().unwrap_or(0) {
        let steps =
            (0..).zip(programs).filter_map(|(process, program)| Some((process, *program.get(round)?)));
        for (process, step) in steps.clone() {
            builder.invoke(process, op(step)).unwrap();
        }
        for (process, step) in steps {
            builder.ok(process, ret(step)).unwrap();
        }
    }
    builder.finish()
}

/// A history without concurrency, in which the processes run one after the other.
pub fn sequentially(programs: &[Vec<Step>]) -> Accesses {
    let mut builder = HistoryBuilder::new();
    for (process, program) in (0..).zip(programs) {
        for step in program {
            builder.invoke(process, op(*step)).unwrap();
            builder.ok(process, ret(*step)).unwrap();
        }
    }
    builder.finish()
}

fn op(step: Step) -> Access<char, u8> {
    if step.is_write { Access::Write(step.key, step.value) } else { Access::Read(step.key) }
}

fn ret(step: Step) -> RegisterRet<u8> {
    if step.is_write { RegisterRet::Written } else { RegisterRet::Value(step.value) }
}

/// Visits every history of processes with these numbers of operations, on two keys. Each write has its own
/// value. Each read returns the initial value, one that is written to its key, or one that is never written.
pub fn for_every_history(sizes: &[usize], mut visit: impl FnMut(&[Vec<Step>])) {
    let count: usize = sizes.iter().sum();
    for kinds in 0..4_usize.pow(count as u32) {
        // Each digit of `kinds` in base 4 selects a write or a read, and a key.
        let mut steps = Vec::new();
        for index in 0..count {
            let digit = kinds / 4_usize.pow(index as u32) % 4;
            steps.push(Step { is_write: digit < 2, key: KEYS[digit % 2], value: index as u8 + 1 });
        }

        let possible_values = |step: &Step| -> Vec<u8> {
            if step.is_write {
                return vec![step.value];
            }
            [0, NEVER_WRITTEN].into_iter().chain(written_values(&steps, step.key)).collect()
        };
        let values: Vec<Vec<u8>> = steps.iter().map(possible_values).collect();

        // Count through all combinations, with one digit per step.
        let mut digits = vec![0; count];
        loop {
            let mut chosen =
                (0..count).map(|index| Step { value: values[index][digits[index]], ..steps[index] });
            let programs: Vec<Vec<Step>> =
                sizes.iter().map(|size| chosen.by_ref().take(*size).collect()).collect();
            visit(&programs);

            let Some(index) = (0..count).find(|index| digits[*index] + 1 < values[*index].len()) else {
                break;
            };
            digits[index] += 1;
            digits[..index].fill(0);
        }
    }
}

fn written_values(steps: &[Step], key: char) -> impl Iterator<Item = u8> {
    steps.iter().filter(move |step| step.is_write && step.key == key).map(|step| step.value)
}

/// Random operations for each process. Most reads return a value that was written.
pub fn random_programs(rng: &mut Rng, processes: usize, operations: usize, keys: usize) -> Vec<Vec<Step>> {
    let mut steps = Vec::new();
    let mut process_of = Vec::new();
    for index in 0..operations {
        let key = KEYS[rng.below(keys)];
        process_of.push(rng.below(processes));
        steps.push(Step { is_write: rng.chance(45), key, value: index as u8 + 1 });
    }

    let mut programs = vec![Vec::new(); processes];
    for (mut step, process) in steps.iter().copied().zip(process_of) {
        if !step.is_write {
            let mut values = vec![if rng.chance(5) { NEVER_WRITTEN } else { 0 }];
            values.extend(written_values(&steps, step.key));
            step.value = *rng.pick(&values);
        }
        programs[process].push(step);
    }
    programs
}

/// A write that is replicated to the other processes.
#[derive(Clone)]
struct SentWrite {
    key: char,
    value: u8,
    /// How many writes of each process its writer had applied.
    clock: Vec<usize>,
}

/// The write with this sequence number of this process.
#[derive(Clone, Copy)]
struct Dot {
    process: usize,
    sequence: usize,
}

/// Simulates processes with one replica each, exactly as weak as the model. Writes arrive in the order of
/// each process (PRAM) or in causal order. A read returns the value that arrived last (PRAM, CM), the last
/// one in a single order of all writes (CCv), or any value that no other seen write has replaced (CC).
pub fn simulate_replicas(
    rng: &mut Rng,
    model: CausalModel,
    processes: usize,
    operations: usize,
) -> Vec<Vec<Step>> {
    let mut sent: Vec<Vec<SentWrite>> = vec![Vec::new(); processes];
    // For each process, how many writes of each process it has applied.
    let mut seen = vec![vec![0; processes]; processes];
    // For each process, the writes that it has applied, in their order.
    let mut arrived: Vec<Vec<Dot>> = vec![Vec::new(); processes];
    let mut steps = vec![Vec::new(); processes];

    for number in 0..operations {
        let process = rng.below(processes);

        // The process first receives a few writes.
        for _ in 0..rng.below(4) {
            let from = rng.below(processes);
            let Some(SentWrite { clock: past, .. }) = sent[from].get(seen[process][from]) else { continue };
            let is_ready = past.iter().zip(&seen[process]).all(|(past, seen)| past <= seen);
            let is_deliverable = model == CausalModel::Pram || is_ready;
            if from != process && is_deliverable {
                arrived[process].push(Dot { process: from, sequence: seen[process][from] });
                seen[process][from] += 1;
            }
        }

        let key = *rng.pick(&KEYS);
        if rng.chance(40) {
            let value = number as u8 + 1;
            arrived[process].push(Dot { process, sequence: sent[process].len() });
            sent[process].push(SentWrite { key, value, clock: seen[process].clone() });
            seen[process][process] += 1;
            steps[process].push(Step { is_write: true, key, value });
            continue;
        }

        let write = |dot: &Dot| &sent[dot.process][dot.sequence];
        let of_key: Vec<_> = arrived[process].iter().copied().filter(|dot| write(dot).key == key).collect();
        let is_overwritten =
            |dot: &Dot| of_key.iter().any(|other| write(other).clock[dot.process] > dot.sequence);
        let timestamp = |dot: &&Dot| (write(dot).clock.iter().sum::<usize>(), dot.process);
        let siblings: Vec<_> = of_key.iter().filter(|dot| !is_overwritten(dot)).collect();
        let read = match model {
            CausalModel::Pram | CausalModel::CausalMemory => of_key.last(),
            CausalModel::CausalConvergent => of_key.iter().max_by_key(timestamp),
            CausalModel::Causal => (!siblings.is_empty()).then(|| *rng.pick(&siblings)),
        };
        steps[process].push(Step { is_write: false, key, value: read.map_or(0, |dot| write(dot).value) });
    }
    steps
}

/// A set of operations, with one bit for the index of each.
pub type OpSet = u16;

/// A strict partial order, as the set of the predecessors of each operation.
pub type Predecessors = [OpSet];

const fn singleton(index: usize) -> OpSet {
    1 << index
}

const fn contains(set: OpSet, index: usize) -> bool {
    set & singleton(index) != 0
}

const fn is_subset(set: OpSet, superset: OpSet) -> bool {
    set & !superset == 0
}

/// Checks session guarantees by a definition that tries every order of all writes: one order for each read of
/// a session, or with monotonic reads one for all of them.
pub fn session_oracle(oracle: &Oracle, guarantees: Guarantees) -> bool {
    let steps = &oracle.steps;
    let process_of = &oracle.process_of;
    let is_write = |index: usize| steps[index].is_write;
    let reads_of =
        |process: usize| oracle.set_where(|index| !is_write(index) && process_of[index] == process);
    let source = |read: usize| (0..oracle.len()).find(|index| steps[*index].is_source_of(steps[read]));

    // Whether `first` must come before `second` in an order that explains reads of `process`.
    let must_precede = |first: usize, second: usize, process: usize| {
        let is_program_order = process_of[first] == process_of[second] && first < second;
        let is_ordered_by = |guarantee| is_program_order && guarantees.has(guarantee);
        match (is_write(first), is_write(second)) {
            (true, true) => {
                let writer_reads = reads_of(process_of[second]);
                let was_read =
                    (0..second).any(|read| contains(writer_reads, read) && source(read) == Some(first));
                let follows_read = was_read && guarantees.has(Guarantee::WritesFollowReads);
                is_ordered_by(Guarantee::MonotonicWrites) || follows_read
            }
            (true, false) => is_ordered_by(Guarantee::ReadYourWrites) || source(second) == Some(first),
            (false, true) => is_program_order && process_of[first] == process,
            (false, false) => is_ordered_by(Guarantee::MonotonicReads),
        }
    };

    (0..oracle.len()).filter(|index| !is_write(*index)).all(|read| {
        let process = process_of[read];
        let reads =
            if guarantees.has(Guarantee::MonotonicReads) { reads_of(process) } else { singleton(read) };
        let order: Vec<_> = (0..oracle.len())
            .map(|second| oracle.set_where(|first| first != second && must_precede(first, second, process)))
            .collect();
        oracle.has_legal_order(reads | oracle.set_where(is_write), &order, reads)
    })
}

/// Decides what a model allows by definitions that try all orders of a few operations.
pub struct Oracle {
    /// The operations of all processes, one program after the other.
    steps: Vec<Step>,
    process_of: Vec<usize>,
}

impl Oracle {
    pub fn new(programs: &[Vec<Step>]) -> Self {
        let process_of =
            programs.iter().enumerate().flat_map(|(process, steps)| steps.iter().map(move |_| process));
        Self { steps: programs.iter().flatten().copied().collect(), process_of: process_of.collect() }
    }

    pub fn is_sequential(&self) -> bool {
        self.has_legal_order(self.all(), &self.program_order(), self.all())
    }

    /// Whether the model holds with one of these causal orders. Only those that contain the program order
    /// count.
    pub fn holds_with_any_order(&self, model: CausalModel, orders: &[Vec<OpSet>]) -> bool {
        let program_order = self.program_order();
        orders.iter().any(|order| {
            let contains_program_order =
                (0..self.len()).all(|index| is_subset(program_order[index], order[index]));
            contains_program_order && self.holds_with_order(model, order)
        })
    }

    /// Whether the model holds with the smallest causal order. If any order satisfies the model, this one
    /// does.
    pub fn holds_with_least_order(&self, model: CausalModel) -> bool {
        if model == CausalModel::Pram {
            self.is_pram()
        } else {
            self.least_causal_order().is_some_and(|past| self.holds_with_order(model, &past))
        }
    }

    /// Checks the condition of Bouajjani et al. (§3) for one causal order.
    fn holds_with_order(&self, model: CausalModel, past: &Predecessors) -> bool {
        // Whether each operation and its causal past can be ordered so that the `checked` reads are legal.
        let is_each_explained = |checked: &dyn Fn(usize) -> OpSet, order: &Predecessors| {
            (0..self.len())
                .all(|index| self.has_legal_order(past[index] | singleton(index), order, checked(index)))
        };

        match model {
            CausalModel::Pram => self.is_pram(),
            CausalModel::Causal => is_each_explained(&singleton, past),
            CausalModel::CausalMemory => {
                let program_order = self.program_order();
                is_each_explained(&|index| program_order[index] | singleton(index), past)
            }
            CausalModel::CausalConvergent => {
                self.any_total_order(past, &|order| is_each_explained(&singleton, order))
            }
        }
    }

    /// Whether each process has a legal order of all writes and its own reads.
    fn is_pram(&self) -> bool {
        let order = self.program_order();
        self.process_of.iter().all(|process| {
            let view =
                self.set_where(|index| self.steps[index].is_write || self.process_of[index] == *process);
            self.has_legal_order(view, &order, view)
        })
    }

    fn program_order(&self) -> Vec<OpSet> {
        let predecessors = |index: usize| {
            self.set_where(|other| other < index && self.process_of[other] == self.process_of[index])
        };
        (0..self.len()).map(predecessors).collect()
    }

    /// The transitive closure of the program order and the reads-from relation; `None` if it has a cycle.
    fn least_causal_order(&self) -> Option<Vec<OpSet>> {
        let mut past = self.program_order();
        for (index, step) in self.steps.iter().enumerate().filter(|(_, step)| !step.is_write) {
            past[index] |= self.set_where(|write| self.steps[write].is_source_of(*step));
        }

        // This is Warshall's algorithm.
        for middle in 0..self.len() {
            for index in 0..self.len() {
                if contains(past[index], middle) {
                    past[index] |= past[middle];
                }
            }
        }

        let has_cycle = (0..self.len()).any(|index| contains(past[index], index));
        if has_cycle { None } else { Some(past) }
    }

    /// Whether `members` have a total order that extends `order`, and in which each read in `checked` returns
    /// the last written value.
    fn has_legal_order(&self, members: OpSet, order: &Predecessors, checked: OpSet) -> bool {
        self.has_legal_order_from([0; KEYS.len()], members, order, checked)
    }

    /// Like [`Self::has_legal_order`], for registers that hold `values`.
    fn has_legal_order_from(
        &self,
        values: [u8; KEYS.len()],
        remaining: OpSet,
        order: &Predecessors,
        checked: OpSet,
    ) -> bool {
        if remaining == 0 {
            return true;
        }

        let may_be_next = |index: &usize| contains(remaining, *index) && order[*index] & remaining == 0;
        (0..self.len()).filter(may_be_next).any(|index| {
            let Step { is_write, key, value } = self.steps[index];
            let key_index = key as usize - KEYS[0] as usize;
            let mut next_values = values;
            if is_write {
                next_values[key_index] = value;
            } else if contains(checked, index) && values[key_index] != value {
                return false;
            }
            self.has_legal_order_from(next_values, remaining & !singleton(index), order, checked)
        })
    }

    /// Whether some total order that extends `past` satisfies the condition.
    fn any_total_order(&self, past: &Predecessors, condition: &dyn Fn(&Predecessors) -> bool) -> bool {
        let mut stack = vec![(0, vec![0; self.len()])];
        while let Some((placed, order)) = stack.pop() {
            if placed == self.all() && condition(&order) {
                return true;
            }
            for index in 0..self.len() {
                if !contains(placed, index) && is_subset(past[index], placed) {
                    let mut order = order.clone();
                    order[index] = placed;
                    stack.push((placed | singleton(index), order));
                }
            }
        }
        false
    }

    fn len(&self) -> usize {
        self.steps.len()
    }

    fn all(&self) -> OpSet {
        (1 << self.len()) - 1
    }

    fn set_where(&self, predicate: impl Fn(usize) -> bool) -> OpSet {
        (0..self.len()).filter(|index| predicate(*index)).fold(0, |set, index| set | singleton(index))
    }
}

/// All strict partial orders of this many operations, each as [`Predecessors`].
pub fn partial_orders(count: usize) -> Vec<Vec<OpSet>> {
    let pairs: Vec<(usize, usize)> = (0..count)
        .flat_map(|first| (0..count).map(move |second| (first, second)))
        .filter(|(first, second)| first != second)
        .collect();

    // Each relation is a subset of the pairs, with one bit for each.
    let mut orders = Vec::new();
    for relation in 0..1_u32 << pairs.len() {
        let mut predecessors = vec![0; count];
        for (bit, (first, second)) in pairs.iter().enumerate() {
            if relation >> bit & 1 == 1 {
                predecessors[*second] |= singleton(*first);
            }
        }

        // No operation precedes itself, so a transitive relation has no cycle.
        let is_transitive = pairs.iter().all(|(first, second)| {
            !contains(predecessors[*second], *first) || is_subset(predecessors[*first], predecessors[*second])
        });
        if is_transitive {
            orders.push(predecessors);
        }
    }
    orders
}
