use alloc::rc::Rc;

use super::{
    Explored,
    state::{Due, Node, Slow, State},
};

/// A transition. Nodes, messages and records are indexes into the state. A trace is a list of actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Wake {
        node: u8,
        immediately: bool,
    },
    Deliver {
        envelope: u16,
    },
    Copy {
        envelope: u16,
    },
    Drop {
        envelope: u16,
    },
    Persisted {
        node: u8,
        records: u16,
    },
    Submit {
        node: u8,
    },
    Answer {
        node: u8,
        nth: u16,
    },
    Crash {
        node: u8,
        kept: u16,
    },
    /// A node delays its wake, or its disk delays a sync.
    Delay {
        node: u8,
        disk: bool,
    },
}

/// Cannot saturate in practice: a state would have to hold 65,535 different messages in flight.
fn short(place: usize) -> u16 {
    u16::try_from(place).unwrap_or(u16::MAX)
}

impl<S: Explored> State<S> {
    /// Lists everything that can happen next. The order depends only on the state.
    pub(super) fn actions(&self, list: &mut Vec<Action>) {
        list.clear();
        if let Some(delays) = self.left.delays {
            let mut nodes = (0_u8..).zip(&self.nodes);
            if let Some((at, node)) = nodes.find(|(_, node)| node.prompt() != Slow::default()) {
                return self.immediately(at, node, delays, list);
            }
        }
        for (at, node) in (0_u8..).zip(&self.nodes) {
            if node.due() == Due::Later && self.left.wakes > 0 {
                list.push(Action::Wake { node: at, immediately: false });
            }
            own(at, node, list);
            list.extend((0..node.wanted.len()).map(|nth| Action::Answer { node: at, nth: short(nth) }));
        }
        for envelope in 0..self.in_flight.len() {
            let envelope = short(envelope);
            list.push(Action::Deliver { envelope });
            if self.left.duplicates > 0 {
                list.push(Action::Copy { envelope });
            }
            if self.left.drops > 0 {
                list.push(Action::Drop { envelope });
            }
        }
        if self.left.commands > 0 {
            list.extend((0_u8..).zip(&self.nodes).map(|(node, _)| Action::Submit { node }));
        }
        for (at, node) in (0_u8..).zip(&self.nodes) {
            self.crashes(at, node, list);
        }
    }

    /// The actions while some node has immediate work. Only the first such node acts, because the order
    /// between two of them makes no difference.
    fn immediately(&self, at: u8, node: &Rc<Node<S>>, delays: u8, list: &mut Vec<Action>) {
        own(at, node, list);
        self.crashes(at, node, list);
        if delays > 0 {
            let Slow { wake, disk } = node.prompt();
            list.extend(wake.then_some(Action::Delay { node: at, disk: false }));
            list.extend(disk.then_some(Action::Delay { node: at, disk: true }));
        }
    }

    /// One crash for every prefix of the unsynced records that can survive.
    fn crashes(&self, at: u8, node: &Rc<Node<S>>, list: &mut Vec<Action>) {
        if self.left.crashes > 0 {
            let kept = 0..=node.unsynced.len();
            list.extend(kept.map(|kept| Action::Crash { node: at, kept: short(kept) }));
        }
    }
}

/// The node's internal actions: an immediate wake, or a sync acknowledgement.
fn own<S: Explored>(at: u8, node: &Rc<Node<S>>, list: &mut Vec<Action>) {
    if node.due() == Due::AtOnce {
        list.push(Action::Wake { node: at, immediately: true });
    }
    let mut later = node.unsynced.iter().skip(1).map(|(ticket, _)| *ticket);
    for (nth, (ticket, _)) in node.unsynced.iter().enumerate() {
        // An acknowledgement covers all records with its ticket.
        let next = later.next().flatten();
        if ticket.is_some() && next != *ticket {
            list.push(Action::Persisted { node: at, records: short(nth + 1) });
        }
    }
}
