//! Proposals that wait to be appended or forwarded to the leader.

use alloc::collections::VecDeque;
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{Tag, Time};

use super::{may_scan, timeout::oldest};

/// A command that adds entries to the log.
pub trait Proposed: Hash {
    /// An upper bound of what it adds, in bytes.
    fn bytes_bound(&self) -> usize;
}

/// A command, and when it was submitted.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the names are self-explanatory")]
pub struct Queued<C> {
    pub tag: Tag,
    pub command: C,
    pub since: Time,
}

/// A queue of commands that knows their total size.
#[derive(Clone, Debug)]
pub struct Backlog<C> {
    queue: VecDeque<Queued<C>>,
    bytes: usize,
}

impl<C> Default for Backlog<C> {
    fn default() -> Self {
        Self { queue: VecDeque::new(), bytes: 0 }
    }
}

/// Reading needs no bookkeeping.
impl<C> core::ops::Deref for Backlog<C> {
    type Target = VecDeque<Queued<C>>;

    fn deref(&self) -> &Self::Target {
        &self.queue
    }
}

impl<C: Proposed> Backlog<C> {
    /// What all commands will add to the log, in bytes.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// When the first command was submitted; [`Time::MAX`] if there is none.
    pub fn oldest(&self) -> Time {
        oldest(&self.queue, |queued| queued.since)
    }

    /// Adds a command after the others.
    pub fn push(&mut self, queued: Queued<C>) {
        self.bytes += queued.command.bytes_bound();
        self.queue.push_back(queued);
    }

    /// Returns a command to the front.
    pub fn put_back(&mut self, queued: Queued<C>) {
        self.bytes += queued.command.bytes_bound();
        self.queue.push_front(queued);
    }

    /// Removes the first command.
    pub fn pop(&mut self) -> Option<Queued<C>> {
        let queued = self.queue.pop_front()?;
        self.bytes -= queued.command.bytes_bound();
        Some(queued)
    }

    /// Removes the first command if it has waited for `timeout`.
    pub fn pop_expired(&mut self, now: Time, timeout: Duration) -> Option<Queued<C>> {
        if self.oldest() + timeout <= now { self.pop() } else { None }
    }

    /// Recounts the size in a debug build.
    pub fn check(&self) {
        if may_scan(self.queue.len()) {
            let bytes: usize = self.queue.iter().map(|queued| queued.command.bytes_bound()).sum();
            assert_eq!(self.bytes, bytes, "the size of the backlog");
        }
    }

    /// Hashes the commands without tags and instants.
    pub fn digest(&self, mut hasher: &mut dyn Hasher) {
        for queued in &self.queue {
            queued.command.hash(&mut hasher);
        }
    }
}
