//! The depth-first search for a linearization of one key's calls (Wing and Gong, JPDC 1993).
//!
//! The search goes from return to return, and linearizes calls as late as possible (Lowe, *Testing for
//! linearizability*, 2017). If a returning call is already linearized, the search moves on. Otherwise it
//! linearizes open calls, one choice at a time, until it has chosen the returning one. If no choice is legal,
//! it backtracks.
//!
//! All calls that have returned are linearized. So the position and the set of linearized *open* calls
//! identify all linearized calls, and that set is small ([`slots`]). With the state of the object, they form
//! a *configuration*, and the [`memo`] ensures that the search explores each configuration only once.

mod bisection;
mod events;
mod furthest;
mod layout;
mod lookahead;
mod memo;
mod slots;
mod subhistory;

use alloc::vec::Vec;

use self::{
    bisection::Round,
    events::{CallId, ReturnId},
    furthest::Furthest,
    layout::Candidate,
};
pub(crate) use self::{
    memo::{Insertion, Memo},
    slots::SlotSet,
    subhistory::Subhistory,
};
use super::{
    options::{Options, Reduction},
    verdict::{Configuration, Counterexample},
};
use crate::{history::OpId, spec::Nondeterministic};

/// The state of a search after some steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Searching,
    /// There is a linearization.
    Found,
    /// There is no linearization.
    Exhausted,
    /// The search has exceeded a limit on memory.
    OverLimit,
}

/// The search for one key. Its slot sets have `N` words.
pub(crate) struct Search<'a, S: Nondeterministic, const N: usize> {
    subhistory: Subhistory<'a, S::Op, S::Ret>,
    options: Options,
    initial_state: S::State,
    /// The limits of this pass over the history. Locating a violation can take several: see [`bisection`].
    round: Round,
    /// The current configuration while the search advances, and `None` while it chooses or backtracks.
    current: Option<SearchState<S::State, N>>,
    /// The linearized calls, in their order.
    order: Vec<CallId>,
    choice_points: Vec<ChoicePoint<S::State, N>>,
    memo: Memo<S::State, N>,
    /// The furthest return that this round has reached, for the counterexample.
    furthest: Furthest<S::State, N>,
    /// A buffer for the states to which a call may lead.
    next_states: Vec<S::State>,
}

/// A configuration of the search.
struct SearchState<T, const N: usize> {
    /// The next return to pass.
    position: ReturnId,
    /// The open calls that are already linearized.
    linearized: SlotSet<N>,
    state: T,
    /// Whether the last chosen call was [unseen](Reduction::UnseenPending).
    follows_unseen: bool,
}

impl<T, const N: usize> SearchState<T, N> {
    const fn initial(state: T) -> Self {
        Self { position: ReturnId(0), linearized: SlotSet::EMPTY, state, follows_unseen: false }
    }
}

/// A configuration whose returning call is not linearized, with the next choice to try there.
struct ChoicePoint<T, const N: usize> {
    from: SearchState<T, N>,
    /// The length of the order in that configuration.
    order_len: usize,
    /// The index of the call among the [choices](layout::Layout::choices).
    next_choice: usize,
    /// The index of the state among those to which that call may lead.
    next_outcome: usize,
}

impl<'a, S: Nondeterministic, const N: usize> Search<'a, S, N> {
    pub(crate) fn new(
        spec: &S,
        mut subhistory: Subhistory<'a, S::Op, S::Ret>,
        initial_state: S::State,
        options: Options,
    ) -> Self {
        subhistory.prepare_pending(spec, &options, SlotSet::<N>::CAPACITY);

        let mut pending_slots = SlotSet::EMPTY;
        if options.reductions.has(Reduction::Domination) {
            for pending in &subhistory.layout.pending {
                pending_slots.insert(pending.candidate.slot);
            }
        }

        Self {
            round: Round::first(subhistory.layout.end()),
            subhistory,
            options,
            current: Some(SearchState::initial(initial_state.clone())),
            initial_state,
            order: Vec::new(),
            choice_points: Vec::new(),
            memo: Memo::new(pending_slots, options),
            furthest: Furthest::new(),
            next_states: Vec::new(),
        }
    }

    /// Continues for at most this many steps. Also returns how many of them are left.
    pub(crate) fn run(&mut self, spec: &S, mut steps: u64) -> (Status, u64) {
        while steps > 0 {
            steps -= 1;
            let status = if self.current.is_some() { self.advance(spec) } else { self.choose(spec) };

            // A round of the bisection covers only a prefix, so even a success may need another round.
            let next_round = match status {
                Status::Searching => continue,
                Status::Found => self.round.after_success(self.subhistory.layout.end()),
                Status::Exhausted => {
                    self.round.after_failure(self.furthest.position, self.subhistory.layout.end())
                }
                Status::OverLimit => None,
            };
            match next_round {
                Some(round) => self.restart(round),
                None => return (status, steps),
            }
        }
        (Status::Searching, 0)
    }

    fn restart(&mut self, round: Round) {
        self.round = round;
        self.current = Some(SearchState::initial(self.initial_state.clone()));
        self.order.clear();
        self.choice_points.clear();
        self.memo.clear();
        self.furthest = Furthest::new();
    }

