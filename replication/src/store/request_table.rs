//! The table of the commands that have not ended, in the order of their submission.
//!
//! Commands end in any order, and the table should neither allocate nor move the others when one does. So it is a
//! doubly linked list in a vector.

use alloc::vec::Vec;
use core::{
    hash::{Hash, Hasher},
    iter,
};

use quorate_machine::Time;

use super::request::Request;

/// Identifies a command while it waits. A later command has a higher id, and no earlier deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RequestId {
    number: u64,
    slot: usize,
}

impl RequestId {
    pub(crate) const MIN: Self = Self { number: 0, slot: 0 };
    pub(crate) const MAX: Self = Self { number: u64::MAX, slot: 0 };

    /// A lower bound for the ids of all later commands.
    pub(crate) const fn after(self) -> Self {
        Self { number: self.number + 1, slot: 0 }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RequestTable {
    /// Each is either in the list or in `free`. Here and below, a `usize` is a position in this vector.
    slots: Vec<Slot>,
    free: Vec<usize>,
    oldest: Option<usize>,
    newest: Option<usize>,
}

#[derive(Clone, Debug, Default)]
struct Slot {
    number: u64,
    older: Option<usize>,
    newer: Option<usize>,
    /// `None` if the slot is free.
    request: Option<Request>,
}

/// Omits the ids, which depend on the commands that have ended.
impl Hash for RequestTable {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        for (_, request) in self.iter() {
            request.hash(state);
        }
    }
}

impl RequestTable {
    pub(crate) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.oldest.is_none()
    }

    /// The commands, from the oldest to the newest.
    pub(super) fn iter(&self) -> impl Iterator<Item = (RequestId, &Request)> {
        iter::successors(self.oldest, |slot| self.slots[*slot].newer).filter_map(|slot| self.at(slot))
    }

    /// The earliest deadline.
    pub(crate) fn due(&self) -> Option<Time> {
        self.oldest().map(|(_, oldest)| oldest.due)
    }

    fn oldest(&self) -> Option<(RequestId, &Request)> {
        let slot = self.oldest?;
        self.at(slot)
    }

    fn at(&self, slot: usize) -> Option<(RequestId, &Request)> {
        let Slot { number, request, .. } = &self.slots[slot];
        Some((RequestId { number: *number, slot }, request.as_ref()?))
    }

    pub(crate) fn push(&mut self, request: Request) -> RequestId {
        let slot = self.free.pop().unwrap_or(self.slots.len());
        if slot == self.slots.len() {
            self.slots.push(Slot::default());
        }

        let number = self.newest.map_or(0, |newest| self.slots[newest].number + 1);
        let appended = &mut self.slots[slot];
        appended.number = number;
        appended.older = self.newest;
        appended.newer = None;
        appended.request = Some(request);

        match self.newest {
            Some(newest) => self.slots[newest].newer = Some(slot),
            None => self.oldest = Some(slot),
        }
        self.newest = Some(slot);
        RequestId { number, slot }
    }

    pub(crate) fn get_mut(&mut self, id: RequestId) -> Option<&mut Request> {
        let slot = &mut self.slots[id.slot];
        debug_assert_eq!(slot.number, id.number, "the id is that of a command that has ended");
        slot.request.as_mut()
    }

    /// Removes the oldest command if it has timed out.
    pub(crate) fn pop_due(&mut self, now: Time) -> Option<(RequestId, Request)> {
        let (id, oldest) = self.oldest()?;
        if oldest.due > now {
            return None;
        }

        let request = self.slots[id.slot].request.take()?;
        self.remove(id);
        Some((id, request))
    }

    pub(crate) fn remove(&mut self, id: RequestId) {
        self.slots[id.slot].request = None;

        let Slot { older, newer, .. } = self.slots[id.slot];
        match older {
            Some(older) => self.slots[older].newer = newer,
            None => self.oldest = newer,
        }
        match newer {
            Some(newer) => self.slots[newer].older = older,
            None => self.newest = older,
        }
        self.free.push(id.slot);
    }
}
