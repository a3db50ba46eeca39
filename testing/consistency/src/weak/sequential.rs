use alloc::{collections::BTreeMap, vec::Vec};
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
    /// The operations of each process.
    lanes: Vec<Vec<(OpId, usize)>>,
    here: Here<S::State>,
    /// How many operations that returned are not in the order yet.
    missing: usize,
    order: Vec<OpId>,
    frames: Vec<Frame<S::State>>,
    memo: Memo<Here<S::State>, 1>,
    stuck: Stuck,
    steps: u64,
    verdict: Option<SequentialVerdict>,
    options: Options,
}

/// A configuration: how many operations of each process are ordered, and the state of each key.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Here<T> {
    places: Vec<u32>,
    states: Vec<T>,
}

/// A configuration, how the search reached it, and what to try next.
struct Frame<T> {
    undo: Option<(usize, usize, T)>,
    /// The processes to try. The next one is last.
    candidates: Vec<usize>,
    /// The current process, and the states to which its operation may lead.
    trying: usize,
    states: Vec<T>,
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
        let mut lanes: Vec<Vec<(OpId, usize)>> = Vec::new();
        let mut missing = 0;
        for ids in program_order(history)? {
            let mut lane = Vec::with_capacity(ids.len());
            for id in ids {
                let Some(operation) = history.get(id) else { continue };
                let next = keys.len();
                let key = *keys.entry(spec.key(&operation.op)).or_insert(next);
                lane.push((id, key));
                missing += usize::from(operation.ret().is_some());
            }
            lanes.push(lane);
        }
        let mut states: Vec<_> = keys.into_iter().map(|(key, at)| (at, spec.init(&key))).collect();
        states.sort_unstable_by_key(|(at, _)| *at);
        let mut search = Self {
            spec,
            history,
            here: Here {
                places: lanes.iter().map(|_| 0).collect(),
                states: states.into_iter().map(|(_, state)| state).collect(),
            },
            lanes,
            missing,
            order: Vec::new(),
            frames: Vec::new(),
            memo: Memo::new(SlotSet::EMPTY, options),
            stuck: Stuck::default(),
            steps: 0,
            verdict: None,
            options,
        };
        search.open(None);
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
        if self.missing == 0 {
            self.verdict = Some(SequentialVerdict::Ok(Witness { order: self.order.clone() }));
            return;
        }
        let Some(frame) = self.frames.last_mut() else {
            self.verdict = Some(SequentialVerdict::Violation(core::mem::take(&mut self.stuck)));
            return;
        };
        if let Some(state) = frame.states.pop() {
            let process = frame.trying;
            self.put(process, state);
        } else if let Some(process) = frame.candidates.pop() {
            frame.trying = process;
            let mut states = core::mem::take(&mut frame.states);
            self.step_all(process, &mut states);
            states.reverse();
            if let Some(frame) = self.frames.last_mut() {
                frame.states = states;
            }
        } else {
            self.back();
        }
    }

    /// The next operation of a process.
    fn next(&self, process: usize) -> Option<(OpId, usize)> {
        self.lanes[process].get(self.here.places[process] as usize).copied()
    }

    /// The states after the next operation of a process. For a pending operation, only those that differ from
    /// the current state.
    fn step_all(&self, process: usize, states: &mut Vec<S::State>) {
        let Some((id, key)) = self.next(process) else { return };
        let Some(operation) = self.history.get(id) else { return };
        let state = &self.here.states[key];
        self.spec.step_all(state, &operation.op, operation.ret(), states);
        if operation.ret().is_none() {
            states.retain(|next| next != state);
        }
    }

    /// Adds the next operation of a process to the order.
    fn put(&mut self, process: usize, state: S::State) {
        let Some((id, key)) = self.next(process) else { return };
        let before = core::mem::replace(&mut self.here.states[key], state);
        self.here.places[process] += 1;
        self.order.push(id);
        self.missing -= usize::from(self.history.get(id).is_some_and(|operation| operation.ret().is_some()));
        match self.memo.insert(0, &SlotSet::EMPTY, &self.here) {
            Insertion::New => self.open(Some((process, key, before))),
            Insertion::Visited => self.undo(process, key, before),
            Insertion::Full => self.verdict = Some(SequentialVerdict::Unknown(Unknown::Memo)),
        }
    }

    fn back(&mut self) {
        if let Some(Frame { undo: Some((process, key, before)), .. }) = self.frames.pop() {
            self.undo(process, key, before);
        }
    }

    fn undo(&mut self, process: usize, key: usize, before: S::State) {
        self.here.states[key] = before;
        self.here.places[process] -= 1;
        if let Some(id) = self.order.pop() {
            self.missing +=
                usize::from(self.history.get(id).is_some_and(|operation| operation.ret().is_some()));
        }
    }

    /// What to try from here: a single read if one is legal (see [`Reduction::ReadsAtOnce`]), otherwise each
    /// process's next operation, in the order of invocations.
    fn open(&mut self, undo: Option<(usize, usize, S::State)>) {
        let mut next: Vec<_> = (0..self.lanes.len()).filter_map(|at| Some((self.next(at)?.0, at))).collect();
        if self.order.len() >= self.stuck.order.len() {
            self.stuck.order.clone_from(&self.order);
            self.stuck.waiting = next.iter().map(|(id, _)| *id).collect();
        }
        let mut states = Vec::new();
        let is_ready = |(id, at): &(OpId, usize)| {
            states.clear();
            let Some(operation) = self.history.get(*id) else { return false };
            if operation.ret().is_none() || !self.spec.is_read_only(&operation.op, operation.ret()) {
                return false;
            }
            self.step_all(*at, &mut states);
            !states.is_empty()
        };
        let reads_at_once = self.options.reductions.has(Reduction::ReadsAtOnce);
        let ready = next.iter().copied().find(is_ready).filter(|_| reads_at_once);
        if let Some(ready) = ready {
            next = [ready].into();
        }
        next.sort_unstable_by(|one, other| other.cmp(one));
        let candidates = next.into_iter().map(|(_, at)| at).collect();
        self.frames.push(Frame { undo, candidates, trying: 0, states: Vec::new() });
    }
}
