//! The clients of a register on Raft.

use std::collections::BTreeMap;

use quorate_machine::{NodeId, Seed, Tag, Time};
use quorate_raft::{
    Builder, Change, ClusterId, Command, Event, Identity, Image, Index, Peer, RaftNode, Role, Stage, Term,
    Waiting,
};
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
            Chore::NewCluster => vec![Command::NewCluster],
            Chore::Replace if id == NodeId(0) => {
                let [add, _, remove] = changes_of(NodeId(self.nodes() - 1));
                vec![Command::ChangeMembership(vec![remove]), Command::ChangeMembership(vec![add])]
            }
            Chore::Replace => Vec::new(),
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

    const FORBIDS_LATE_MESSAGES: bool = false;

    fn nodes(&self) -> u64 {
        self.logs.nodes()
    }

    fn first_image(&self, id: NodeId) -> Image {
        if self.chores.contains(&Chore::NewCluster) || id.0 >= self.voters {
            return Image::default();
        }

        // An earlier start has drawn these ids.
        let peer = |node: NodeId| Identity::empty(node, &Seed::from_parts(1, u64::MAX)).own;
        let initial = (0..self.voters).map(NodeId).map(peer).collect();
        let identity = Identity { own: peer(id), stage: Stage::Admitted, cluster: ClusterId(1), initial };
        Image { identity: Some(identity), ..Image::default() }
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> RaftNode {
        let builder = Builder::new(id, (0..self.voters).map(|id| (NodeId(id), ""))).unwrap();
        let builder = builder.configure(|config| {
            config.log_keep_entries = 0;
            // Figure 8 of the paper needs entries that are sent one by one.
            config.batch_entries_max = if self.chores.contains(&Chore::Compact) { 8 } else { 1 };
        });
        builder.start(image, Seed::from_parts(1, nth), Time::ZERO).unwrap()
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
        let is_idle = nodes.iter().all(|node| node.status().outstanding == 0);
        if nodes.iter().all(|node| node.identity().stage < Stage::Admitted) {
            let is_founding =
                |node: &&RaftNode| matches!(node.waiting(), Some(Waiting::InitialMember { .. }));
            return is_idle && !nodes.iter().all(is_founding);
        }

        // Whether the membership of `node` names the WAL with which `id` runs.
        let is_up =
            |node: &RaftNode, id: NodeId| node.members().wal(id) == Some(nodes[slot(id)].identity().own.wal);
        let has_quorum = |node: &&RaftNode| node.members().voters().has_quorum(|id| is_up(node, id));
        let knows_members =
            |node: &&RaftNode| node.members().target().iter().any(|id| node.members().wal(*id).is_some());
        let mut informed = nodes.iter().copied().filter(knows_members).peekable();
        if informed.peek().is_none() || !informed.all(|node| has_quorum(&node)) {
            return true;
        }

        let is_followed = |leader: &RaftNode| {
            let has_all = |id: NodeId| nodes[slot(id)].status().committed == leader.status().last.index;
            leader.members().voters().ids().iter().all(|id| !is_up(leader, *id) || has_all(*id))
        };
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
            Property::sometimes("a lost WAL is replaced", |_, world: &State| {
                world.with_lost_disk().is_some_and(|node| {
                    let Identity { own, initial, .. } = node.identity();
                    let is_named = node.members().wal(own.node) == Some(own.wal);
                    initial.is_empty() && is_named && node.members().voters().contains(own.node)
                })
            }),
            Property::sometimes("a cluster is created", |_, world: &State| {
                world.nodes().iter().any(|node| node.identity().stage == Stage::Admitted)
            }),
            Property::always("one cluster", |_, world: &State| has_one_cluster(world)),
            Property::always("all have pledged", |_, world: &State| have_all_pledged(world)),
        ]
    }
}

/// The identities of the running nodes, and those on all present and lost disks.
fn identities(world: &World<OnRaft>) -> impl Iterator<Item = &Identity> {
    let on_disks = world.images().filter_map(|image| image.identity.as_ref());
    world.nodes().into_iter().map(RaftNode::identity).chain(on_disks)
}

/// Two clusters have no initial WAL in common.
fn has_one_cluster(world: &World<OnRaft>) -> bool {
    let admitted = || identities(world).filter(|identity| identity.stage == Stage::Admitted);
    admitted().all(|one| {
        let mut others = admitted().filter(|other| other.cluster != one.cluster);
        others.all(|other| other.initial.iter().all(|member| !one.initial.contains(member)))
    })
}

/// An initial member is admitted only once each of them has the same pledge on disk.
fn have_all_pledged(world: &World<OnRaft>) -> bool {
    let has_pledged = |member: &Peer, cluster| {
        let mut on_disks = world.images().filter_map(|image| image.identity.as_ref());
        on_disks.any(|it| it.own == *member && it.stage >= Stage::Pledged && it.cluster == cluster)
    };
    let mut admitted = identities(world).filter(|identity| identity.stage == Stage::Admitted);
    admitted.all(|identity| identity.initial.iter().all(|member| has_pledged(member, identity.cluster)))
}
