mod bits;
mod layout;
mod memo;
mod track;

use alloc::vec::Vec;

use self::layout::Candidate;
pub(crate) use self::{
    bits::Bits,
    memo::{Memo, Remembered},
    track::Track,
};
use super::{
    options::{Options, Reduction},
    verdict::Configuration,
};
use crate::{history::OpId, spec::Nondeterministic};

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Going,
    Found,
    Exhausted,
    Full,
}

/// The depth-first search for one key.
///
/// The search goes from return to return, and tracks which open calls are already ordered. The position and
/// that set identify all ordered calls. This *window key* is as long as the number of open calls, not as the
/// history (Wing and Gong, JPDC 1993; Lowe, *Testing for linearizability*, 2017, for the memo and for
/// ordering calls as late as possible). When a call returns that is not ordered yet, some sequence of open
/// calls must be ordered, with this one at the end.
pub(crate) struct Search<'a, S: Nondeterministic, const N: usize> {
    track: Track<'a, S::Op, S::Ret>,
    options: Options,
    memo: Memo<S::State, N>,
    /// The current configuration, while the search goes forward.
    here: Option<Here<S::State, N>>,
    /// The returns at which there was a choice.
    frames: Vec<Frame<S::State, N>>,
    /// The ordered calls.
    trail: Vec<u32>,
    furthest: Furthest<S::State, N>,
    /// The initial state.
    init: S::State,
    hunt: Hunt,
    /// A buffer for the states after a step.
    next: Vec<S::State>,
}

struct Here<T, const N: usize> {
    place: u32,
    mask: Bits<N>,
    state: T,
    /// Whether an unseen call produced the state.
    is_unseen: bool,
}

/// A return that needs a choice, with the choices tried so far.
struct Frame<T, const N: usize> {
    place: u32,
    returning: u32,
    mask: Bits<N>,
    state: T,
    is_unseen: bool,
    /// The next call to try, and which of the states after it.
    candidate: u32,
    branch: usize,
    /// The length of the order at this return.
    trail: usize,
}

/// First the search looks for an order of all calls. If there is none, it looks for the first unexplained
/// return. Later returns could rule out states that explain everything before it, so this second search only
/// looks at returns before the `horizon`.
#[derive(Clone, Copy, Debug)]
struct Hunt {
    horizon: u32,
    /// The return at which the search may end.
    goal: u32,
    /// Whether [looking ahead](Reduction::LookAhead) has skipped a configuration.
    is_cut: bool,
    /// Once it is known that no order explains all returns: a number of returns that some order explains, and
    /// a number that none explains.
    bounds: Option<(u32, u32)>,
}

impl Hunt {
    const fn new() -> Self {
        Self { horizon: u32::MAX, goal: u32::MAX, is_cut: false, bounds: None }
    }

    /// The next search for the first unexplained return; `None` if it has been found.
    const fn narrowed(self, explained: u32, unexplained: u32) -> Option<Self> {
        if self.bounds.is_some() && self.goal == u32::MAX {
            return None;
        }
        let (horizon, goal) = if unexplained - explained > 1 {
            let middle = explained + (unexplained - explained) / 2;
            (middle, middle)
        } else {
            (explained, u32::MAX)
        };
        Some(Self { horizon, goal, is_cut: false, bounds: Some((explained, unexplained)) })
    }
}

/// The configurations at the latest return that was reached and needed a choice.
struct Furthest<T, const N: usize> {
    place: u32,
    returning: u32,
    seen: Vec<(Bits<N>, T)>,
    order: Kept,
}

impl<T, const N: usize> Default for Furthest<T, N> {
    fn default() -> Self {
        Self { place: 0, returning: 0, seen: Vec::new(), order: Kept::default() }
    }
}

/// The order that led to the first configuration there. To copy it at each return would take quadratic time.
/// So the common beginning stays in the trail, and only what the trail removes is copied.
#[derive(Default)]
struct Kept {
    /// The length of the common beginning.
    shared: usize,
    /// The rest, in reverse order.
    rest: Vec<u32>,
}

