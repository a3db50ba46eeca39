//! Determines when each call is open, and assigns its slot. Nothing here depends on the object, so it is
//! compiled only once.
//!
//! Pending operations have slots of their own, because they are compared by inclusion, which would be wrong
//! for a slot that a returned operation has used.

use alloc::{vec, vec::Vec};
use core::ops::Range;

use crate::{
    history::{NEVER, OpId},
    spec::Growth,
};

/// Marks a return in the list of events.
const RETURN: u32 = 1 << 31;
const ALONE: u16 = u16::MAX;

/// The calls of one key, prepared for the search.
///
/// Every open call has a slot. Calls that return take the lowest free one, and free it again. Pending calls
/// keep theirs, which are counted from the top. So a slot never belongs to calls of both kinds.
#[derive(Default)]
pub(crate) struct Layout {
    pub(super) calls: Vec<Laid>,
    /// The calls that return, in the order of their returns.
    returns: Vec<u32>,
    /// For each call that returns: the other calls that are open then, ordered by their returns.
    open: Vec<Candidate>,
    /// The pending calls, ordered by invocation.
    pending: Vec<Candidate>,
    /// For each return: of the calls that are invoked later and [show](Growth::Shows) the state, the one that
    /// returns first. Empty if there is none.
    next_shows: Vec<u32>,
    /// The calls that do [something other](Growth::Other) than add to the state, ordered by invocation.
    others: Vec<u32>,
    /// The number of slots.
    pub(crate) slots: usize,
}

/// One call.
pub(super) struct Laid {
    pub(super) id: OpId,
    /// Whether it only reads, and is ordered as soon as it is legal.
    pub(super) is_read_only: bool,
    pub(super) is_pending: bool,
    /// See [`Reduction::UnseenPending`](crate::Reduction::UnseenPending).
    pub(super) is_unseen: bool,
    /// See [`Reduction::LookAhead`](crate::Reduction::LookAhead).
    pub(super) growth: Growth,
    slot: u16,
    /// How many calls return before it, and how many of [`Layout::others`] are invoked before it returns.
    pub(super) place: u32,
    others_before: u32,
    stop: Stop,
}

/// An open call, with what the search needs to know to skip it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    pub(crate) at: u32,
    pub(crate) slot: u16,
    /// For exchangeable pending calls: the slot of the previous one.
    twin: u16,
}

impl Candidate {
    /// The previous one of several exchangeable calls.
    pub(crate) fn twin(self) -> Option<u16> {
        (self.twin != ALONE).then_some(self.twin)
    }
}

/// The calls that may be ordered when a call returns: parts of `open` and of `pending`.
#[derive(Clone, Copy, Debug, Default)]
struct Stop {
    readers: (u32, u32),
    writers: (u32, u32),
    pending: u32,
}

impl Laid {
    pub(super) fn new(id: OpId, is_pending: bool) -> Self {
        Self {
            id,
            is_read_only: false,
            is_pending,
            is_unseen: false,
            growth: Growth::Other,
            slot: 0,
            place: NEVER,
            others_before: 0,
            stop: Stop::default(),
        }
    }
}

impl Layout {
    /// Prepares calls that begin and return at these positions. Returns `None` if too many are open at once.
    pub(super) fn new(calls: Vec<Laid>, ends: &[(usize, Option<usize>)], slots_max: usize) -> Option<Self> {
        let mut events: Vec<(usize, u32)> = Vec::with_capacity(ends.len() * 2);
        for (at, (called, returned)) in (0..).zip(ends) {
            events.push((*called, at));
            events.extend(returned.map(|place| (place, at | RETURN)));
        }
        sort(&mut events);
        let returns =
            events.iter().filter(|(_, event)| event & RETURN != 0).map(|(_, event)| event & !RETURN);
        let mut layout = Self { calls, returns: returns.collect(), ..Self::default() };
        layout.lay(&events, slots_max)?;
        layout.look_ahead(&events);
        Some(layout)
    }

