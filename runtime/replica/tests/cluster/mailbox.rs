//! The path of replies in a service. The applier's thread replies to the callers of writes itself, and leaves its
//! results for the node's next turn, unless one of them is urgent.

use std::collections::BTreeSet;

use quorate_machine::{Effect, Input, Machine as _, Outbox, Tag, Time};
use quorate_replica::{
    Command, Event, Replicated,
    detached::{self, Completed, Completions, Done},
};

use super::slow::Inner;

#[derive(Clone, Debug)]
pub(super) struct Mailbox<R> {
    completions: Completions<R, i64>,
    /// Whether the node has yet to take some of the `completions`.
    pub(super) has_results: bool,
    /// The callers without an outcome. Each gets only the first one, whether from the applier or from the node.
    waiting: BTreeSet<Tag>,
    /// Those of them that wait for a compaction.
    compactions: BTreeSet<Tag>,
}

impl<R: Clone> Mailbox<R> {
    pub(super) fn new() -> Self {
        let completions = Completions::default();
        Self { completions, has_results: false, waiting: BTreeSet::new(), compactions: BTreeSet::new() }
    }

    pub(super) fn add_caller<C, Q>(&mut self, tag: Tag, command: &Command<C, Q>) {
        self.waiting.insert(tag);
        if matches!(command, Command::Compact) {
            self.compactions.insert(tag);
        }
    }

    /// Returns whether that caller was still waiting.
    pub(super) fn remove_caller(&mut self, tag: Tag) -> bool {
        self.compactions.remove(&tag);
        self.waiting.remove(&tag)
    }

    /// Adds a result of the applier, and returns the reply if a caller waits for it. The answers of these clusters
    /// have no tags, so a query ends only with the node's event.
    pub(super) fn post(&mut self, done: Done<R, i64>) -> Option<Event<R, i64>> {
        self.has_results = true;
        let Completed::Write(tag, at, reply) = self.completions.push(done)? else { return None };
        self.remove_caller(tag).then_some(Event::Applied { tag, at, reply })
    }

    pub(super) fn pop(&mut self) -> Option<Done<R, i64>> {
        self.has_results = false;
        self.completions.pop()
    }

    pub(super) const fn is_urgent(&self) -> bool {
        self.completions.is_urgent()
    }

    pub(super) fn follow<S: Replicated<Reply = R>>(&mut self, node: &Inner<S>) {
        node.inform(&mut self.completions);
    }

    /// Gives the results to a copy of the node, which must do nothing with them that cannot wait.
    pub(super) fn assert_nothing_waits<S: Replicated<Reply = R> + Clone>(&self, now: Time, node: &Inner<S>) {
        let awaits_snapshot = node.raft().needs_snapshot() || !self.compactions.is_empty();

        let mut node = node.clone();
        let mut completions = self.completions.clone();
        let mut out = Outbox::new();
        while let Some(done) = completions.pop() {
            node.step(now, Input::Submit { tag: Tag(0), command: detached::Command::Done(done) }, &mut out);
        }

        for effect in out.drain() {
            match effect {
                // In a service, the applier's thread has answered already.
                Effect::Emit(detached::Event::Tell(Event::Answered { .. })) => {}
                Effect::Emit(detached::Event::Work(_)) => {
                    assert!(!awaits_snapshot, "a compaction waits for a result that is not urgent");
                }
                _ => panic!("a command waits for a result that is not urgent"),
            }
        }
    }
}
