//! The depth-first search for a sequentially consistent order. Each step appends the next operation of some
//! process, and a memo ensures that no configuration is explored twice.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::fmt;

use super::program::{Unsuitable, program_order};
use crate::{
    history::{History, OpId},
    linear::{Insertion, Memo, Options, Reduction, SlotSet, Unknown, Witness},
    spec::Nondeterministic,
};

/// Checks whether a history is sequentially consistent, without a limit on steps.
///
/// # Errors
/// If a process has two operations open at once.
pub fn check_sequential<S: Nondeterministic>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
) -> Result<SequentialVerdict, Unsuitable> {
    Ok(Sequencer::new(spec, history, Options::default())?.run(u64::MAX))
}

/// The result of a search for a sequential order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SequentialVerdict {
    /// The history is sequentially consistent, with this order.
    Ok(Witness),
    /// The history is not sequentially consistent.
    Violation(Stuck),
    /// The search has not finished.
    Unknown(Unknown),
}

impl SequentialVerdict {
    /// Whether the history is sequentially consistent; `None` if this is unknown.
    pub const fn is_sequential(&self) -> Option<bool> {
        match self {
            Self::Ok(_) => Some(true),
            Self::Violation(_) => Some(false),
            Self::Unknown(_) => None,
        }
    }
}

/// Where a failed search got stuck: the longest legal order that respects the order within each process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stuck {
    /// The operations in their order.
    pub order: Vec<OpId>,
    /// The next operation of each process.
    pub waiting: Vec<OpId>,
}

/// A search for a legal order of all operations that keeps the order within each process (Lamport, *How to
/// Make a Multiprocessor Computer That Correctly Executes Multiprocess Programs*, IEEE Trans. Comput. 1979).
/// It works in steps, is deterministic, and can continue after any step.
///
/// Unlike linearizability, sequential consistency is not local (Herlihy and Wing, TOPLAS 1990, §3.3), so all
/// keys are searched together. The memo stores the position of each process and the state. So for n
/// operations of p processes, a search takes at most about (n / p)ᵖ steps per state. The problem is
/// NP-complete (Gibbons and Korach, 1997).
pub struct Sequencer<'a, S: Nondeterministic> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    /// The operations of each process, in their order.
    programs: Vec<Vec<ProgramOp>>,
    current: Configuration<S::State>,
    /// How many operations that returned are not in the order yet.
    unordered_count: usize,
    order: Vec<OpId>,
    frames: Vec<Frame<S::State>>,
    /// The memo of the linearizability search. Its position and its slots are unused here.
    memo: Memo<Configuration<S::State>, 1>,
    stuck: Stuck,
    steps: u64,
    verdict: Option<SequentialVerdict>,
    options: Options,
}

#[derive(Clone, Copy)]
struct ProgramOp {
    id: OpId,
    /// The index of its key in [`Configuration::states`].
    key: usize,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Configuration<T> {
    /// How many operations of each process are ordered.
    positions: Vec<u32>,
    /// The state of each key.
    states: Vec<T>,
}

/// A configuration on the search's current path, with what to try next there.
struct Frame<T> {
    /// How to return to the previous configuration. The initial one has none.
    undo: Option<Undo<T>>,
    /// The processes to try. The next one is last.
    candidates: Vec<usize>,
    /// The process that is being tried.
    process: usize,
    /// The untried states to which its next operation may lead. The next one is last.
    next_states: Vec<T>,
}

/// What is needed to remove the last operation from the order.
struct Undo<T> {
    process: usize,
    key: usize,
    old_state: T,
}

impl<S: Nondeterministic> fmt::Debug for Sequencer<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sequencer").field("steps", &self.steps).finish_non_exhaustive()
    }
}

impl<'a, S: Nondeterministic> Sequencer<'a, S> {
    /// Prepares the search. Shortcuts and most reductions have no effect here.
    ///
    /// # Errors
    /// If a process has two operations open at once.
    pub fn new(
        spec: &'a S,
        history: &'a History<S::Op, S::Ret>,
        options: Options,
    ) -> Result<Self, Unsuitable> {
        let mut keys: BTreeMap<S::Key, usize> = BTreeMap::new();
        let mut states = Vec::new();
        let mut programs = Vec::new();
        let mut unordered_count = 0;
        for ids in program_order(history)? {
            let mut program = Vec::with_capacity(ids.len());
            for id in ids {
                let operation = &history.operations[id.index()];
                let key = *keys.entry(spec.key(&operation.op)).or_insert_with_key(|key| {
                    states.push(spec.init(key));
                    states.len() - 1
                });
                program.push(ProgramOp { id, key });
                unordered_count += usize::from(operation.ret().is_some());
            }
            programs.push(program);
        }

        let mut search = Self {
            spec,
            history,
            current: Configuration { positions: vec![0; programs.len()], states },
            programs,
            unordered_count,
            order: Vec::new(),
            frames: Vec::new(),
            memo: Memo::new(SlotSet::EMPTY, options),
            stuck: Stuck::default(),
            steps: 0,
            verdict: None,
            options,
        };
        search.push_frame(None);
        Ok(search)
    }

