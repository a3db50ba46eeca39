//! `Raft` with membership changes and leadership transfer as commands, so that simulated clients can request
//! them.

use core::{hash::Hasher, ops::Deref};

use bytes::Bytes;
use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_raft::{
    Command as RaftCommand, Event, Image, Index, Members, Message, Raft, Record, RecoverError, Refusal,
    Status, node::Builder,
};

use super::node::Adapter;

#[derive(Clone, Debug)]
enum Core {
    Raft(Raft),
    Node(Adapter),
}

/// A member of a cluster with membership changes. At each start it is either a `Raft` or a `RaftNode`.
#[derive(Clone, Debug)]
pub struct Member {
    core: Core,
    /// Whether the node behaves like an older version, without membership changes.
    pub is_old: bool,
    /// Whether `Durable::recover` made it, and not `Raft::recover_member`.
    pub(super) is_plain: bool,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub raft: quorate_raft::Config,
    pub is_old: bool,
}

/// The commands of [`quorate_raft::Command`], and those that are methods of [`Raft`].
#[derive(Clone, Debug)]
pub enum Command {
    Propose(Bytes),
    ProposeAll(Vec<Bytes>),
    Read,
    Compact {
        upto: Index,
        parts: Vec<Bytes>,
    },
    /// Changes the members to the nodes whose bits are set. Bit 0 is node 1 as a voter, and bit 5 is node 1
    /// as a learner. With both, it votes.
    Change {
        target: u64,
    },
    HandOver,
}

impl Member {
    pub fn status(&self) -> Status {
        Raft::status(self)
    }

    /// Whether the leader sends this node no entries during a membership change.
    pub(super) fn rejects_changes(&self) -> bool {
        self.is_old || (self.is_plain && self.members().at() == Index::ZERO)
    }

    /// Whether the last command was a campaign that was accepted.
    pub(super) const fn has_campaigned(&self) -> bool {
        matches!(&self.core, Core::Node(adapter) if adapter.has_campaigned)
    }

    fn submit(raft: &mut Raft, now: Time, tag: Tag, command: Command, out: &mut OutboxOf<Self>) {
        let command = match command {
            Command::Propose(payload) => RaftCommand::Propose(payload),
            Command::ProposeAll(payloads) => RaftCommand::ProposeAll(payloads),
            Command::Read => RaftCommand::Read,
            Command::Compact { upto, parts } => RaftCommand::Compact { upto, parts },
            Command::Change { target } => {
                Self::change(raft, now, tag, target, out);
                return;
            }
            Command::HandOver => {
                Self::transfer_leadership(raft, now, tag, out);
                return;
            }
        };
        raft.step(now, Input::Submit { tag, command }, out);
    }

    fn transfer_leadership(raft: &mut Raft, now: Time, tag: Tag, out: &mut OutboxOf<Self>) {
        match tag.0 % 10 {
            successor @ 1..=5 => raft.hand_over_to(now, NodeId(successor)),
            _ => raft.hand_over(now),
        }

        // Every command needs an outcome, and `Raft` reports none for a transfer.
        out.emit(Event::Refused { tag, command: RaftCommand::Read, refusal: Refusal::NoLeader });
    }

    fn change(raft: &mut Raft, now: Time, tag: Tag, target: u64, out: &mut OutboxOf<Self>) {
        let has = |bit: u64| target >> bit & 1 == 1;
        let (wanted, others): (Vec<_>, Vec<_>) = (1..=5).map(NodeId).partition(|id| has(id.0 - 1));
        let members = raft.members().clone();

        // The last voter can go only after others have come.
        let members = wanted.into_iter().try_fold(members, |members, id| members.add(id, "")).expect("few");
        let leave = |members: Members, id: NodeId| {
            if has(id.0 + 4) { members.add_learner(id, "") } else { members.remove(id) }
        };

        let members = others.into_iter().try_fold(members, leave).expect("others remain");
        if let Err((command, refusal)) = raft.change(now, tag, members) {
            out.emit(Event::Refused { tag, command, refusal });
        }
    }
}

impl Deref for Member {
    type Target = Raft;

    fn deref(&self) -> &Raft {
        match &self.core {
            Core::Raft(raft) => raft,
            Core::Node(adapter) => &adapter.node,
        }
    }
}

impl Machine for Member {
    type Message = Message;
    type Command = Command;
    type Record = Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        let raft = match &mut self.core {
            Core::Raft(raft) => raft,
            Core::Node(adapter) => {
                adapter.step(now, input, out);
                return;
            }
        };

        match input {
            Input::Submit { tag, command } => Self::submit(raft, now, tag, command, out),
            Input::Receive { from, message } => raft.step(now, Input::Receive { from, message }, out),
            Input::Persisted(ticket) => raft.step(now, Input::Persisted(ticket), out),
            Input::Wake => raft.step(now, Input::Wake, out),
        }
    }

    fn deadline(&self) -> Option<Time> {
        match &self.core {
            Core::Raft(raft) => raft.deadline(),
            Core::Node(adapter) => adapter.node.deadline(),
        }
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        Raft::digest(self, hasher);
    }
}

impl Durable for Member {
    type Config = Config;
    type Image = Image;
    type Error = RecoverError;

    fn absorb(image: &mut Image, record: Record) -> Result<(), RecoverError> {
        Raft::absorb(image, record)
    }

    fn recover(config: Config, image: Image, seed: u64, now: Time) -> Result<Self, RecoverError> {
        let has_leases = config.raft.outcome_timeout == super::leases::OUTCOME_TIMEOUT;
        // Generic drivers restart a node with `Durable::recover`, whatever made it first.
        let is_restarted_plainly = image.incarnation > 0 && seed % 8 == 1 && config.raft.validate().is_ok();
        let is_plain = config.is_old || is_restarted_plainly;

        // In some incarnations the driver writes checkpoints, so that these snapshots exist only there.
        let expects_checkpoints = seed % 3 == 0;
        if !is_plain && seed / 8 % 2 == 0 {
            let mut node = Builder::from(config.raft).lease_reads(has_leases).start(image, seed, now)?;
            if expects_checkpoints {
                node.expect_checkpoints();
            }
            return Ok(Self { core: Core::Node(Adapter::new(node)), is_old: false, is_plain });
        }

        let recover = if is_plain { Raft::recover } else { Raft::recover_member };
        let mut raft = recover(config.raft, image, seed, now)?;
        if has_leases {
            raft.use_leases(now);
        }
        if expects_checkpoints {
            raft.expect_checkpoints();
        }

        Ok(Self { core: Core::Raft(raft), is_old: config.is_old, is_plain })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        Raft::checkpoint(self, record);
    }
}
