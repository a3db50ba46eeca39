//! Checks a history key by key, and shares the step budget fairly among the keys.

use alloc::{boxed::Box, collections::BTreeMap, vec::Vec};
use core::fmt;

use super::{
    options::Options,
    search::{Search, SlotSet, Status, Subhistory},
    verdict::{Counterexample, Unknown, Verdict, Witness},
};
use crate::{
    history::{History, OpId, Outcome},
    index::{Idx as _, IndexVec, index_type},
    spec::{Call, Decision, Nondeterministic},
};

/// The largest number of open operations on one key, including pending ones.
pub const OPEN_MAX: usize = WIDE * 64;

// The number of words in the slot sets of a search. Each key uses the smallest that is large enough.
const NARROW: usize = 1;
const MIDDLE: usize = 4;
const WIDE: usize = 64;

/// The number of steps that a key gets in the first round, and the factor for each further round.
const ROUND_STEPS: u64 = 256;
const ROUND_GROWTH: u64 = 4;

/// Checks whether a history is linearizable.
///
/// This runs a [`Linearizer`] without a step limit.
#[doc(alias("linearizable", "knossos", "porcupine", "CheckOperations"))]
pub fn check<S: Nondeterministic>(spec: &S, history: &History<S::Op, S::Ret>) -> Verdict<S::Key, S::State> {
    Linearizer::new(spec, history, Options::default()).run(u64::MAX)
}

/// A search for a linearization, with a step budget. It is deterministic, and can be resumed after any step.
///
/// Keys are searched separately, in round-robin turns of growing length. A key that is hard to check
/// therefore does not hide an obvious violation on another key.
pub struct Linearizer<'a, S: Nondeterministic> {
    spec: &'a S,
    history: &'a History<S::Op, S::Ret>,
    keys: IndexVec<KeyIndex, KeyCheck<'a, S>>,
    /// The keys without a result.
    unfinished: Vec<KeyIndex>,
    /// The index in `unfinished` of the key whose turn it is.
    turn: usize,
    /// How many steps each turn has in this round.
    steps_per_turn: u64,
    steps_left_in_turn: u64,
    verdict: Option<Verdict<S::Key, S::State>>,
    steps: u64,
}

impl<S: Nondeterministic> fmt::Debug for Linearizer<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Linearizer")
            .field("steps", &self.steps)
            .field("open", &self.unfinished.iter().map(|key| key.index()).collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}

index_type! {
    /// The index of a key among the sorted keys of the history.
    struct KeyIndex;
}

/// Calls with the ids of their operations, in the order of invocation.
type Calls<'a, S> = Vec<(OpId, Call<'a, <S as Nondeterministic>::Op, <S as Nondeterministic>::Ret>)>;

struct KeyCheck<'a, S: Nondeterministic> {
    key: S::Key,
    check: Check<'a, S>,
}

