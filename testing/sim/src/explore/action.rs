use alloc::rc::Rc;

use super::{
    Explored,
    state::{ImmediateWork, Node, State, WakeTime},
};

/// A transition. Nodes, messages and records are indexes into the state. A trace is a list of actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A node is woken: either immediately at its own request, or because a timer expires.
    Wake { node: u8, immediately: bool },
    /// A message arrives.
    Deliver { envelope: u16 },
    /// A message arrives, and a duplicate stays in flight.
    Copy { envelope: u16 },
    /// A message is lost.
    Drop { envelope: u16 },
    /// The first `records` of a node's unsynced records become durable.
    Persisted { node: u8, records: u16 },
    /// A client submits the next command.
    Submit { node: u8 },
    /// The `nth` pending command or timer of a node's application takes effect.
    Answer { node: u8, nth: u16 },
    /// A node crashes and restarts with the first `kept` of its unsynced records.
    Crash { node: u8, kept: u16 },
    /// A node delays a sync if `disk` is set, and otherwise its wake.
    Delay { node: u8, disk: bool },
}

/// The conversion cannot saturate in practice: a state would have to hold 65,535 different messages in
/// flight.
fn to_u16(index: usize) -> u16 {
    u16::try_from(index).unwrap_or(u16::MAX)
}

impl<S: Explored> State<S> {
    /// Lists everything that can happen next. The order depends only on the state.
    pub(super) fn actions(&self, list: &mut Vec<Action>) {
        list.clear();

        // If delays are limited, immediate work comes before everything else, unless a delay is spent on it.
        if let Some(delays) = self.budgets.delays {
            let mut nodes = (0_u8..).zip(&self.nodes);
            if let Some((index, node)) = nodes.find(|(_, node)| node.has_immediate_work()) {
                self.push_immediate_actions(index, node, delays, list);
                return;
            }
        }

        for (index, node) in (0_u8..).zip(&self.nodes) {
            if node.due() == WakeTime::Later && self.budgets.wakes > 0 {
                list.push(Action::Wake { node: index, immediately: false });
            }
            push_internal_actions(index, node, list);
            list.extend((0..node.wanted.len()).map(|nth| Action::Answer { node: index, nth: to_u16(nth) }));
        }

        for envelope in 0..self.in_flight.len() {
            let envelope = to_u16(envelope);
            list.push(Action::Deliver { envelope });
            if self.budgets.duplicates > 0 {
                list.push(Action::Copy { envelope });
            }
            if self.budgets.drops > 0 {
                list.push(Action::Drop { envelope });
            }
        }

        if self.budgets.commands > 0 {
            list.extend((0_u8..).zip(&self.nodes).map(|(node, _)| Action::Submit { node }));
        }

        for (index, node) in (0_u8..).zip(&self.nodes) {
            self.push_crashes(index, node, list);
        }
    }

    /// Adds the actions while some node has immediate work. Only the first such node acts, because the order
    /// between two of them makes no difference.
    fn push_immediate_actions(&self, index: u8, node: &Rc<Node<S>>, delays: u8, list: &mut Vec<Action>) {
        push_internal_actions(index, node, list);
        self.push_crashes(index, node, list);
        if delays > 0 {
            let ImmediateWork { wake, disk } = node.immediate_work();
            if wake {
                list.push(Action::Delay { node: index, disk: false });
            }
            if disk {
                list.push(Action::Delay { node: index, disk: true });
            }
        }
    }

    /// Adds one crash for every prefix of the unsynced records that can survive.
    fn push_crashes(&self, index: u8, node: &Rc<Node<S>>, list: &mut Vec<Action>) {
        if self.budgets.crashes > 0 {
            let kept = 0..=node.unsynced.len();
            list.extend(kept.map(|kept| Action::Crash { node: index, kept: to_u16(kept) }));
        }
    }
}

/// Adds the node's internal actions: an immediate wake, or a sync acknowledgement.
fn push_internal_actions<S: Explored>(index: u8, node: &Rc<Node<S>>, list: &mut Vec<Action>) {
    if node.due() == WakeTime::Immediately {
        list.push(Action::Wake { node: index, immediately: true });
    }

    for (nth, (ticket, _)) in node.unsynced.iter().enumerate() {
        // An acknowledgement covers all records with its ticket, so a sync can end only at the last of them.
        let next_ticket = node.unsynced.get(nth + 1).and_then(|(next_ticket, _)| *next_ticket);
        if ticket.is_some() && next_ticket != *ticket {
            list.push(Action::Persisted { node: index, records: to_u16(nth + 1) });
        }
    }
}