impl Kept {
    fn begin(&mut self, trail: &[u32]) {
        self.shared = trail.len();
        self.rest.clear();
    }

    /// Copies what is lost when the trail is cut to this length.
    fn take_over(&mut self, trail: &[u32], length: usize) {
        if let Some(lost) = trail.get(length..self.shared) {
            self.rest.extend(lost.iter().rev());
            self.shared = length;
        }
    }
}

/// The largest number of configurations in a counterexample.
const SHOWN_MAX: usize = crate::Counterexample::<(), ()>::SHOWN_MAX;

impl<'a, S: Nondeterministic, const N: usize> Search<'a, S, N> {
    pub(crate) fn new(mut track: Track<'a, S::Op, S::Ret>, init: S::State, options: Options) -> Self {
        track.layout.place_pending(Bits::<N>::LEN);
        let mut pending = Bits::NONE;
        if options.reductions.has(Reduction::Domination) {
            track.layout.pending().iter().for_each(|candidate| pending.set(candidate.slot));
        }
        Self {
            track,
            options,
            memo: Memo::new(pending, options),
            here: Some(Here { place: 0, mask: Bits::NONE, state: init.clone(), is_unseen: false }),
            frames: Vec::new(),
            trail: Vec::new(),
            furthest: Furthest::default(),
            init,
            hunt: Hunt::new(),
            next: Vec::new(),
        }
    }

    /// Continues for at most this many steps, and returns how many are left.
    pub(crate) fn run(&mut self, spec: &S, mut steps: u64) -> (Status, u64) {
        while steps > 0 {
            steps -= 1;
            let status = if self.here.is_some() { self.go_on(spec) } else { self.choose(spec) };
            let status = self.narrow(status);
            if status != Status::Going {
                return (status, steps);
            }
        }
        (Status::Going, 0)
    }

    /// After a search has ended, starts the next one for the unexplained return.
    fn narrow(&mut self, status: Status) -> Status {
        let reached = self.furthest.place;
        let (explained, unexplained) = match (status, self.hunt.bounds) {
            (Status::Going | Status::Full, _) | (Status::Found, None) => return status,
            (Status::Exhausted, None) if !self.hunt.is_cut => return status,
            (Status::Found, Some((_, unexplained))) => (self.hunt.goal, unexplained),
            (Status::Exhausted, None) => (reached, self.track.layout.returns()),
            (Status::Exhausted, Some((explained, unexplained))) => {
                (explained.max(reached), unexplained.min(self.hunt.goal))
            }
        };
        let Some(hunt) = self.hunt.narrowed(explained, unexplained) else { return status };
        self.hunt = hunt;
        self.memo.clear();
        self.here = Some(Here { place: 0, mask: Bits::NONE, state: self.init.clone(), is_unseen: false });
        self.frames.clear();
        self.trail.clear();
        self.furthest = Furthest::default();
        Status::Going
    }

    /// Passes one return, or stops there if it needs a choice.
    fn go_on(&mut self, spec: &S) -> Status {
        let Some(here) = &mut self.here else { return Status::Going };
        let returning = self.track.layout.returning(here.place).filter(|_| here.place != self.hunt.goal);
        let Some(returning) = returning else { return Status::Found };
        let slot = self.track.layout.slot(returning);
        if !here.mask.has(slot) {
            self.commit_reads(spec, returning);
        }
        let Some(here) = &mut self.here else { return Status::Going };
        if here.mask.has(slot) {
            here.mask.clear(slot);
            here.place += 1;
            return Status::Going;
        }
        self.stop(spec, returning)
    }

    /// Orders read-only calls that are legal now: see [`Reduction::ReadsAtOnce`].
    fn commit_reads(&mut self, spec: &S, returning: u32) {
        let Some(here) = &mut self.here else { return };
        for Candidate { at, slot, .. } in self.track.layout.readers(returning) {
            if here.mask.has(slot) {
                continue;
            }
            self.next.clear();
            self.track.step_all(spec, &here.state, at, &mut self.next);
            if !self.next.is_empty() {
                here.mask.set(slot);
                self.trail.push(at);
            }
        }
    }

