//! A `RaftNode` with the commands and events of [`Member`], so that all invariants of this cluster apply to
//! it.

use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_raft::{
    Event, Refusal, Role,
    node::{self, Change, RaftNode},
};

use super::{
    Command, Member,
    machine::{NODES, learner_bit, successor, voter_bit},
};

#[derive(Clone, Debug)]
pub(super) struct Adapter {
    pub(super) node: RaftNode,
    /// The node writes its effects here, from where they are translated.
    out: OutboxOf<RaftNode>,
    /// Whether the latest input was a request to campaign, and the node accepted it.
    pub(super) has_campaigned: bool,
}

impl Adapter {
    pub(super) const fn new(node: RaftNode) -> Self {
        Self { node, out: OutboxOf::<RaftNode>::new(), has_campaigned: false }
    }

    pub(super) fn step(&mut self, now: Time, input: InputOf<Member>, out: &mut OutboxOf<Member>) {
        let input = match input {
            Input::Submit { tag, command } => Input::Submit { tag, command: self.command(tag, command) },
            Input::Receive { from, message } => Input::Receive { from, message },
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
        };

        let is_campaign = matches!(input, Input::Submit { command: node::Command::Campaign, .. });
        let Self { node, out: inner, has_campaigned } = self;
        *has_campaigned = false;

        let forward = |effect, out: &mut OutboxOf<Member>| match effect {
            Effect::Send { to, message } => out.send(to, message),
            Effect::Persist { ticket, record } => out.place_record(ticket, record),
            Effect::Emit(event) => {
                *has_campaigned |= is_campaign && matches!(event, node::Event::Done { .. });
                if let Some(event) = translate(event) {
                    out.emit(event);
                }
            }
        };

        out.embed(inner, |inner| node.step(now, input, inner), forward);
    }

    fn command(&self, tag: Tag, command: Command) -> node::Command {
        match command {
            Command::Propose(data) => node::Command::Propose(data),
            Command::ProposeAll(data) => node::Command::ProposeAll(data),
            Command::Read => node::Command::Read,
            Command::Compact { upto, parts } => node::Command::Compact { upto, state: parts.concat().into() },
            Command::Change { target } => {
                let changes = (1..=NODES).filter_map(|id| self.change_of(NodeId(id), target));
                node::Command::ChangeMembership(changes.collect())
            }
            Command::HandOver if self.node.role() == Role::Leader => {
                node::Command::TransferLeadership(successor(tag))
            }
            Command::HandOver => node::Command::Campaign,
        }
    }

    /// What the `target` of a [`Command::Change`] means for one node.
    fn change_of(&self, id: NodeId, target: u64) -> Option<Change> {
        if target & voter_bit(id) != 0 {
            return Some(Change::AddVoter { id, address: "".into() });
        }
        if target & learner_bit(id) != 0 {
            return Some(Change::AddLearner { id, address: "".into() });
        }
        let is_member = self.node.members().addresses().contains_key(&id);
        is_member.then_some(Change::Remove { id })
    }
}

/// Converts an event of a `RaftNode` to one of a `Raft`. The invariants do not look at a returned command, or
/// at the outcome of a leadership transfer, so placeholders stand for these.
fn translate(event: node::Event) -> Option<Event> {
    let command = quorate_raft::Command::Read;
    Some(match event {
        node::Event::Committed { first, entries } => Event::Committed { first, entries },
        node::Event::Restore { snapshot } => Event::Restore { snapshot },
        node::Event::Role { role, term, leader } => Event::Role { role, term, leader },
        node::Event::Proposed { tag, at } => Event::Proposed { tag, at },
        node::Event::Readable { tag, index } => Event::Readable { tag, index },
        node::Event::Compacted { tag, last } => Event::Compacted { tag, last },
        node::Event::Done { tag } => Event::Refused { tag, command, refusal: Refusal::NoLeader },
        node::Event::Rejected { tag, error } => Event::Refused { tag, command, refusal: error.reason },
        node::Event::Unknown { tag } => Event::Unknown { tag },
        _ => return None,
    })
}
