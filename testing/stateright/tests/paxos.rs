//! The clients of a register on the Paxos log.

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_paxos::{
    Voters,
    identity::{Identity, Peer, Stage},
    log::{Command, Config, Event, Image, Index, Log, Members, Payload, Role, Waiting},
};
use quorate_stateright::{App, Cluster, Kind, World};
use stateright::Property;

use crate::{
    logs::{Chore, Logs, slot},
    paxos_wals::{founded, has_one_cluster, have_all_pledged},
};

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct OnPaxos {
    pub(crate) logs: Logs,
    /// How many of the nodes are voters at first.
    voters: u64,
    chores: &'static [Chore],
}

impl OnPaxos {
    pub(crate) fn new(nodes: u64, voters: u64, chores: &'static [Chore]) -> Self {
        Self { logs: Logs::new(nodes), voters, chores }
    }

    fn commands_of(&self, id: NodeId, chore: Chore) -> Vec<Command> {
        match chore {
            Chore::Compact => {
                let (upto, state) = self.logs.snapshot(id);
                vec![Command::Compact { upto: Index(upto), state }]
            }
            Chore::ChangeMembers => self.changes(),
            Chore::NewCluster => vec![Command::NewCluster],
            Chore::Elect | Chore::Replace => Vec::new(),
        }
    }

    /// The changes to two or three consecutive nodes.
    fn changes(&self) -> Vec<Command> {
        let mut commands = Vec::new();
        for first in 0..self.nodes() {
            for count in [2, 3] {
                let voters = (first..first + count).map(|id| NodeId(id % self.nodes()));
                commands.push(Command::ChangeVoters(Voters::majority(voters).unwrap()));
            }
        }
        commands
    }
}

/// The change to the first `count` nodes.
pub(crate) fn change_to(count: u64) -> Command {
    Command::ChangeVoters(Voters::majority((0..count).map(NodeId)).unwrap())
}

impl App for OnPaxos {
    type M = Log;

    const FORBIDS_LATE_MESSAGES: bool = false;

    fn nodes(&self) -> u64 {
        self.logs.nodes()
    }

    fn first_image(&self, id: NodeId) -> Image {
        if self.chores.contains(&Chore::NewCluster) || id.0 >= self.voters {
            return Image::default();
        }
        Image { identity: Some(founded(id, self.voters)), ..Image::default() }
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> Log {
        let config = Config::new(id, Voters::majority((0..self.voters).map(NodeId)).unwrap());
        let config = Config { log_keep_entries: 0, ..config };
        Log::recover(config, image, Seed::from_parts(1, nth), Time::ZERO).unwrap()
    }

    fn commands(&self, id: NodeId, kind: Kind) -> Vec<Command> {
        match kind {
            Kind::Write => vec![Command::Propose(self.logs.next_value())],
            Kind::Read => vec![Command::Read],
            Kind::Chore => self.chores.iter().flat_map(|chore| self.commands_of(id, *chore)).collect(),
            Kind::Reply => Vec::new(),
        }
    }

    fn on_submit(&mut self, _: NodeId, tag: Tag, command: &Command) {
        match command {
            Command::Propose(_) => self.logs.begin_write(tag),
            Command::Read => self.logs.begin_read(tag),
            _ => {}
        }
    }

    fn on_event(&mut self, id: NodeId, event: Event) {
        match event {
            Event::Committed { first, entries } => {
                for (index, entry) in (first.0..).zip(entries.iter()) {
                    self.logs.deliver(id, index, entry, entry.payload.data());
                }
            }
            Event::Restore { snapshot } => self.logs.restore(id, snapshot.parts()),
            Event::Proposed { tag, .. } => self.logs.end_write(tag),
            Event::Readable { tag, .. } => self.logs.end_read(id, tag),
            Event::Refused { tag, .. } => self.logs.history.reject(tag),
            _ => {}
        }
    }

    fn on_crash(&mut self, id: NodeId) {
        self.logs.forget(id);
    }

    fn is_settled(&self, nodes: &[&Log]) -> bool {
        let is_idle = nodes.iter().all(|node| node.status().outstanding == 0);
        if nodes.iter().all(|node| node.identity().stage < Stage::Admitted) {
            let is_founding = |node: &&Log| matches!(node.waiting(), Some(Waiting::InitialMember { .. }));
            return is_idle && !nodes.iter().all(is_founding);
        }

        // Without a quorum of running WALs for some epoch that a node has or may get, the log may halt.
        let is_up = |peer: &Peer| nodes[slot(peer.node)].identity().own == *peer;
        let has_quorum = |members: &Members| 2 * members.peers().filter(is_up).count() > members.len();
        let is_informed =
            |node: &&&Log| node.status().epoch > Index::ZERO || !node.identity().initial.is_empty();
        let mut informed = nodes.iter().filter(is_informed).peekable();
        if informed.peek().is_none() || !informed.flat_map(|node| epochs(node)).all(has_quorum) {
            return is_idle;
        }

        nodes.iter().filter(|node| node.role() == Role::Leader).any(|leader| {
            let follows = |node: &Log| {
                node.leader() == leader.leader() && node.status().committed == leader.status().last.index
            };
            leader.members().peers().filter(is_up).all(|peer| follows(nodes[slot(peer.node)]))
        })
    }

    fn properties() -> Vec<Property<Cluster<Self>>> {
        type State = World<OnPaxos>;
        vec![
            Property::always("linearizable", |_, world: &State| world.app.logs.history.is_linearizable()),
            Property::always("agreement", |_, world: &State| world.app.logs.agrees),
            Property::sometimes("a read sees a write", |_, world: &State| world.app.logs.has_read_a_write),
            Property::sometimes("two nodes lead", |_, world: &State| {
                world.nodes().iter().filter(|node| node.role() == Role::Leader).count() > 1
            }),
            Property::sometimes("a snapshot is restored", |_, world: &State| world.app.logs.has_restored),
            Property::sometimes("a lost WAL is replaced", |_, world: &State| {
                world.with_lost_disk().is_some_and(|node| {
                    let Identity { own, initial, .. } = node.identity();
                    initial.is_empty() && node.members().wal(own.node) == Some(own.wal)
                })
            }),
            Property::sometimes("a cluster is created", |_, world: &State| {
                world.nodes().iter().any(|node| node.identity().stage == Stage::Admitted)
            }),
            Property::always("one cluster", |_, world: &State| has_one_cluster(&identities(world))),
            Property::always("all have pledged", |_, world: &State| {
                have_all_pledged(&identities(world), &on_disks(world))
            }),
        ]
    }
}

/// The voters of the node's epoch, and those of a change that it has not seen committed.
fn epochs(node: &Log) -> impl Iterator<Item = &Members> {
    let uncommitted = node.entries().filter(|(index, _)| *index > node.status().committed);
    let changes = uncommitted.filter_map(|(_, entry)| match &entry.payload {
        Payload::Voters(members) => Some(&**members),
        Payload::Data(_) => None,
    });
    changes.chain([node.members()])
}

/// The identities on all present and lost disks.
fn on_disks(world: &World<OnPaxos>) -> Vec<&Identity> {
    world.images().filter_map(|image| image.identity.as_ref()).collect()
}

fn identities(world: &World<OnPaxos>) -> Vec<&Identity> {
    world.nodes().into_iter().map(Log::identity).chain(on_disks(world)).collect()
}
