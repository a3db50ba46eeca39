//! Precomputes which calls are open at each return, and assigns each call its [slot](super::slots). Nothing
//! here depends on the specification, so it is compiled only once.
//!
//! A call that returns takes the lowest free slot, and releases it again. A pending call stays open forever,
//! and takes a slot from the top. So no slot belongs to calls of both kinds. The [memo](super::memo) needs
//! that, because it compares the sets of pending calls by inclusion, and the others by equality.

use alloc::vec::Vec;
use core::ops::Range;

use super::{
    events::{CallId, Event, ReturnId},
    slots::{Slot, SlotAllocator},
};
use crate::{
    history::OpId,
    index::{IndexVec, to_u32},
};

/// What the search needs to know about a call, besides its operation and result.
pub(super) struct PreparedCall {
    pub(super) id: OpId,
    pub(super) is_pending: bool,
    /// Whether it is linearized as soon as it is legal: see
    /// [`Reduction::ReadsAtOnce`](crate::Reduction::ReadsAtOnce).
    pub(super) is_eager_read: bool,
    /// Whether no call can observe its effect: see
    /// [`Reduction::UnseenPending`](crate::Reduction::UnseenPending).
    pub(super) is_unseen: bool,
    /// [`Layout`] assigns this.
    pub(super) slot: Slot,
}

/// An open call, which the search may linearize next.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) call: CallId,
    pub(super) slot: Slot,
}

/// A call that never returns.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingCall {
    pub(super) candidate: Candidate,
    /// The slot of the previous pending call that is interchangeable with this one. To break the symmetry,
    /// that call must be linearized first.
    pub(super) previous_equal: Option<Slot>,
}

/// A return, with the other calls that are open at that time.
#[derive(Clone, Debug)]
struct Return {
    call: CallId,
    /// The eager reads, as a range of [`Layout::open_calls`].
    eager_reads: Range<u32>,
    /// The other calls that return later, as a range of [`Layout::open_calls`].
    updates: Range<u32>,
    /// How many pending calls were invoked before it.
    pending_count: u32,
}

/// The calls of one key, prepared for the search.
pub(super) struct Layout {
    pub(super) calls: IndexVec<CallId, PreparedCall>,
    returns: IndexVec<ReturnId, Return>,
    /// The lists of open calls of all returns. Each list is in the order in which its calls return.
    open_calls: Vec<Candidate>,
    /// The pending calls, in the order of their invocations.
    pub(super) pending: Vec<PendingCall>,
    /// How many slots the calls need.
    pub(super) slot_count: usize,
}

impl Layout {
    /// Returns `None` if the calls need more than `slots_max` slots. The pending calls get theirs only in
    /// [`assign_pending_slots`](Self::assign_pending_slots).
    pub(super) fn new(
        calls: IndexVec<CallId, PreparedCall>,
        events: &[Event],
        slots_max: usize,
    ) -> Option<Self> {
        let mut return_times = IndexVec::filled(0, calls.len());
        for (time, event) in (0_u32..).zip(events) {
            if let Event::Return(call) = event {
                return_times[*call] = time;
            }
        }

        let returns = IndexVec::with_capacity(calls.len());
        let mut layout = Self { calls, returns, open_calls: Vec::new(), pending: Vec::new(), slot_count: 0 };
        let mut slots = SlotAllocator::default();
        // The open calls that will return. The one that returns next is last.
        let mut open: Vec<CallId> = Vec::new();
        for event in events {
            match *event {
                Event::Invoke(call) if layout.calls[call].is_pending => {
                    layout
                        .pending
                        .push(PendingCall { candidate: layout.candidate(call), previous_equal: None });
                }
                Event::Invoke(call) => {
                    layout.calls[call].slot = slots.allocate();
                    let index = open.partition_point(|other| return_times[*other] > return_times[call]);
                    open.insert(index, call);
                }
                Event::Return(call) => {
                    open.pop();
                    slots.release(layout.calls[call].slot);
                    layout.add_return(call, &open)?;
                }
            }

            layout.slot_count = slots.used_count + layout.pending.len();
            if layout.slot_count > slots_max {
                return None;
            }
        }
        Some(layout)
    }

    fn add_return(&mut self, call: CallId, open: &[CallId]) -> Option<()> {
        let eager_reads = self.add_open_calls(open, |call| call.is_eager_read)?;
        let updates = self.add_open_calls(open, |call| !call.is_eager_read)?;
        self.returns.push(Return { call, eager_reads, updates, pending_count: to_u32(self.pending.len()) });
        Some(())
    }

