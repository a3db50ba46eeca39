//! The clients of a register on Raft.

use std::collections::BTreeMap;

use quorate_machine::{NodeId, Seed, Tag, Time};
use quorate_raft::node::{Builder, Change, Command, Event, Image, Index, RaftNode, Role, Term};
use quorate_stateright::{App, Cluster, Kind, World};
use stateright::Property;

use crate::logs::{Chore, Logs, slot};

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct OnRaft {
    pub(crate) logs: Logs,
    /// How many of the nodes are voters at first.
    voters: u64,
    chores: &'static [Chore],
    leaders: BTreeMap<Term, NodeId>,
    has_two_leaders_in_a_term: bool,
}

impl OnRaft {
    pub(crate) fn new(nodes: u64, voters: u64, chores: &'static [Chore]) -> Self {
        Self {
            logs: Logs::new(nodes),
            voters,
            chores,
            leaders: BTreeMap::new(),
            has_two_leaders_in_a_term: false,
        }
    }

    fn commands_of(&self, id: NodeId, chore: Chore) -> Vec<Command> {
        let ids = (0..self.nodes()).map(NodeId);
        match chore {
            Chore::Compact => {
                let (upto, state) = self.logs.snapshot(id);
                vec![Command::Compact { upto: Index(upto), state }]
            }
            Chore::ChangeMembers => {
                ids.flat_map(changes_of).map(|change| Command::ChangeMembership(vec![change])).collect()
            }
            Chore::Elect => {
                let mut commands = vec![Command::Campaign];
                if self.leaders.values().any(|leader| *leader == id) {
                    commands.push(Command::TransferLeadership(None));
                    commands
                        .extend(ids.filter(|to| *to != id).map(|to| Command::TransferLeadership(Some(to))));
                }
                commands
            }
        }
    }
}

fn changes_of(id: NodeId) -> [Change; 3] {
    [
        Change::AddVoter { id, address: "".into() },
        Change::AddLearner { id, address: "".into() },
        Change::Remove { id },
    ]
}

impl App for OnRaft {
    type M = RaftNode;

    fn nodes(&self) -> u64 {
        self.logs.nodes()
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> RaftNode {
        let mut builder = Builder::new(id, (0..self.voters).map(|id| (NodeId(id), ""))).unwrap();

        // As the guide says: at every start, except when the initial members bootstrap the cluster.
        if nth > 0 || id.0 >= self.voters {
            builder = builder.rejoin(nth);
        }

        let builder = builder.configure(|config| {
            config.log_keep_entries = 0;
            // Figure 8 of the paper needs entries that are sent one by one.
            config.batch_entries_max = if self.chores.contains(&Chore::Compact) { 8 } else { 1 };
        });
        builder.start(image, Seed::from_parts(1, 0), Time::ZERO).unwrap()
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
            Event::Rejected { tag, .. } => self.logs.history.reject(tag),
            Event::Role { role: Role::Leader, term, .. } => {
                let earlier = self.leaders.insert(term, id);
                self.has_two_leaders_in_a_term |= earlier.is_some();
            }
            _ => {}
        }
    }

    fn on_crash(&mut self, id: NodeId) {
        self.logs.forget(id);
    }

    /// Any number of disks may be lost, but without a quorum of the others the cluster may stay down.
    fn is_settled(&self, nodes: &[&RaftNode]) -> bool {
        let is_up = |id: NodeId| !nodes[slot(id)].is_rejoining();
        if nodes.iter().any(|node| !node.members().voters().has_quorum(is_up)) {
            return true;
        }

        let is_followed = |leader: &RaftNode| {
            let has_all = |id: NodeId| nodes[slot(id)].status().committed == leader.status().last.index;
            leader.members().voters().ids().iter().all(|id| is_up(*id) && has_all(*id))
        };
        let is_idle = nodes.iter().all(|node| node.status().outstanding == 0);
        is_idle && nodes.iter().copied().filter(|node| node.role() == Role::Leader).any(is_followed)
    }

    fn properties() -> Vec<Property<Cluster<Self>>> {
        type State = World<OnRaft>;
        vec![
            Property::always("linearizable", |_, world: &State| world.app.logs.history.is_linearizable()),
            Property::always("agreement", |_, world: &State| world.app.logs.agrees),
            Property::always("one leader per term", |_, world: &State| !world.app.has_two_leaders_in_a_term),
            Property::sometimes("a read sees a write", |_, world: &State| world.app.logs.has_read_a_write),
            Property::sometimes("a second leader", |_, world: &State| world.app.leaders.len() > 1),
            Property::sometimes("a snapshot is restored", |_, world: &State| world.app.logs.has_restored),
            Property::sometimes("a rejoin ends", |_, world: &State| {
                world.with_lost_disk().is_some_and(|node| !node.is_rejoining())
            }),
        ]
    }
}
