use alloc::collections::VecDeque;

use crate::{
    fault::{Fault, Trigger, Who},
    node::node_index,
    plan::Plan,
};

/// The faults that wait for an event, and those that an event has just triggered.
pub(crate) struct Triggers {
    /// For each node, the faults that wait for one of its records.
    persist: Vec<WaitingFaults>,
    /// For each node, the faults that wait for one of its messages.
    send: Vec<WaitingFaults>,
    /// For each node, the faults that wait for one of its events.
    event: Vec<WaitingFaults>,
    /// The faults that wait for a leader on any node.
    leader: WaitingFaults,
    fired: VecDeque<Fired>,
}

/// A fault that was triggered, and has not been injected yet.
pub(crate) struct Fired {
    /// The index of the fault in the plan.
    pub(crate) fault: usize,
    /// The index of the node that triggered it.
    pub(crate) node: usize,
}

/// The faults that wait for one counter. The next one to fire is last.
#[derive(Clone, Default)]
struct WaitingFaults(Vec<Waiting>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Waiting {
    /// The count at which the fault fires.
    nth: u64,
    /// The index of the fault in the plan.
    fault: usize,
}

impl Triggers {
    pub(crate) fn new(faults: &[(Trigger, Fault)], nodes: usize) -> Self {
        let mut triggers = Self::empty(nodes);
        for (fault, (trigger, _)) in faults.iter().enumerate() {
            let (list, nth) = match *trigger {
                Trigger::At(_) => continue,
                Trigger::AfterPersist { node, nth } => (triggers.persist.get_mut(node_index(node)), nth),
                Trigger::AfterSend { node, nth } => (triggers.send.get_mut(node_index(node)), nth),
                Trigger::AfterEvent { node, nth } => (triggers.event.get_mut(node_index(node)), nth),
                Trigger::AfterLeader { nth } => (Some(&mut triggers.leader), nth),
            };
            if let Some(WaitingFaults(list)) = list {
                list.push(Waiting { nth, fault });
            }
        }

        let of_nodes = triggers.persist.iter_mut().chain(&mut triggers.send).chain(&mut triggers.event);
        for WaitingFaults(list) in of_nodes.chain([&mut triggers.leader]) {
            list.sort_by(|a, b| b.cmp(a));
        }
        triggers
    }

    fn empty(nodes: usize) -> Self {
        let per_node = || vec![WaitingFaults::default(); nodes];
        Self {
            persist: per_node(),
            send: per_node(),
            event: per_node(),
            leader: WaitingFaults::default(),
            fired: VecDeque::new(),
        }
    }

    /// Triggers the faults of the node's n-th record. Returns whether one of them ends the process
    /// immediately.
    pub(crate) fn on_persist(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        self.persist[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the node's n-th message, like [`Self::on_persist`].
    pub(crate) fn on_send(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        self.send[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the node's n-th event, like [`Self::on_persist`].
    pub(crate) fn on_event(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        self.event[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the n-th leader. They happen after the step.
    pub(crate) fn on_leader(&mut self, plan: &Plan, index: usize, count: u64) {
        self.leader.fire(plan, index, count, &mut self.fired);
    }

    pub(crate) fn has_fired(&self) -> bool {
        !self.fired.is_empty()
    }

    pub(crate) fn pop_fired(&mut self) -> Option<Fired> {
        self.fired.pop_front()
    }

    /// Disables all triggers.
    pub(crate) fn disarm(&mut self) {
        *self = Self::empty(self.persist.len());
    }
}

impl WaitingFaults {
    /// Moves the faults that are due at `count` to `fired`. Returns whether one of them crashes `node`.
    fn fire(&mut self, plan: &Plan, node: usize, count: u64, fired: &mut VecDeque<Fired>) -> bool {
        let mut ends_process = false;
        while let Some(&Waiting { nth, fault: index }) = self.0.last() {
            if nth > count {
                break;
            }

            self.0.pop();
            fired.push_back(Fired { fault: index, node });
            let (_, fault) = plan.faults[index];
            ends_process |= is_crash_of(fault, node);
        }
        ends_process
    }
}

/// Whether the fault crashes the node with this index, which has triggered it.
fn is_crash_of(fault: Fault, index: usize) -> bool {
    let Fault::Crash { who, .. } = fault else { return false };
    match who {
        Who::It => true,
        Who::Node(node) => node_index(node) == index,
    }
}