    /// Assigns the slots, and finds the calls that are open at every return.
    fn lay(&mut self, events: &[(usize, u32)], slots_max: usize) -> Option<()> {
        let mut places = vec![NEVER; self.calls.len()];
        for (place, at) in (0..).zip(&self.returns) {
            places[*at as usize] = place;
        }
        let mut free = Slots::default();
        // The open calls that will return, sorted by their return. The next one is last.
        let mut open: Vec<u32> = Vec::new();
        for (_, event) in events {
            let at = event & !RETURN;
            if event & RETURN == 0 {
                if places[at as usize] == NEVER {
                    self.pending.push(Candidate { at, slot: 0, twin: ALONE });
                } else {
                    self.calls[at as usize].slot = free.take();
                    // Keep the list sorted, with the next return at the end.
                    let after = open.partition_point(|other| places[*other as usize] > places[at as usize]);
                    open.insert(after, at);
                }
            } else {
                open.pop();
                free.give(self.calls[at as usize].slot);
                let readers = self.push_open(&open, true)?;
                let writers = self.push_open(&open, false)?;
                let pending = u32::try_from(self.pending.len()).ok()?;
                self.calls[at as usize].stop = Stop { readers, writers, pending };
            }
            if free.count + self.pending.len() > slots_max {
                return None;
            }
        }
        self.slots = free.count + self.pending.len();
        Some(())
    }

    fn push_open(&mut self, open: &[u32], readers: bool) -> Option<(u32, u32)> {
        let from = u32::try_from(self.open.len()).ok()?;
        let wanted = open.iter().rev().filter(|at| self.calls[**at as usize].is_read_only == readers);
        let calls = &self.calls;
        self.open.extend(wanted.map(|at| Candidate { at: *at, slot: calls[*at as usize].slot, twin: ALONE }));
        Some((from, u32::try_from(self.open.len()).ok()?))
    }

    /// For every return, finds the next call that shows the state, and the calls that may come between.
    fn look_ahead(&mut self, events: &[(usize, u32)]) {
        let shows = |call: &Laid| call.growth == Growth::Shows && !call.is_pending;
        if !self.calls.iter().any(shows) {
            return;
        }
        let mut place = 0;
        for (_, event) in events {
            let at = event & !RETURN;
            let call = &mut self.calls[at as usize];
            if event & RETURN != 0 {
                (call.place, call.others_before) = (place, number(self.others.len()));
                place += 1;
            } else if call.growth == Growth::Other {
                self.others.push(at);
            }
        }
        self.next_shows = vec![NEVER; self.returns.len()];
        let (mut first, mut first_place) = (NEVER, NEVER);
        for (_, event) in events.iter().rev() {
            let at = event & !RETURN;
            let call = &self.calls[at as usize];
            if event & RETURN != 0 {
                self.next_shows[call.place as usize] = first;
            } else if shows(call) && call.place < first_place {
                (first, first_place) = (at, call.place);
            }
        }
    }

    /// The first call that shows the state and is invoked after this return. `None` if there is none.
    pub(super) fn next_shows(&self, at: u32) -> Option<u32> {
        self.next_shows.get(self.calls[at as usize].place as usize).copied()
    }

    /// The calls that do something other than add, and are invoked between these two returns.
    pub(super) fn others_between(&self, at: u32, shown: u32) -> &[u32] {
        let (from, to) = (&self.calls[at as usize], &self.calls[shown as usize]);
        &self.others[from.others_before as usize..to.others_before as usize]
    }

    /// Assigns slots from the top to the pending calls, once the number of slots is known.
    pub(super) fn place_pending(&mut self, slots: usize) {
        let slot = |nth: usize| u16::try_from(slots - 1 - nth).unwrap_or(0);
        for (nth, candidate) in self.pending.iter_mut().enumerate() {
            candidate.slot = slot(nth);
            candidate.twin = candidate.twin().map_or(ALONE, |nth| slot(nth.into()));
            self.calls[candidate.at as usize].slot = candidate.slot;
        }
    }

    /// Finds pending calls that can be exchanged. `is_same` compares two calls.
    pub(super) fn find_twins(&mut self, is_same: &dyn Fn(u32, u32) -> bool) {
        // The latest call of each kind.
        let mut kinds: Vec<usize> = Vec::new();
        for nth in 0..self.pending.len() {
            let call = |nth: usize| self.pending[nth].at;
            let Some(latest) = kinds.iter_mut().find(|other| is_same(call(**other), call(nth))) else {
                kinds.push(nth);
                continue;
            };
            let twin = core::mem::replace(latest, nth);
            self.pending[nth].twin = u16::try_from(twin).unwrap_or(ALONE);
        }
    }