    fn stop(&mut self, spec: &S, returning: u32) -> Status {
        let Some(here) = self.here.take() else { return Status::Going };
        let Here { place, mask, state, is_unseen } = here;
        let is_taken = |slot| mask.has(slot);
        if self.track.is_hopeless(spec, (returning, &is_taken, &state), self.hunt.horizon) {
            self.hunt.is_cut = true;
            return Status::Going;
        }
        match self.memo.insert(place, &mask, &state) {
            Remembered::Full => return Status::Full,
            Remembered::Known => return Status::Going,
            Remembered::New => {}
        }
        if place > self.furthest.place || self.furthest.seen.is_empty() {
            self.furthest.seen.clear();
            self.furthest.order.begin(&self.trail);
            (self.furthest.place, self.furthest.returning) = (place, returning);
        }
        if place == self.furthest.place && self.furthest.seen.len() < SHOWN_MAX {
            self.furthest.seen.push((mask, state.clone()));
        }
        let trail = self.trail.len();
        self.frames.push(Frame { place, returning, mask, state, is_unseen, candidate: 0, branch: 0, trail });
        Status::Going
    }

    /// Tries the next choice at the latest frame, or removes the frame.
    fn choose(&mut self, spec: &S) -> Status {
        let Some(frame) = self.frames.last_mut() else { return Status::Exhausted };
        let candidates = self.track.layout.candidates(frame.returning);
        while let Some(candidate) = candidates.get(frame.candidate) {
            let Candidate { at, slot, .. } = candidate;
            if frame.mask.has(slot) || candidate.twin().is_some_and(|twin| !frame.mask.has(twin)) {
                frame.candidate += 1;
                continue;
            }
            self.next.clear();
            self.track.step_all(spec, &frame.state, at, &mut self.next);
            let states = self.next.len();
            let branch = frame.branch;
            frame.branch += 1;
            if frame.branch >= states {
                (frame.branch, frame.candidate) = (0, frame.candidate + 1);
            }
            if branch >= states {
                continue;
            }
            let state = self.next.swap_remove(branch);
            let is_unseen = self.track.layout.is_unseen(at);
            let idles = self.track.layout.is_pending(at)
                && (self.options.reductions.has(Reduction::IdlePending) && state == frame.state
                    || is_unseen && frame.is_unseen);
            if idles {
                continue;
            }
            let mut mask = frame.mask;
            mask.set(slot);
            self.furthest.order.take_over(&self.trail, frame.trail);
            self.trail.truncate(frame.trail);
            self.trail.push(at);
            self.here = Some(Here { place: frame.place, mask, state, is_unseen });
            return Status::Going;
        }
        self.frames.pop();
        Status::Going
    }

    /// The order that was found.
    pub(crate) fn order(&self) -> impl Iterator<Item = OpId> + '_ {
        self.trail.iter().map(|at| self.track.layout.id(*at))
    }

    /// The call with the unexplained return, the configurations there, and the order that leads to the first
    /// of them.
    pub(crate) fn failure(&self) -> (OpId, Vec<Configuration<S::State>>, Vec<OpId>) {
        (self.track.layout.id(self.furthest.returning), self.configurations(), self.furthest_order())
    }

    fn furthest_order(&self) -> Vec<OpId> {
        let Kept { shared, rest } = &self.furthest.order;
        let shared = self.trail.iter().take(*shared);
        shared.chain(rest.iter().rev()).map(|at| self.track.layout.id(*at)).collect()
    }

    fn configurations(&self) -> Vec<Configuration<S::State>> {
        let open = self.track.layout.open_at(self.furthest.returning);
        let waiting = |mask: &Bits<N>| {
            open.iter()
                .filter(|at| !mask.has(self.track.layout.slot(**at)))
                .map(|at| self.track.layout.id(*at))
                .collect()
        };
        let shown = |(mask, state): &(Bits<N>, S::State)| Configuration {
            state: state.clone(),
            waiting: waiting(mask),
        };
        self.furthest.seen.iter().map(shown).collect()
    }
}