    /// Searches for at most this many more steps. The verdict is final unless it is `Unknown(Steps)`.
    pub fn run(&mut self, steps: u64) -> SequentialVerdict {
        for _ in 0..steps {
            if self.verdict.is_some() {
                break;
            }
            self.steps += 1;
            self.step();
        }
        self.verdict.clone().unwrap_or(SequentialVerdict::Unknown(Unknown::Steps))
    }

    /// How many steps the search has done.
    pub const fn steps(&self) -> u64 {
        self.steps
    }

    fn step(&mut self) {
        if self.unordered_count == 0 {
            self.verdict = Some(SequentialVerdict::Ok(Witness { order: self.order.clone() }));
            return;
        }
        let Some(frame) = self.frames.last_mut() else {
            self.verdict = Some(SequentialVerdict::Violation(core::mem::take(&mut self.stuck)));
            return;
        };

        if let Some(state) = frame.next_states.pop() {
            let process = frame.process;
            self.order_next_op(process, state);
        } else if let Some(process) = frame.candidates.pop() {
            let mut next_states = core::mem::take(&mut frame.next_states);
            self.step_all(process, &mut next_states);
            next_states.reverse();
            if let Some(frame) = self.frames.last_mut() {
                frame.process = process;
                frame.next_states = next_states;
            }
        } else if let Some(Frame { undo: Some(undo), .. }) = self.frames.pop() {
            self.undo(undo);
        }
    }

    fn next_op(&self, process: usize) -> Option<ProgramOp> {
        self.programs[process].get(self.current.positions[process] as usize).copied()
    }

    fn has_returned(&self, id: OpId) -> bool {
        self.history.operations[id.index()].ret().is_some()
    }

    /// Appends the states after the next operation of a process. For a pending operation, it omits the
    /// current state.
    fn step_all(&self, process: usize, next_states: &mut Vec<S::State>) {
        let Some(op) = self.next_op(process) else { return };
        let operation = &self.history.operations[op.id.index()];
        let state = &self.current.states[op.key];

        self.spec.step_all(state, &operation.op, operation.ret(), next_states);
        if operation.ret().is_none() {
            next_states.retain(|next| next != state);
        }
    }

    /// Appends the next operation of a process to the order. It leads to this state.
    fn order_next_op(&mut self, process: usize, state: S::State) {
        let Some(op) = self.next_op(process) else { return };
        let old_state = core::mem::replace(&mut self.current.states[op.key], state);
        self.current.positions[process] += 1;
        self.order.push(op.id);
        self.unordered_count -= usize::from(self.has_returned(op.id));

        let undo = Undo { process, key: op.key, old_state };
        match self.memo.insert(0, &SlotSet::EMPTY, &self.current) {
            Insertion::New => self.push_frame(Some(undo)),
            Insertion::Visited => self.undo(undo),
            Insertion::Full => self.verdict = Some(SequentialVerdict::Unknown(Unknown::Memo)),
        }
    }

    fn undo(&mut self, undo: Undo<S::State>) {
        self.current.states[undo.key] = undo.old_state;
        self.current.positions[undo.process] -= 1;
        if let Some(id) = self.order.pop() {
            self.unordered_count += usize::from(self.has_returned(id));
        }
    }

    /// Lists what to try in the current configuration: a single read if one is legal (see
    /// [`Reduction::ReadsAtOnce`]), and otherwise each process's next operation, in the order of invocations.
    fn push_frame(&mut self, undo: Option<Undo<S::State>>) {
        let mut next_ops: Vec<(OpId, usize)> = (0..self.programs.len())
            .filter_map(|process| Some((self.next_op(process)?.id, process)))
            .collect();
        if self.order.len() >= self.stuck.order.len() {
            self.stuck.order.clone_from(&self.order);
            self.stuck.waiting = next_ops.iter().map(|(id, _)| *id).collect();
        }

        if self.options.reductions.has(Reduction::ReadsAtOnce)
            && let Some(read) = next_ops.iter().find(|(id, process)| self.is_legal_read(*id, *process))
        {
            next_ops = vec![*read];
        }

        // The earliest invocation comes last, and is therefore tried first.
        next_ops.sort_unstable_by(|one, other| other.cmp(one));
        let candidates = next_ops.into_iter().map(|(_, process)| process).collect();
        self.frames.push(Frame { undo, candidates, process: 0, next_states: Vec::new() });
    }

    /// Whether `id`, the next operation of `process`, only reads, and can return its result now.
    fn is_legal_read(&self, id: OpId, process: usize) -> bool {
        let operation = &self.history.operations[id.index()];
        if operation.ret().is_none() || !self.spec.is_read_only(&operation.op, operation.ret()) {
            return false;
        }

        let mut next_states = Vec::new();
        self.step_all(process, &mut next_states);
        !next_states.is_empty()
    }
}