    /// The call with this index among all returns.
    pub(crate) fn returning(&self, place: u32) -> Option<u32> {
        self.returns.get(place as usize).copied()
    }

    /// The read-only calls that are open when this one returns, including itself.
    pub(crate) fn readers(&self, at: u32) -> impl Iterator<Item = Candidate> + '_ {
        let call = &self.calls[at as usize];
        let itself = call.is_read_only.then_some(Candidate { at, slot: call.slot, twin: ALONE });
        itself.into_iter().chain(self.open[range(call.stop.readers)].iter().copied())
    }

    /// The calls to try when this one must return: first itself, then the others by their return, then
    /// pending ones.
    pub(crate) fn candidates(&self, at: u32) -> Candidates<'_> {
        let call = &self.calls[at as usize];
        let itself = (!call.is_read_only).then_some(Candidate { at, slot: call.slot, twin: ALONE });
        let pending = &self.pending[..call.stop.pending as usize];
        Candidates { itself, others: &self.open[range(call.stop.writers)], pending }
    }

    /// The other calls that are open when this one returns.
    pub(super) fn others_open(&self, at: u32) -> impl Iterator<Item = Candidate> + Clone + '_ {
        let Stop { readers, writers, pending } = self.calls[at as usize].stop;
        let returning = self.open[range(readers)].iter().chain(&self.open[range(writers)]);
        returning.chain(&self.pending[..pending as usize]).copied()
    }

    /// All calls that are open when this one returns, including itself, ordered by invocation.
    pub(crate) fn open_at(&self, at: u32) -> Vec<u32> {
        let mut all: Vec<_> = self.others_open(at).map(|candidate| candidate.at).chain([at]).collect();
        all.sort_unstable();
        all
    }

    /// The number of calls that return.
    pub(crate) fn returns(&self) -> u32 {
        number(self.returns.len())
    }

    pub(crate) fn is_pending(&self, at: u32) -> bool {
        self.calls[at as usize].is_pending
    }

    pub(crate) fn slot(&self, at: u32) -> u16 {
        self.calls[at as usize].slot
    }

    pub(crate) fn is_unseen(&self, at: u32) -> bool {
        self.calls[at as usize].is_unseen
    }

    pub(crate) fn id(&self, at: u32) -> OpId {
        self.calls[at as usize].id
    }

    pub(crate) fn pending(&self) -> &[Candidate] {
        &self.pending
    }
}

/// Sorts events by their positions, which are all different.
fn sort(events: &mut [(usize, u32)]) {
    const NONE: u32 = u32::MAX;
    let places = events.iter().map(|(place, _)| *place);
    let (Some(first), Some(last)) = (places.clone().min(), places.max()) else { return };
    // With a single key, there are few gaps between the positions, so a table is faster.
    if last - first >= events.len() * 4 {
        return events.sort_unstable();
    }
    let mut row = vec![NONE; last - first + 1];
    for (place, event) in events.iter() {
        row[place - first] = *event;
    }
    let sorted = (first..).zip(row).filter(|(_, event)| *event != NONE);
    for (end, next) in events.iter_mut().zip(sorted) {
        *end = next;
    }
}

/// The calls to try when one must return.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidates<'a> {
    itself: Option<Candidate>,
    others: &'a [Candidate],
    pending: &'a [Candidate],
}

impl Candidates<'_> {
    pub(crate) fn get(&self, nth: u32) -> Option<Candidate> {
        let nth = nth as usize;
        let Some(nth) = nth.checked_sub(self.itself.is_some().into()) else { return self.itself };
        self.others.get(nth).or_else(|| self.pending.get(nth - self.others.len())).copied()
    }
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(NEVER)
}

const fn range((from, to): (u32, u32)) -> Range<usize> {
    from as usize..to as usize
}

/// The free slots. The lowest is last.
#[derive(Default)]
struct Slots {
    free: Vec<u16>,
    count: usize,
}

impl Slots {
    fn take(&mut self) -> u16 {
        self.free.pop().unwrap_or_else(|| {
            self.count += 1;
            u16::try_from(self.count - 1).unwrap_or(u16::MAX)
        })
    }

    fn give(&mut self, slot: u16) {
        let after = self.free.partition_point(|other| *other > slot);
        self.free.insert(after, slot);
    }
}
