//! After the faults have ended, each healed node serves a read and a swap. The check runs copies of the nodes on a
//! perfect network.

use std::collections::VecDeque;

use litemap::LiteMap;
use quorate_machine::{Effect, Input, InputOf, Machine as _, NodeId, Outbox, OutboxOf, Tag, Time};
use quorate_paxos::{
    identity::Stage,
    registers::{Command, Event, Refusal, Registers},
};
use quorate_sim::{Invariant, Node, Objection, Subject as _, View};

use super::{Clients, Cluster, name};

pub(super) struct NodesServeAgain;

impl Invariant<Cluster> for NodesServeAgain {
    fn name(&self) -> &'static str {
        "nodes serve again"
    }

    fn at_end(&mut self, view: &View<'_, Cluster>) -> Result<(), Objection> {
        let key = name(0);
        let config = Cluster.config(NodeId(1), view.plan(), &Clients::default());

        let mut copies = Copies::default();
        for id in view.core().iter() {
            let Some(registers) = view.node(id).and_then(Node::machine) else { continue };
            let status = registers.status();
            // A node without a slot for the register counts as down. A copy would never get the outstanding tickets.
            let has_slot = registers.acceptor(&key).is_some() || status.registers < 2 * config.registers_max;
            let is_member = registers.identity().stage == Stage::Admitted;
            if is_member && has_slot && status.unsynced == 0 && status.outstanding == 0 {
                copies.nodes.insert(
                    id,
                    NodeCopy { registers: registers.clone(), out: Outbox::new(), now: Time::ZERO },
                );
            }
        }
        if !config.voters.has_quorum(|id| copies.nodes.contains_key(&id)) {
            return Ok(());
        }

        let ids: Vec<NodeId> = copies.nodes.keys().copied().collect();
        for id in ids {
            let read = copies.call(id, Command::Read { key: key.clone() });
            let Some(Event::Value { version, .. }) = read else {
                return Err(format!("a read on {id} ends in {read:?}").into());
            };

            let swap = copies.call(id, Command::Swap { key: key.clone(), version, value: None });
            let is_full = version == 0 && matches!(swap, Some(Event::Refused { refusal: Refusal::Full, .. }));
            if !is_full && !matches!(swap, Some(Event::Value { .. })) {
                return Err(format!("a swap on {id} ends in {swap:?}").into());
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Copies {
    nodes: LiteMap<NodeId, NodeCopy>,
}

struct NodeCopy {
    registers: Registers,
    out: OutboxOf<Registers>,
    /// It moves from one deadline to the next.
    now: Time,
}

impl Copies {
    /// Runs a command until it has its outcome. `None` if its node waits without a deadline.
    fn call(&mut self, id: NodeId, command: Command) -> Option<Event> {
        let mut outcome = self.feed(id, Input::Submit { tag: Tag(u64::MAX), command });
        while outcome.is_none() {
            let node = self.nodes.get_mut(&id)?;
            node.now = node.registers.deadline()?;
            outcome = self.feed(id, Input::Wake);
        }
        outcome
    }

    /// Handles an input, and all messages and records that follow from it. Returns the event among them.
    fn feed(&mut self, id: NodeId, input: InputOf<Registers>) -> Option<Event> {
        let mut outcome = None;
        let mut inputs = VecDeque::from([(id, input)]);
        while let Some((id, input)) = inputs.pop_front() {
            let Some(node) = self.nodes.get_mut(&id) else { continue };
            node.registers.step(node.now, input, &mut node.out);

            for effect in node.out.drain() {
                match effect {
                    Effect::Send { to, message } => {
                        inputs.push_back((to, Input::Receive { from: id, message }));
                    }
                    Effect::Persist { ticket: Some(ticket), .. } => {
                        inputs.push_back((id, Input::Persisted(ticket)));
                    }
                    Effect::Persist { ticket: None, .. } => {}
                    Effect::Emit(event) => outcome = Some(event),
                }
            }
        }
        outcome
    }
}
