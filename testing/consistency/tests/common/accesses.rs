//! Histories of registers, and the weaker models by their definitions.

use quorate_consistency::{
    CausalModel, Guarantee, Guarantees, History, HistoryBuilder,
    spec::{Access, RegisterRet, Registers},
};

use super::Rng;

pub type Accesses = History<Access<char, u8>, RegisterRet<u8>>;

pub const SPEC: Registers<char, u8> = Registers::new(0);
pub const NEVER_WRITTEN: u8 = 99;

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
/// value.
/// Each read returns the initial value, one that is written to its key, or one that is never written.
pub fn for_every_history(sizes: &[usize], mut visit: impl FnMut(&[Vec<Step>])) {
    let count: usize = sizes.iter().sum();
    for kinds in 0..4_usize.pow(count as u32) {
        // Each digit of `kinds` in base 4 selects a write or a read, and a key.
        let mut steps = Vec::new();
        for index in 0..count {
            let digit = kinds / 4_usize.pow(index as u32) % 4;
            steps.push(Step { is_write: digit < 2, key: ['x', 'y'][digit % 2], value: index as u8 + 1 });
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
        let key = ['x', 'y', 'z'][rng.below(keys)];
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
struct Sent {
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
    let mut sent: Vec<Vec<Sent>> = vec![Vec::new(); processes];
    let mut seen = vec![vec![0; processes]; processes];
    let mut arrived: Vec<Vec<Dot>> = vec![Vec::new(); processes];
    let mut steps = vec![Vec::new(); processes];
    for number in 0..operations {
        let process = rng.below(processes);
        for _ in 0..rng.below(4) {
            let from = rng.below(processes);
            let Some(Sent { clock: past, .. }) = sent[from].get(seen[process][from]) else { continue };
            let is_ready = past.iter().zip(&seen[process]).all(|(past, seen)| past <= seen);
            if from != process && (model == CausalModel::Pram || is_ready) {
                arrived[process].push(Dot { process: from, sequence: seen[process][from] });
                seen[process][from] += 1;
            }
        }

        let key = *rng.pick(&['x', 'y', 'z']);
        if rng.chance(40) {
            let value = number as u8 + 1;
            arrived[process].push(Dot { process, sequence: sent[process].len() });
            sent[process].push(Sent { key, value, clock: seen[process].clone() });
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

/// Checks session guarantees by a definition that tries every order of all writes: one order for each read of
/// a session, or with monotonic reads one for all of them.
pub fn session_oracle(oracle: &Oracle, guarantees: Guarantees) -> bool {
    let steps = &oracle.steps;
    let process_of = &oracle.process_of;
    let write = |index: usize| steps[index].is_write;
    let source = |read: usize| (0..oracle.len()).find(|index| steps[*index].is_source_of(steps[read]));
    let must_precede = |one: usize, other: usize, process: usize| {
        let is_own = process_of[one] == process_of[other] && one < other;
        let has = |guarantee| guarantees.has(guarantee);
        match (write(one), write(other)) {
            (true, true) => {
                let follows = (0..other).any(|read| {
                    process_of[read] == process_of[other] && !write(read) && source(read) == Some(one)
                });
                is_own && has(Guarantee::MonotonicWrites) || follows && has(Guarantee::WritesFollowReads)
            }
            (true, false) => is_own && has(Guarantee::ReadYourWrites) || source(other) == Some(one),
            (false, true) => is_own && process_of[one] == process,
            (false, false) => is_own && has(Guarantee::MonotonicReads),
        }
    };

    let holds = |process: usize, reads: u16| {
        let members = reads | oracle.set_where(write);
        let before: Vec<_> = (0..oracle.len())
            .map(|index| oracle.set_where(|one| one != index && must_precede(one, index, process)))
            .collect();
        oracle.has_order(members, &before, reads)
    };
    (0..oracle.len()).filter(|index| !write(*index)).all(|read| {
        let process = process_of[read];
        let all = oracle.set_where(|index| !write(index) && process_of[index] == process);
        holds(process, if guarantees.has(Guarantee::MonotonicReads) { all } else { 1 << read })
    })
}

/// Decides what a model allows by definitions that try all orders of a few operations. A set of operations is
/// a bit set.
pub struct Oracle {
    pub steps: Vec<Step>,
    pub process_of: Vec<usize>,
}

impl Oracle {
    pub fn new(processes: &[Vec<Step>]) -> Self {
        let process_of =
            processes.iter().enumerate().flat_map(|(index, steps)| steps.iter().map(move |_| index));
        Self { steps: processes.iter().flatten().copied().collect(), process_of: process_of.collect() }
    }

    pub fn len(&self) -> usize {
        self.steps.len()
    }

    /// For each operation, the earlier ones of its process.
    pub fn program_order(&self) -> Vec<u16> {
        let before = |index: usize| {
            (0..index)
                .filter(|other| self.process_of[*other] == self.process_of[index])
                .fold(0, |set, index| set | 1 << index)
        };
        (0..self.len()).map(before).collect()
    }

    /// Whether these operations have an order that agrees with `before`, and in which each of the reads in
    /// `seen` is legal.
    pub fn has_order(&self, members: u16, before: &[u16], seen: u16) -> bool {
        self.extend_order(members, before, seen, [0; 3])
    }

    fn extend_order(&self, remaining: u16, before: &[u16], seen: u16, state: [u8; 3]) -> bool {
        if remaining == 0 {
            return true;
        }
        (0..self.len()).filter(|index| remaining >> index & 1 == 1 && before[*index] & remaining == 0).any(
            |index| {
                let Step { is_write, key, value } = self.steps[index];
                let key_index = key as usize - 'x' as usize;
                let mut next = state;
                if is_write {
                    next[key_index] = value;
                } else if seen >> index & 1 == 1 && state[key_index] != value {
                    return false;
                }
                self.extend_order(remaining & !(1 << index), before, seen, next)
            },
        )
    }

    pub fn all(&self) -> u16 {
        (1 << self.len()) - 1
    }

    pub fn set_where(&self, predicate: impl Fn(usize) -> bool) -> u16 {
        (0..self.len()).filter(|index| predicate(*index)).fold(0, |set, index| set | 1 << index)
    }

    pub fn sequential(&self) -> bool {
        self.has_order(self.all(), &self.program_order(), self.all())
    }

    /// Whether each process has an order of all writes and its own reads.
    pub fn pram(&self) -> bool {
        let order = self.program_order();
        self.process_of.iter().all(|process| {
            let view =
                self.set_where(|index| self.steps[index].is_write || self.process_of[index] == *process);
            self.has_order(view, &order, view)
        })
    }

    /// The smallest causal order; `None` if it has a cycle.
    pub fn least_causal_order(&self) -> Option<Vec<u16>> {
        let mut past = self.program_order();
        for (index, step) in self.steps.iter().enumerate().filter(|(_, step)| !step.is_write) {
            past[index] |= self.set_where(|write| self.steps[write].is_source_of(*step));
        }
        for _ in 0..self.len() {
            let before = past.clone();
            for set in &mut past {
                *set |= (0..self.len())
                    .filter(|index| *set >> index & 1 == 1)
                    .fold(0, |all, index| all | before[index]);
            }
        }
        (0..self.len()).all(|index| past[index] >> index & 1 == 0).then_some(past)
    }

    /// Like [`Self::causal`], with only the smallest causal order. If any order satisfies the model, this one
    /// does.
    pub fn holds_with_least_order(&self, model: CausalModel) -> bool {
        if model == CausalModel::Pram {
            self.pram()
        } else {
            self.least_causal_order().is_some_and(|past| self.causal_by(model, &past))
        }
    }

    /// Bouajjani et al., POPL 2017, §3: checks the condition for one given strict partial order.
    fn causal_by(&self, model: CausalModel, past: &[u16]) -> bool {
        let program = self.program_order();
        let each = |seen: &dyn Fn(usize) -> u16, order: &[u16]| {
            (0..self.len()).all(|index| self.has_order(past[index] | 1 << index, order, seen(index)))
        };
        match model {
            CausalModel::Pram => self.pram(),
            CausalModel::Causal => each(&|index| 1 << index, past),
            CausalModel::CausalMemory => each(&|index| program[index] | 1 << index, past),
            CausalModel::CausalConvergent => {
                self.total_orders(past, &mut |order| each(&|index| 1 << index, order))
            }
        }
    }

    /// Whether some total order that agrees with `past` satisfies the condition.
    fn total_orders(&self, past: &[u16], holds: &mut dyn FnMut(&[u16]) -> bool) -> bool {
        let mut work = vec![(0_u16, vec![0_u16; self.len()])];
        while let Some((done, order)) = work.pop() {
            if done == self.all() {
                if holds(&order) {
                    return true;
                }
                continue;
            }
            for index in (0..self.len()).filter(|index| done >> index & 1 == 0 && past[*index] & !done == 0) {
                let mut order = order.clone();
                order[index] = done;
                work.push((done | 1 << index, order));
            }
        }
        false
    }

    pub fn causal(&self, model: CausalModel, orders: &[Vec<u16>]) -> bool {
        let program = self.program_order();
        let extends = |order: &&Vec<u16>| program.iter().zip(*order).all(|(own, order)| own & !order == 0);
        orders.iter().filter(extends).any(|order| self.causal_by(model, order))
    }
}

/// All strict partial orders of this many operations: for each operation, the earlier ones.
pub fn partial_orders(count: usize) -> Vec<Vec<u16>> {
    let pairs: Vec<(usize, usize)> = (0..count)
        .flat_map(|one| (0..count).map(move |other| (one, other)))
        .filter(|(a, b)| a != b)
        .collect();
    let mut found = Vec::new();
    for set in 0..1_u32 << pairs.len() {
        let mut before = vec![0_u16; count];
        for (number, (one, other)) in pairs.iter().enumerate() {
            if set >> number & 1 == 1 {
                before[*other] |= 1 << one;
            }
        }

        let is_order = (0..count).all(|index| {
            (0..count)
                .filter(|other| before[index] >> other & 1 == 1)
                .all(|other| before[other] >> index & 1 == 0 && before[other] & !before[index] == 0)
        });
        if is_order {
            found.push(before);
        }
    }
    found
}
