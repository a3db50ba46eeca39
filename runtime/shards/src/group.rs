//! One replica of one Raft group: Raft, the replicated state, and the leader's work. A node runs thousands of
//! these in a `Fleet`.

mod call_set;
mod commit;
mod export;
mod leader;
mod log;
mod quiesce;
mod reconcile;
mod unstorable;
mod waiters;

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Time};
use quorate_raft::{Index, LogId, RaftNode};
use quorate_replica::{Encoding, Unreadable, checks::Backoff};
use serde::{Deserialize, Serialize};

use self::{leader::Leader, quiesce::Clock};
use crate::{
    Error,
    directory::{Directory, Table},
    export::Export,
    id::{CallId, DIRECTORY, GroupId, Member},
    machine::view::View,
    replicated_state::{Entry, ReplicatedState},
    request::{Answer, Request},
    state,
};

#[derive(Clone)]
pub(crate) struct Group {
    id: GroupId,
    pub(crate) member: Member,
    /// The initial voters of the group.
    pub(crate) founders: Vec<NodeId>,
    // Boxed, because the nodes of the fleet's B-tree are half empty.
    pub(crate) raft: Box<RaftNode>,
    pub(crate) replicated: Box<ReplicatedState>,
    /// The encoding of the values in the log. The directory always has positions.
    encoding: Encoding,
    pub(crate) applied: Index,
    /// The size in bytes of the entries since the latest snapshot, and of that snapshot.
    log_bytes: usize,
    snapshot_bytes: usize,
    /// Whether the group waits for [`Command::Snapshot`].
    wants_snapshot: bool,
    backoff: Backoff,
    /// Set once this replica leads and has applied all entries of earlier terms.
    leader: Option<Box<Leader>>,
    /// Numbers the reads across terms, since Raft may still confirm a read of an earlier term.
    last_read_tag: u64,
    clock: Clock,
    /// The node's view of the cluster. The placements of other shards may be older here than on the node.
    view: Arc<View>,
}

/// A message between the replicas of a group.
#[derive(Clone, Debug, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) enum Message {
    Raft(quorate_raft::Message),
    /// The leader quiesces: its log ends at this entry, and it stops sending heartbeats.
    Rest(LogId),
}

pub(crate) enum Command {
    Request(Request),
    /// The table or the health of the nodes has changed.
    View(Arc<View>),
    /// The response to [`Event::WantsForget`]: the oldest pending request of each node.
    Forget(Vec<CallId>),
    /// The response to [`Event::WantsSnapshot`]: it is this group's turn.
    Snapshot,
    /// For the directory: this initial member may create a new cluster.
    NewCluster,
}

pub(crate) enum Event {
    /// A request for the leader of another group.
    Request(GroupId, Request),
    /// A response for the node that has made the call.
    Answer(CallId, Answer),
    /// The group is about to quiesce, and first wants to drop the replies to old requests.
    WantsForget,
    /// A quorum has confirmed that this replica leads, so the node may serve this export.
    Export(Export),
    /// A snapshot is due, and the group waits for its turn.
    WantsSnapshot,
    /// [`Command::NewCluster`] is durable, or was rejected.
    NewCluster(Result<(), Error>),
    /// The replica cannot apply its log, so the node must stop.
    Broken(Unreadable),
}

type Out = OutboxOf<Group>;

