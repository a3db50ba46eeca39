//! Gives the clients' history to Stateright's linearizability tester.

use std::collections::BTreeMap;

use quorate_machine::Tag;
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};

use crate::app::{Kind, Value};

#[derive(Clone, Debug, PartialEq, Hash)]
struct Call<Op> {
    op: Op,
    /// How many commands had returned when this one began.
    returns_before: usize,
}

/// The commands on one object, and their results. Each command is a client of its own, so one without a result
/// may take effect at any later time.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct History<S: SequentialSpec<Op: Value, Ret: Value>> {
    initial: S,
    open: BTreeMap<Tag, Call<S::Op>>,
    returned: Vec<(Call<S::Op>, S::Ret)>,
    is_linearizable: bool,
}

impl<S: SequentialSpec<Op: Value, Ret: Value> + Clone> History<S> {
    /// An empty history of an object in this state.
    pub fn new(initial: S) -> Self {
        Self { initial, open: BTreeMap::new(), returned: Vec::new(), is_linearizable: true }
    }

    /// Whether the tester has accepted the history after each result and rejection.
    pub fn is_linearizable(&self) -> bool {
        self.is_linearizable
    }

    /// Records the beginning of a command.
    pub fn invoke(&mut self, tag: Tag, op: S::Op) {
        self.open.insert(tag, Call { op, returns_before: self.returned.len() });
    }

    /// Records the result of a command, unless it is a chore.
    pub fn complete(&mut self, tag: Tag, result: S::Ret) {
        self.end(tag, Some(result));
    }

    /// Records that a command was rejected, so that it must have no effect.
    pub fn reject(&mut self, tag: Tag) {
        self.end(tag, None);
    }

    fn end(&mut self, tag: Tag, result: Option<S::Ret>) {
        if Kind::Chore.has(tag) {
            return;
        }

        let call = self.open.remove(&tag).expect("a command ends only once");
        if let Some(result) = result {
            self.returned.push((call, result));
        }
        self.is_linearizable &= self.tester().is_consistent();
    }

    /// The tester tries its clients in order. It takes exponential time unless those without a result come last.
    fn tester(&self) -> LinearizabilityTester<usize, S> {
        let mut calls: Vec<_> = self.returned.iter().map(|(call, _)| call).collect();
        for (tag, call) in &self.open {
            // A read without a result explains nothing.
            if !Kind::Read.has(*tag) {
                calls.push(call);
            }
        }

        let mut tester = LinearizabilityTester::new(self.initial.clone());
        for (nth, (_, result)) in self.returned.iter().enumerate() {
            for (client, call) in calls.iter().enumerate() {
                if call.returns_before == nth {
                    tester.on_invoke(client, call.op.clone()).expect("a client has one command");
                }
            }
            tester.on_return(nth, result.clone()).expect("a command begins before it returns");
        }
        tester
    }
}
