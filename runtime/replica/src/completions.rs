//! The results of an applier on their way to the node, for a driver whose applier answers callers itself.

use alloc::{collections::VecDeque, vec::Vec};

use quorate_machine::Tag;
use quorate_raft::Index;

use crate::{
    job::{Done, Outcome, Progress},
    protocol::Protocol,
};

/// A queue of an applier's results that merges consecutive commands, and knows which results can wait for the
/// node's next input. For `quorate-service`; not part of the public API.
#[derive(Clone, Debug)]
pub struct Completions<R, A> {
    queue: VecDeque<Outcome<R, A>>,
    /// The numbers and tags of writes, in ascending order. Some may have ended.
    writes: VecDeque<(Tag, Tag)>,
    /// The highest number that was ever in `writes`.
    last: Tag,
    /// Whether the node waits for the state to reach some index.
    is_awaited: bool,
    /// Whether `queue` has a result that the node must get without delay.
    is_urgent: bool,
}

/// A result for the caller with this tag, which the applier's thread may deliver.
#[derive(Debug)]
pub enum Completed<R, A> {
    /// The log index of a write, and its reply. The node emits no event for it.
    Write(Tag, Index, R),
    /// The answer to a query. The node emits it, too.
    Read(A),
}

impl<R, A> Completions<R, A> {
    /// Adds the next result of the applier.
    #[inline]
    pub fn push(&mut self, Done(outcome): Done<R, A>) -> Option<Completed<R, A>>
    where
        A: Clone,
    {
        self.is_urgent |= self.is_awaited;
        match outcome {
            Outcome::Applied { progress, reply: None, .. } => {
                self.merge(progress, None);
                None
            }
            Outcome::Applied { progress, reply: Some((number, reply)), has_more } => {
                let Some(tag) = self.tag_of(Tag(number)) else {
                    self.push_urgent(Outcome::Applied { progress, reply: Some((number, reply)), has_more });
                    return None;
                };
                self.merge(progress, Some(Tag(number)));
                Some(Completed::Write(tag, progress.upto, reply))
            }
            Outcome::Answered(answer) => {
                self.queue.push_back(Outcome::Answered(answer.clone()));
                Some(Completed::Read(answer))
            }
            Outcome::Replied { .. }
            | Outcome::Written { .. }
            | Outcome::Unstorable { .. }
            | Outcome::NotMigrated(_)
            | Outcome::Restored { .. }
            | Outcome::Broken(_)
            | Outcome::Persistent(_)
            | Outcome::Nothing => {
                self.push_urgent(outcome);
                None
            }
        }
    }

    /// Takes the next result for the node.
    #[inline]
    pub fn pop(&mut self) -> Option<Done<R, A>> {
        self.is_urgent = false;
        self.queue.pop_front().map(Done)
    }

    /// Whether the node must get the results without delay.
    pub const fn is_urgent(&self) -> bool {
        self.is_urgent
    }

    /// A result without effect, to wake a driver that waits for inputs.
    pub const fn wake_up() -> Done<R, A> {
        Done(Outcome::Nothing)
    }

    /// Learns the node's new writes, and what it waits for.
    pub(crate) fn follow<S, Q>(&mut self, node: &Protocol<S, Q>) {
        let pending = &node.pending.writes;
        let oldest = pending.iter().next().map(|(number, _)| number);
        let has_ended = |(number, _): &mut (Tag, Tag)| oldest.is_none_or(|oldest| *number < oldest);
        while self.writes.pop_front_if(has_ended).is_some() {}

        self.writes.extend(pending.after(self.last).map(|(number, write)| (number, write.tag)));
        if let Some(&(newest, _)) = self.writes.back() {
            self.last = self.last.max(newest);
        }

        // The backpressure of a persistent state machine depends on its progress.
        self.is_awaited = node.kind.is_database()
            || !node.pending.barriers.is_empty()
            || !node.admin.ready_checks.is_empty()
            || node.admin.has_compactions()
            || node.migration.is_running()
            || node.raft.needs_snapshot();
    }

    #[inline]
    fn tag_of(&mut self, number: Tag) -> Option<Tag> {
        let place = if self.writes.front()?.0 == number {
            0
        } else {
            self.writes.binary_search_by_key(&number, |(number, _)| *number).ok()?
        };
        self.writes.remove(place).map(|(_, tag)| tag)
    }

    #[inline]
    fn merge(&mut self, latest: Progress, number: Option<Tag>) {
        if let Some(Outcome::Replied { progress, numbers }) = self.queue.back_mut() {
            *progress = latest;
            numbers.extend(number);
        } else {
            self.queue.push_back(Outcome::Replied { progress: latest, numbers: Vec::from_iter(number) });
        }
    }

    fn push_urgent(&mut self, outcome: Outcome<R, A>) {
        self.is_urgent = true;
        self.queue.push_back(outcome);
    }
}

impl<R, A> Default for Completions<R, A> {
    fn default() -> Self {
        Self {
            queue: VecDeque::new(),
            writes: VecDeque::new(),
            last: Tag(0),
            is_awaited: true,
            is_urgent: false,
        }
    }
}
