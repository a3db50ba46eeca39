use alloc::collections::VecDeque;

use crate::{
    fault::{Fault, Trigger, Who},
    node::node_index,
    plan::Plan,
};

/// The faults that wait for an event, and those that an event has just triggered.
pub(crate) struct Triggers {
    persist: Vec<Countdown>,
    send: Vec<Countdown>,
    event: Vec<Countdown>,
    leader: Countdown,
    /// The index of each triggered fault, and of the node that triggered it.
    fired: VecDeque<(usize, usize)>,
}

/// Pairs of a count and the index of the fault that it triggers. The next one is last.
#[derive(Clone, Default)]
struct Countdown(Vec<(u64, usize)>);

impl Triggers {
    pub(crate) fn new(faults: &[(Trigger, Fault)], nodes: usize) -> Self {
        let mut triggers = Self::untriggered(nodes);
        for (fault, (trigger, _)) in faults.iter().enumerate() {
            let (countdown, nth) = match *trigger {
                Trigger::At(_) => continue,
                Trigger::AfterPersist { node, nth } => (triggers.persist.get_mut(node_index(node)), nth),
                Trigger::AfterSend { node, nth } => (triggers.send.get_mut(node_index(node)), nth),
                Trigger::AfterEvent { node, nth } => (triggers.event.get_mut(node_index(node)), nth),
                Trigger::AfterLeader { nth } => (Some(&mut triggers.leader), nth),
            };
            if let Some(Countdown(due)) = countdown {
                due.push((nth, fault));
            }
        }

        let each = triggers.persist.iter_mut().chain(&mut triggers.send).chain(&mut triggers.event);
        for Countdown(due) in each.chain([&mut triggers.leader]) {
            due.sort_by(|a, b| b.cmp(a));
        }
        triggers
    }

    fn untriggered(nodes: usize) -> Self {
        let none = || vec![Countdown::default(); nodes];
        let persist = none();
        let send = none();
        let event = none();
        Self { persist, send, event, leader: Countdown::default(), fired: VecDeque::new() }
    }

    /// Triggers the faults of the node's n-th record. Returns whether one of them ends the process
    /// immediately.
    pub(crate) fn on_persist(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        let due = self.persist[index].due(count);
        due && self.persist[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the node's n-th message, like [`Self::on_persist`].
    pub(crate) fn on_send(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        let due = self.send[index].due(count);
        due && self.send[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the node's n-th event, like [`Self::on_persist`].
    pub(crate) fn on_event(&mut self, plan: &Plan, index: usize, count: u64) -> bool {
        let due = self.event[index].due(count);
        due && self.event[index].fire(plan, index, count, &mut self.fired)
    }

    /// Triggers the faults of the n-th leader. They happen after the step.
    pub(crate) fn on_leader(&mut self, plan: &Plan, index: usize, count: u64) {
        self.leader.fire(plan, index, count, &mut self.fired);
    }

    pub(crate) fn any(&self) -> bool {
        !self.fired.is_empty()
    }

    pub(crate) fn next(&mut self) -> Option<(usize, usize)> {
        self.fired.pop_front()
    }

    /// Disables all triggers.
    pub(crate) fn disarm(&mut self) {
        *self = Self::untriggered(self.persist.len());
    }
}

impl Countdown {
    fn due(&self, count: u64) -> bool {
        self.0.last().is_some_and(|(nth, _)| *nth <= count)
    }

    fn fire(&mut self, plan: &Plan, index: usize, count: u64, fired: &mut VecDeque<(usize, usize)>) -> bool {
        let mut ends_process = false;
        while let Some((_, fault)) = self.0.last().copied().filter(|(nth, _)| *nth <= count) {
            self.0.pop();
            fired.push_back((fault, index));
            ends_process |= is_crash_of(plan.faults[fault].1, index);
        }
        ends_process
    }
}

fn is_crash_of(fault: Fault, index: usize) -> bool {
    let Fault::Crash { who, .. } = fault else { return false };
    match who {
        Who::It => true,
        Who::Node(node) => node_index(node) == index,
    }
}
