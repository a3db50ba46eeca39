//! The clients of a register on the Paxos log.

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_paxos::{
    Voters,
    log::{Command, Config, Event, Image, Index, Log, Role},
};
use quorate_stateright::{App, Cluster, Kind, World};
use stateright::Property;

use crate::logs::{Chore, Logs, slot};

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct OnPaxos {
    logs: Logs,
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
            Chore::Elect | Chore::NewCluster | Chore::Replace => Vec::new(),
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

impl App for OnPaxos {
    type M = Log;

    fn nodes(&self) -> u64 {
        self.logs.nodes()
    }

    fn start(&self, id: NodeId, _: u64, image: Image) -> Log {
        let config = Config::new(id, Voters::majority((0..self.voters).map(NodeId)).unwrap());
        let config = Config { log_keep_entries: 0, ..config };
        Log::recover(config, image, Seed::from_parts(1, 0), Time::ZERO).unwrap()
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
        nodes.iter().filter(|node| node.role() == Role::Leader).any(|leader| {
            let follows = |node: &Log| {
                node.leader() == leader.leader() && node.status().committed == leader.status().last.index
            };
            leader.voters().ids().iter().all(|id| follows(nodes[slot(*id)]))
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
        ]
    }
}