impl Group {
    pub(crate) fn new(
        id: GroupId,
        founders: Vec<NodeId>,
        raft: RaftNode,
        encoding: Encoding,
        view: Arc<View>,
        now: Time,
    ) -> Self {
        let member = Member::from_raft(raft.status().id);
        let encoding = if id == DIRECTORY { Encoding::Positions } else { encoding };
        let empty = if id == DIRECTORY { state::empty::<Directory> } else { view.config.empty };
        let mut replicated = Box::new(ReplicatedState::new(empty(encoding)));
        replicated.set_upgraded(view.is_upgraded());
        let mut clock = Clock::new(now);

        // The preferred leader times out first, but not after a restart: in a crash loop, it would win every
        // election.
        if founders.first() == Some(&member.in_raft()) && !view.has_restarted(member.node) {
            clock.skip(view.config.settings.election_timeout);
        }

        Self {
            id,
            member,
            founders,
            raft: Box::new(raft),
            replicated,
            encoding,
            applied: Index::ZERO,
            log_bytes: 0,
            snapshot_bytes: 0,
            wants_snapshot: false,
            backoff: Backoff::default(),
            leader: None,
            last_read_tag: 0,
            clock,
            view,
        }
    }

    /// The leader's node, as far as this replica knows.
    pub(crate) fn leader_node(&self) -> Option<NodeId> {
        self.raft.status().leader.map(|leader| Member::from_raft(leader).node)
    }

    /// The table, if this is the directory.
    pub(crate) fn table(&self) -> Option<&Arc<Table>> {
        self.replicated.state.as_any().downcast_ref().map(|Directory(table)| table)
    }

    /// All other replicas that Raft knows.
    pub(crate) fn others(&self) -> impl Iterator<Item = Member> {
        let members = self.raft.members().addresses().keys();
        members.copied().map(Member::from_raft).filter(|other| *other != self.member)
    }

    fn on_input(&mut self, input: InputOf<Self>, out: &mut Out) -> Result<(), Unreadable> {
        match input {
            Input::Receive { from, message: Message::Raft(message) } => {
                self.resume_for(&message);
                self.step_raft(Input::Receive { from, message }, out)?;
            }
            Input::Receive { message: Message::Rest(last), .. } => self.on_quiesce(last),
            Input::Persisted(ticket) => self.step_raft(Input::Persisted(ticket), out)?,
            Input::Submit { command: Command::Request(request), .. } => self.on_request(request, out)?,
            Input::Submit { command: Command::View(view), .. } => self.on_view(view),
            Input::Submit { command: Command::Forget(oldest), .. } => self.propose(&Entry::Forget(oldest)),
            Input::Submit { command: Command::Snapshot, .. } => self.on_snapshot_turn(out)?,
            Input::Submit { command: Command::NewCluster, .. } => self.request_cluster(out)?,
            Input::Wake => {
                self.wake_leader(out)?;
                self.append_proposed();
                self.step_raft(Input::Wake, out)?;
            }
        }

        self.compact_if_due(out)?;
        self.append_proposed();
        Ok(())
    }
}

impl Machine for Group {
    type Message = Message;
    type Command = Command;
    type Record = quorate_raft::Record;
    type Event = Event;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut Out) {
        self.clock.advance(now);
        if let Err(why) = self.on_input(input, out) {
            self.clock.halt();
            out.emit(Event::Broken(why));
        }
    }

    /// `from` is the id of a node, not that of its replica.
    fn receive_partial(&mut self, now: Time, from: NodeId, out: &mut Out) {
        let Some(sender) = self.others().find(|other| other.node == from) else { return };
        self.clock.advance(now);
        out.embed(
            &mut Outbox::new(),
            |inner| self.raft.receive_partial(self.clock.now(), sender.in_raft(), inner),
            |effect, out| {
                if let Effect::Send { to, message } = effect {
                    out.send(to, Message::Raft(message));
                }
            },
        );
    }

    fn deadline(&self) -> Option<Time> {
        let leader = self.leader.as_ref().map_or(Time::MAX, |leader| leader.deadline());
        let own = self.raft.deadline().and_then(|at| self.clock.on_node_clock(at.min(leader)));
        own.into_iter().chain(self.backoff.deadline()).min()
    }

    fn digest(&self, mut hasher: &mut dyn Hasher) {
        self.raft.digest(hasher);
        (self.member, self.applied, self.is_quiescent()).hash(&mut hasher);
        if let Some(leader) = &self.leader {
            leader.digest(hasher);
        }
    }
}