/// The search for one key, or the reason why it has none.
enum Check<'a, S: Nondeterministic> {
    Narrow(Search<'a, S, NARROW>),
    Middle(Search<'a, S, MIDDLE>),
    Wide(Box<Search<'a, S, WIDE>>),
    /// A shortcut has found this linearization.
    Linearized(Vec<OpId>),
    /// A shortcut has found that this operation cannot be linearized.
    Illegal(OpId),
    /// The key exceeds this limit.
    Abandoned(Unknown),
}

impl<'a, S: Nondeterministic> Linearizer<'a, S> {
    /// Prepares the search. Keys that the specification can [decide](crate::Spec::decide) need none.
    pub fn new(spec: &'a S, history: &'a History<S::Op, S::Ret>, options: Options) -> Self {
        let mut calls_by_key: BTreeMap<S::Key, Calls<'a, S>> = BTreeMap::new();
        for (id, operation) in (0..).map(OpId).zip(&history.operations) {
            if matches!(operation.outcome, Outcome::Failed) {
                continue;
            }
            let call = Call {
                op: &operation.op,
                ret: operation.ret(),
                called: operation.called(),
                returned: operation.returned(),
            };
            calls_by_key.entry(spec.key(&operation.op)).or_default().push((id, call));
        }

        let mut keys = IndexVec::with_capacity(calls_by_key.len());
        for (key, calls) in calls_by_key {
            let check = Check::new(spec, &key, &calls, options);
            keys.push(KeyCheck { key, check });
        }

        Self {
            spec,
            history,
            unfinished: keys.indexes().collect(),
            keys,
            turn: 0,
            steps_per_turn: ROUND_STEPS,
            steps_left_in_turn: ROUND_STEPS,
            verdict: None,
            steps: 0,
        }
    }

    /// Searches for at most this many more steps. The verdict does not depend on how you divide the steps
    /// among calls. After [`Verdict::Ok`] or [`Verdict::Violation`] it no longer changes.
    pub fn run(&mut self, mut steps: u64) -> Verdict<S::Key, S::State> {
        while self.verdict.is_none() {
            let Some(key) = self.unfinished.get(self.turn).copied() else {
                self.start_next_round();
                continue;
            };

            let granted = steps.min(self.steps_left_in_turn);
            let (status, unused) = self.keys[key].check.run(self.spec, granted);
            let used = granted - unused;
            steps -= used;
            self.steps_left_in_turn -= used;
            self.steps = self.steps.saturating_add(used);

            match status {
                Status::Found => self.finish_key(),
                Status::Exhausted => self.verdict = Some(self.keys[key].violation()),
                Status::OverLimit => {
                    self.keys[key].check.abandon();
                    self.finish_key();
                }
                Status::Searching if self.steps_left_in_turn == 0 => self.end_turn(),
                Status::Searching => return Verdict::Unknown(Unknown::Steps),
            }
        }
        self.verdict.clone().unwrap_or(Verdict::Unknown(Unknown::Steps))
    }

    /// How many steps the search has done.
    pub const fn steps(&self) -> u64 {
        self.steps
    }

    /// Removes the current key from the rotation, which makes it the next key's turn.
    fn finish_key(&mut self) {
        self.unfinished.remove(self.turn);
        self.steps_left_in_turn = self.steps_per_turn;
    }

    const fn end_turn(&mut self) {
        self.turn += 1;
        self.steps_left_in_turn = self.steps_per_turn;
    }

    fn start_next_round(&mut self) {
        if self.unfinished.is_empty() {
            self.verdict = Some(self.verdict_without_violation());
        }

        self.turn = 0;
        self.steps_per_turn = self.steps_per_turn.saturating_mul(ROUND_GROWTH);
        self.steps_left_in_turn = self.steps_per_turn;
    }

    fn verdict_without_violation(&self) -> Verdict<S::Key, S::State> {
        for key in self.keys.iter() {
            if let Check::Abandoned(limit) = key.check {
                return Verdict::Unknown(limit);
            }
        }
        Verdict::Ok(self.witness())
    }

    /// Merges the linearizations of all keys. Each operation comes as early as its key's order and its
    /// invocation allow.
    fn witness(&self) -> Witness {
        let mut points = Vec::with_capacity(self.history.operations.len());
        for key in self.keys.iter() {
            let mut time = 0;
            for id in key.check.linearization() {
                time = time.max(self.history.operations[id.index()].called);
                points.push((time, id));
            }
        }

        // Only operations on one key can have the same time, and a stable sort keeps their order.
        points.sort_by_key(|(time, _)| *time);
        Witness { order: points.into_iter().map(|(_, id)| id).collect() }
    }
}

impl<S: Nondeterministic> KeyCheck<'_, S> {
    /// The verdict after [`Status::Exhausted`].
    fn violation(&self) -> Verdict<S::Key, S::State> {
        let key = self.key.clone();
        Verdict::Violation(match &self.check {
            Check::Narrow(search) => search.counterexample(key),
            Check::Middle(search) => search.counterexample(key),
            Check::Wide(search) => search.counterexample(key),
            Check::Illegal(op) => {
                Counterexample { key, op: *op, configurations: Vec::new(), order: Vec::new() }
            }
            // These never report `Status::Exhausted`.
            Check::Linearized(_) | Check::Abandoned(_) => return Verdict::Unknown(Unknown::Memo),
        })
    }
}

impl<'a, S: Nondeterministic> Check<'a, S> {
    fn new(spec: &S, key: &S::Key, calls: &Calls<'a, S>, options: Options) -> Self {
        if options.shortcuts
            && let Some(decided) = Self::by_shortcut(spec, key, calls)
        {
            return decided;
        }

        let Some(subhistory) = Subhistory::new(spec, calls, &options, OPEN_MAX) else {
            return Self::Abandoned(Unknown::Open);
        };
        let initial_state = spec.init(key);
        if subhistory.slot_count() <= SlotSet::<NARROW>::CAPACITY {
            Self::Narrow(Search::new(spec, subhistory, initial_state, options))
        } else if subhistory.slot_count() <= SlotSet::<MIDDLE>::CAPACITY {
            Self::Middle(Search::new(spec, subhistory, initial_state, options))
        } else {
            Self::Wide(Box::new(Search::new(spec, subhistory, initial_state, options)))
        }
    }

    /// Returns `None` if the specification has no shortcut for these calls.
    fn by_shortcut(spec: &S, key: &S::Key, calls: &Calls<'a, S>) -> Option<Self> {
        let without_ids: Vec<_> = calls.iter().map(|(_, call)| *call).collect();
        let id_of = |index: usize| calls.get(index).map(|(id, _)| *id);
        match spec.decide(key, &without_ids)? {
            Decision::Linearizable(order) => {
                Some(Self::Linearized(order.into_iter().filter_map(id_of).collect()))
            }
            Decision::Illegal { call } => id_of(call).map(Self::Illegal),
        }
    }

    /// Continues for at most this many steps. Also returns how many of them are left.
    fn run(&mut self, spec: &S, steps: u64) -> (Status, u64) {
        match self {
            Self::Narrow(search) => search.run(spec, steps),
            Self::Middle(search) => search.run(spec, steps),
            Self::Wide(search) => search.run(spec, steps),
            Self::Linearized(_) => (Status::Found, steps),
            Self::Illegal(_) => (Status::Exhausted, steps),
            Self::Abandoned(_) => (Status::OverLimit, steps),
        }
    }

    /// Frees the memory of a search whose memo is full.
    fn abandon(&mut self) {
        if !matches!(self, Self::Abandoned(_)) {
            *self = Self::Abandoned(Unknown::Memo);
        }
    }

    fn linearization(&self) -> Vec<OpId> {
        match self {
            Self::Narrow(search) => search.linearization(),
            Self::Middle(search) => search.linearization(),
            Self::Wide(search) => search.linearization(),
            Self::Linearized(order) => order.clone(),
            Self::Illegal(_) | Self::Abandoned(_) => Vec::new(),
        }
    }
}