    /// Passes one return, or stops there if its call is not linearized.
    fn advance(&mut self, spec: &S) -> Status {
        let Some(current) = &mut self.current else { return Status::Searching };
        if current.position == self.round.goal {
            return Status::Found;
        }

        let returning = self.subhistory.layout.returning_call(current.position);
        if !current.linearized.contains(returning.slot) {
            // Linearize the reads that are legal now: see `Reduction::ReadsAtOnce`.
            for read in self.subhistory.layout.eager_reads(current.position) {
                if current.linearized.contains(read.slot) {
                    continue;
                }
                self.next_states.clear();
                self.subhistory.step_all(spec, &current.state, read.call, &mut self.next_states);
                if !self.next_states.is_empty() {
                    current.linearized.insert(read.slot);
                    self.order.push(read.call);
                }
            }
        }

        // The returning call may have been one of those reads.
        if !current.linearized.contains(returning.slot) {
            return self.push_choice_point(spec);
        }

        // The call is no longer open, so its slot becomes free.
        current.linearized.remove(returning.slot);
        current.position.0 += 1;
        Status::Searching
    }

    /// Makes the current configuration a choice point, unless lookahead or the memo rules it out.
    fn push_choice_point(&mut self, spec: &S) -> Status {
        let Some(from) = self.current.take() else { return Status::Searching };

        let is_linearized = |slot| from.linearized.contains(slot);
        if self.subhistory.is_dead_end(spec, &from.state, from.position, &is_linearized, self.round.horizon) {
            self.round.has_pruned = true;
            return Status::Searching;
        }

        match self.memo.insert(from.position.0, &from.linearized, &from.state) {
            Insertion::Full => return Status::OverLimit,
            Insertion::Visited => return Status::Searching,
            Insertion::New => {}
        }

        self.furthest.record(from.position, &from.linearized, &from.state, &self.order);
        self.choice_points.push(ChoicePoint {
            from,
            order_len: self.order.len(),
            next_choice: 0,
            next_outcome: 0,
        });
        Status::Searching
    }

    /// Takes the next legal choice of the latest choice point, or removes that point if it has none.
    fn choose(&mut self, spec: &S) -> Status {
        let Some(point) = self.choice_points.last_mut() else { return Status::Exhausted };
        let from = &point.from;
        let layout = &self.subhistory.layout;

        let choices = layout.choices(from.position);
        while let Some((Candidate { call, slot }, prerequisite)) = choices.get(point.next_choice) {
            let must_wait = prerequisite.is_some_and(|slot| !from.linearized.contains(slot));
            if must_wait || from.linearized.contains(slot) {
                point.next_choice += 1;
                continue;
            }

            self.next_states.clear();
            self.subhistory.step_all(spec, &from.state, call, &mut self.next_states);
            let outcome_count = self.next_states.len();

            // Take the next outcome of this call. After its last one, continue with the next call.
            let outcome = point.next_outcome;
            point.next_outcome += 1;
            if point.next_outcome >= outcome_count {
                point.next_choice += 1;
                point.next_outcome = 0;
            }
            if outcome >= outcome_count {
                continue;
            }

            let state = self.next_states.swap_remove(outcome);
            let is_unseen = layout.calls[call].is_unseen;
            if layout.calls[call].is_pending {
                // Skip redundant choices: see `Reduction::IdlePending` and `Reduction::UnseenPending`.
                let is_idle = self.options.reductions.has(Reduction::IdlePending) && state == from.state;
                if is_idle || (is_unseen && from.follows_unseen) {
                    continue;
                }
            }

            self.furthest.before_truncating(&self.order, point.order_len);
            self.order.truncate(point.order_len);
            self.order.push(call);

            let mut linearized = from.linearized;
            linearized.insert(slot);
            self.current =
                Some(SearchState { position: from.position, linearized, state, follows_unseen: is_unseen });
            return Status::Searching;
        }

        self.choice_points.pop();
        Status::Searching
    }

    /// The linearization, after [`Status::Found`].
    pub(crate) fn linearization(&self) -> Vec<OpId> {
        self.order.iter().map(|call| self.op_id(*call)).collect()
    }

    /// The violation, after [`Status::Exhausted`].
    pub(crate) fn counterexample(&self, key: S::Key) -> Counterexample<S::Key, S::State> {
        let layout = &self.subhistory.layout;
        let returning = layout.returning_call(self.furthest.position);
        let mut open: Vec<Candidate> =
            layout.other_open_calls(self.furthest.position).chain([returning]).collect();
        open.sort_unstable_by_key(|candidate| candidate.call);

        let mut configurations = Vec::new();
        for (linearized, state) in &self.furthest.configurations {
            let unlinearized = open.iter().filter(|candidate| !linearized.contains(candidate.slot));
            let waiting = unlinearized.map(|candidate| self.op_id(candidate.call)).collect();
            configurations.push(Configuration { state: state.clone(), waiting });
        }

        let order = self.furthest.order(&self.order).map(|call| self.op_id(call)).collect();
        Counterexample { key, op: self.op_id(returning.call), configurations, order }
    }

    fn op_id(&self, call: CallId) -> OpId {
        self.subhistory.layout.calls[call].id
    }
}
