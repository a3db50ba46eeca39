//! Counts what nodes have done under a leader of each version, and what they have sent to the other version. That shows
//! that the runs test what they are meant to.

use std::{collections::BTreeMap, fmt};

use crate::node::Version;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// A write that was submitted to the node has succeeded.
    Write,
    /// The node has served a read.
    Read,
    /// The node has restored a snapshot that it had not taken itself.
    Snapshot,
    /// A membership change that was submitted to the node has completed.
    Change,
    /// The node has caught up as a learner.
    Learner,
    /// The node has learned of its removal.
    Removal,
    /// The node has been removed and added again, with an empty WAL.
    Replacement,
    /// The leader has transferred its leadership to the node.
    Transfer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Case {
    pub mark: Mark,
    pub node: Version,
    pub leader: Version,
}

#[derive(Default)]
pub struct Coverage {
    cases: BTreeMap<Case, u64>,
    /// The messages that the other version has received, by the version of their sender and by their kind.
    messages: BTreeMap<(Version, &'static str), u64>,
}

impl Coverage {
    pub fn count(&mut self, case: Case) {
        *self.cases.entry(case).or_default() += 1;
    }

    pub fn count_message(&mut self, sender: Version, kind: &'static str) {
        *self.messages.entry((sender, kind)).or_default() += 1;
    }

    pub fn merge(&mut self, other: Self) {
        for (case, count) in other.cases {
            *self.cases.entry(case).or_default() += count;
        }
        for (key, count) in other.messages {
            *self.messages.entry(key).or_default() += count;
        }
    }

    /// Asserts that a node of each version has reached each mark under a leader of the other.
    pub fn assert_marks(&self, marks: &[Mark]) {
        for &mark in marks {
            for (node, leader) in
                [(Version::Released, Version::Current), (Version::Current, Version::Released)]
            {
                let case = Case { mark, node, leader };
                assert!(self.cases.contains_key(&case), "no run has reached {case:?}");
            }
        }
    }

    /// Asserts that each version has received each kind of message from the other.
    pub fn assert_messages(&self, kinds: &[&'static str]) {
        for &kind in kinds {
            for sender in [Version::Released, Version::Current] {
                let is_received = self.messages.contains_key(&(sender, kind));
                assert!(is_received, "no {sender:?} node has sent {kind} to the other version");
            }
        }
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (case, count) in &self.cases {
            writeln!(f, "{count:>8} {case:?}")?;
        }
        for ((sender, kind), count) in &self.messages {
            writeln!(f, "{count:>8} {kind} from {sender:?}")?;
        }
        Ok(())
    }
}
