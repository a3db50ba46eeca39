//! `Raft` with membership changes and leadership transfer as commands, so that simulated clients can request
//! them.

use core::{hash::Hasher, ops::Deref};

use bytes::Bytes;
use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Tag, Time};
use quorate_raft::{
    Body, Command as RaftCommand, Event, Image, Index, Message, Raft, Record, RecoverError, Refusal, Status,
    node::Builder,
};

use super::node::Adapter;

/// The nodes n1 to this one can be members.
pub(super) const NODES: u64 = 5;

/// The bit in the round of a rejection that marks it as accompanied by the missing ranges.
const HAS_RANGES: u64 = 1 << 63;

/// The bit that makes this node a voter in a [`Command::Change`].
pub(super) const fn voter_bit(id: NodeId) -> u64 {
    1 << (id.0 - 1)
}

/// The bit that makes this node a learner in a [`Command::Change`].
pub(super) const fn learner_bit(id: NodeId) -> u64 {
    voter_bit(id) << NODES
}

/// The successor that the leadership transfer with this tag names. Half of all transfers leave that to the
/// leader.
pub(super) fn successor(tag: Tag) -> Option<NodeId> {
    let number = tag.0 % (2 * NODES);
    (1..=NODES).contains(&number).then_some(NodeId(number))
}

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
    /// Whether it discards the round of a marked rejection, as leaders up to 0.1.4 do.
    discards_marked_rounds: bool,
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
        // A plainly recovered node supports changes only once its log has a membership entry.
        let awaits_first_membership = self.is_plain && self.members().at() == Index::ZERO;
        self.is_old || awaits_first_membership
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
        match successor(tag) {
            Some(successor) => raft.hand_over_to(now, successor),
            None => raft.hand_over(now),
        }

        // Every command needs an outcome, and `Raft` reports none for a transfer.
        out.emit(Event::Refused { tag, command: RaftCommand::Read, refusal: Refusal::NoLeader });
    }

    fn change(raft: &mut Raft, now: Time, tag: Tag, target: u64, out: &mut OutboxOf<Self>) {
        let (voters, others): (Vec<_>, Vec<_>) =
            (1..=NODES).map(NodeId).partition(|id| target & voter_bit(*id) != 0);

        // The new voters are added first, because the last voter cannot be removed.
        let mut members = raft.members().clone();
        for id in voters {
            members = members.add(id, "").expect("there are few members");
        }
        for id in others {
            let is_learner = target & learner_bit(id) != 0;
            let changed = if is_learner { members.add_learner(id, "") } else { members.remove(id) };
            members = changed.expect("other voters remain");
        }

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

    fn step(&mut self, now: Time, mut input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        if let Input::Receive { message: Message { body: Body::Rejected { round, .. }, .. }, .. } = &mut input
        {
            if self.discards_marked_rounds && *round & HAS_RANGES != 0 {
                *round = HAS_RANGES;
            }
        }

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
        // `Config` has no field for leases, so a special timeout stands for them.
        let has_leases = config.raft.outcome_timeout == super::leases::OUTCOME_TIMEOUT;

        // Generic drivers restart a node with `Durable::recover`, whatever made it first. So do one in eight
        // restarts.
        let is_restarted_plainly = image.incarnation > 0 && seed % 8 == 1 && config.raft.validate().is_ok();
        let is_plain = config.is_old || is_restarted_plainly;

        // In some incarnations the driver writes checkpoints, so that these snapshots exist only there.
        let expects_checkpoints = seed % 3 == 0;
        let discards_marked_rounds = seed / 16 % 2 == 0;
        let is_raft_node = !is_plain && seed / 8 % 2 == 0;
        if is_raft_node {
            let mut node = Builder::from(config.raft).lease_reads(has_leases).start(image, seed, now)?;
            if expects_checkpoints {
                node.expect_checkpoints();
            }
            let core = Core::Node(Adapter::new(node));
            return Ok(Self { core, is_old: false, is_plain, discards_marked_rounds });
        }

        let recover = if is_plain { Raft::recover } else { Raft::recover_member };
        let mut raft = recover(config.raft, image, seed, now)?;
        if has_leases {
            raft.use_leases(now);
        }
        if expects_checkpoints {
            raft.expect_checkpoints();
        }

        Ok(Self { core: Core::Raft(raft), is_old: config.is_old, is_plain, discards_marked_rounds })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(Record)) {
        Raft::checkpoint(self, record);
    }
}
