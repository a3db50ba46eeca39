use alloc::collections::VecDeque;

use quorate_machine::{Tag, Time};
use quorate_raft::Index;

/// An outstanding command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    /// The caller's tag, for the event.
    pub(crate) tag: Tag,
    /// When to stop retrying.
    pub(crate) give_up_at: Time,
    /// Its place in the log, once it is committed.
    pub(crate) at: Option<Index>,
}

/// The outstanding commands by their numbers. They mostly end in the order in which they began, and then
/// nothing is searched.
#[derive(Clone, Debug, Default)]
pub(crate) struct Writes {
    /// Ordered by number. A write that ends early leaves a gap. The first slot is never a gap, and at most
    /// half of all are.
    pub(super) slots: VecDeque<(Tag, Option<Write>)>,
    gaps: usize,
}

impl Writes {
    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.slots.len() - self.gaps
    }

    /// `number` must be higher than all before.
    #[inline]
    pub(crate) fn push(&mut self, number: Tag, write: Write) {
        debug_assert!(self.slots.back().is_none_or(|(last, _)| *last < number), "numbers increase");
        self.slots.push_back((number, Some(write)));
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, number: Tag) -> Option<&mut Write> {
        self.slot(number)?.as_mut()
    }

    #[inline]
    pub(crate) fn remove(&mut self, number: Tag) -> Option<Write> {
        if self.gaps == 0 && self.slots.front()?.0 == number {
            return self.slots.pop_front()?.1;
        }
        self.remove_out_of_order(number)
    }

    fn remove_out_of_order(&mut self, number: Tag) -> Option<Write> {
        let write = self.slot(number)?.take()?;
        self.gaps += 1;

        while self.slots.front().is_some_and(|(_, write)| write.is_none()) {
            self.slots.pop_front();
            self.gaps -= 1;
        }
        if self.gaps > self.len() {
            self.retain(|_| true);
        }
        Some(write)
    }

    pub(crate) fn retain(&mut self, mut keep: impl FnMut(&Write) -> bool) {
        self.slots.retain(|(_, write)| write.as_ref().is_some_and(&mut keep));
        self.gaps = 0;
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Tag, Write)> {
        self.slots.iter().filter_map(|&(number, write)| Some((number, write?)))
    }

    /// The writes with a higher number than `last`.
    pub(crate) fn after(&self, last: Tag) -> impl Iterator<Item = (Tag, Write)> {
        let first = self.slots.partition_point(|(number, _)| *number <= last);
        self.slots.range(first..).filter_map(|&(number, write)| Some((number, write?)))
    }

    #[inline]
    fn slot(&mut self, number: Tag) -> Option<&mut Option<Write>> {
        // The guess is right unless a read or a compaction has taken a number since the first slot.
        let (first, _) = self.slots.front()?;
        let guess = usize::try_from(number.0.checked_sub(first.0)?).unwrap_or(usize::MAX);
        if self.slots.get(guess).is_some_and(|(found, _)| *found == number) {
            return Some(&mut self.slots[guess].1);
        }
        self.search(number)
    }

    #[inline(never)]
    fn search(&mut self, number: Tag) -> Option<&mut Option<Write>> {
        let place = self.slots.binary_search_by_key(&number, |(number, _)| *number).ok()?;
        Some(&mut self.slots[place].1)
    }
}