    /// Appends a list to `open_calls`, and returns its range. Returns `None` if that needs more than 32 bits.
    fn add_open_calls(
        &mut self,
        open: &[CallId],
        is_wanted: impl Fn(&PreparedCall) -> bool,
    ) -> Option<Range<u32>> {
        let start = u32::try_from(self.open_calls.len()).ok()?;
        for call in open.iter().rev() {
            if is_wanted(&self.calls[*call]) {
                self.open_calls.push(self.candidate(*call));
            }
        }
        let end = u32::try_from(self.open_calls.len()).ok()?;
        Some(start..end)
    }

    /// Gives the pending calls the highest of `capacity` slots.
    pub(super) fn assign_pending_slots(&mut self, capacity: usize) {
        for (index, pending) in self.pending.iter_mut().enumerate() {
            let slot = Slot::new(capacity - 1 - index);
            pending.candidate.slot = slot;
            self.calls[pending.candidate.call].slot = slot;
        }
    }

    /// Links each pending call to the previous one that is interchangeable with it. They must have their
    /// slots.
    pub(super) fn link_equal_pending(&mut self, are_equal: &dyn Fn(CallId, CallId) -> bool) {
        // The latest call of each equivalence class.
        let mut classes: Vec<Candidate> = Vec::new();
        for pending in &mut self.pending {
            let candidate = pending.candidate;
            let is_unseen = self.calls[candidate.call].is_unseen;
            let is_interchangeable = |other: CallId| {
                (is_unseen && self.calls[other].is_unseen) || are_equal(other, candidate.call)
            };

            match classes.iter_mut().find(|latest| is_interchangeable(latest.call)) {
                Some(latest) => {
                    pending.previous_equal = Some(latest.slot);
                    *latest = candidate;
                }
                None => classes.push(candidate),
            }
        }
    }

    /// The position after the last return.
    pub(super) fn end(&self) -> ReturnId {
        ReturnId(to_u32(self.returns.len()))
    }

    /// The call that makes this return.
    #[inline]
    pub(super) fn returning_call(&self, position: ReturnId) -> Candidate {
        self.candidate(self.returns[position].call)
    }

    /// The eager reads that are open at a return, beginning with the returning call if it is one.
    #[inline]
    pub(super) fn eager_reads(&self, position: ReturnId) -> impl Iterator<Item = Candidate> {
        let returning = self.returning_call(position);
        let first = self.calls[returning.call].is_eager_read.then_some(returning);
        first.into_iter().chain(self.open_calls_in(&self.returns[position].eager_reads).iter().copied())
    }

    /// The calls among which the search must choose at a return.
    #[inline]
    pub(super) fn choices(&self, position: ReturnId) -> Choices<'_> {
        let Return { call, updates, pending_count, .. } = &self.returns[position];
        Choices {
            returning: (!self.calls[*call].is_eager_read).then_some(self.candidate(*call)),
            updates: self.open_calls_in(updates),
            pending: &self.pending[..*pending_count as usize],
        }
    }

    /// The calls that are open at a return, except the returning one.
    pub(super) fn other_open_calls(&self, position: ReturnId) -> impl Iterator<Item = Candidate> + Clone {
        let Return { eager_reads, updates, pending_count, .. } = &self.returns[position];
        let returning_later = self.open_calls_in(&(eager_reads.start..updates.end)).iter().copied();
        returning_later.chain(self.pending[..*pending_count as usize].iter().map(|pending| pending.candidate))
    }

    #[inline]
    fn candidate(&self, call: CallId) -> Candidate {
        Candidate { call, slot: self.calls[call].slot }
    }

    #[inline]
    fn open_calls_in(&self, range: &Range<u32>) -> &[Candidate] {
        &self.open_calls[range.start as usize..range.end as usize]
    }
}

/// The open calls at a return, without the eager reads, in the order in which the search tries them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choices<'a> {
    returning: Option<Candidate>,
    updates: &'a [Candidate],
    pending: &'a [PendingCall],
}

impl Choices<'_> {
    /// The choice at this index, and the slot of a call that must be linearized before it, if there is one.
    #[inline]
    pub(super) fn get(&self, mut index: usize) -> Option<(Candidate, Option<Slot>)> {
        if let Some(returning) = self.returning {
            if index == 0 {
                return Some((returning, None));
            }
            index -= 1;
        }
        if let Some(update) = self.updates.get(index) {
            return Some((*update, None));
        }

        let pending = self.pending.get(index - self.updates.len())?;
        Some((pending.candidate, pending.previous_equal))
    }
}
