//! Draws the faults of a run, ends them, and expects the cluster to recover.

use std::collections::{BTreeMap, BTreeSet};

use quorate_host::Standing;
use quorate_machine::{Input, NodeId, Tag};
use quorate_raft::node::{Change, Command};

use super::{
    directory::Origin,
    world::{Mark, Process, World},
};

/// How long a cluster may take to recover, in ticks.
const RECOVERY_TICKS_MAX: u32 = 1_600;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Destroyed,
    Unmounted,
}

pub(super) struct Operator {
    world: World,
    /// The initial members, and the nodes that may be added.
    nodes: Vec<NodeId>,
    /// The index of the directory with which each node starts next.
    mounted: BTreeMap<NodeId, usize>,
    /// Whether a directory is taken away only while all other voters have theirs.
    is_careful: bool,
    /// The number of nodes on which `no_bootstrap` is set once the cluster has committed an entry.
    forbidding: u64,
    commands: u64,
}

impl Operator {
    pub(super) fn new(seed: u64) -> Self {
        let (founders, nodes) = [(3, 3), (5, 5), (3, 5)][usize::try_from(seed % 3).unwrap()];
        let mut world = World::new(seed, (0..founders).map(NodeId).collect());
        Self {
            nodes: (0..nodes).map(NodeId).collect(),
            mounted: BTreeMap::new(),
            is_careful: world.pick(&[true, false]),
            forbidding: world.pick(&[0, 1, nodes]),
            commands: 0,
            world,
        }
    }

    pub(super) fn run(mut self) -> BTreeSet<Mark> {
        self.install();

        let ticks = self.world.pick(&[150, 400, 800]);
        let pause = self.world.pick(&[2, 5, 12]);
        for _ in 0..ticks {
            if self.world.rng.below(pause) == 0 {
                self.disturb();
            }
            self.world.tick();
        }

        self.expect_recovery();
        self.world.marks.clone()
    }

    /// Bootstraps or restores the cluster, or leaves its start to the random schedule.
    fn install(&mut self) {
        let founders: Vec<NodeId> = self.world.founders.iter().copied().collect();
        let kind = self.world.rng.below(5);
        if kind == 0 {
            return;
        }

        if kind == 1 {
            for node in &founders {
                let index = self.mount_empty(*node);
                self.world.directories[index].restore();
            }
        }
        if kind == 2 && self.may_grow() {
            self.leave_earlier_cluster();
        }

        for node in founders {
            self.start(node);
        }
        self.run_until("the installation", |operator| operator.all_serve());
    }

    /// Lets a cluster grow to all nodes, and then deletes the directories of its initial members only.
    fn leave_earlier_cluster(&mut self) {
        let mut earlier = Self::new(self.world.rng.draw() / 3 * 3 + 2);
        earlier.run_until("the earlier cluster", |earlier| {
            for node in earlier.nodes.clone() {
                earlier.start(node);
                if !earlier.world.voters().contains(&node) {
                    earlier.submit_to_leader(Command::ChangeMembership(vec![add(node)]));
                }
            }
            earlier.world.voters() == earlier.nodes && earlier.all_serve()
        });
        for _ in 0..80 {
            earlier.world.tick(); // so that all nodes have met
        }

        for mut directory in earlier.world.directories.drain(..) {
            if !self.world.founders.contains(&directory.node) {
                directory.origin = Origin::Leftover;
                self.mounted.insert(directory.node, self.world.directories.len());
                self.world.directories.push(directory);
            }
        }
    }

    fn run_until(&mut self, what: &str, mut is_done: impl FnMut(&mut Self) -> bool) {
        for _ in 0..RECOVERY_TICKS_MAX {
            self.world.tick();
            if is_done(self) {
                return;
            }
        }

        let describe = |(node, process): (&NodeId, &Process)| {
            format!("{node}: {:?}, {:?}", process.standing(), process.admission.rejoin.why_waiting())
        };
        let states: Vec<String> = self.world.processes.iter().map(describe).collect();
        panic!("{what} does not finish: {states:#?}");
    }

    fn may_grow(&self) -> bool {
        self.nodes.len() > self.world.founders.len()
    }

    fn disturb(&mut self) {
        let node = self.world.pick(&self.nodes);
        let other = self.world.pick(&self.nodes);
        match self.world.rng.below(28) {
            0..=7 => self.start(node),
            8 => self.world.crash(node),
            9 => {
                self.world.network.cut.insert((node, other));
                self.world.close((node, other));
            }
            10 => {
                self.world.network.stalled.insert((node, other));
            }
            11 | 12 => self.repair_network(),
            13 => self.lose(&[node], Loss::Destroyed),
            14 | 15 => self.lose(&[node], Loss::Unmounted),
            16 => self.lose(&[node, other], Loss::Unmounted),
            17 if self.world.rng.below(2) == 0 => self.lose(&self.nodes.clone(), Loss::Unmounted),
            18..=20 => self.put_back(node),
            21..=23 if self.may_grow() => self.change_membership(other),
            _ => self.submit_to_leader(Command::Propose(self.commands.to_string().into())),
        }
    }

    fn repair_network(&mut self) {
        self.world.network.cut.clear();
        self.world.network.stalled.clear();
    }

    /// A new node lists all nodes, as after a `StatefulSet` was scaled up. So may an initial member by then.
    fn mount_empty(&mut self, node: NodeId) -> usize {
        let is_scaled = self.world.members.is_some() && !self.world.founders.iter().eq(&self.world.voters());
        let lists_all =
            !self.world.founders.contains(&node) || (is_scaled && self.world.pick(&[true, false]));
        let list = if lists_all { self.nodes.iter().copied().collect() } else { self.world.founders.clone() };

        let index = self.world.create_directory(node, list);
        self.mounted.insert(node, index);
        index
    }

    fn start(&mut self, node: NodeId) {
        if self.world.processes.contains_key(&node) {
            return;
        }

        let index = match self.mounted.get(&node) {
            Some(index) if !self.world.directories[*index].is_destroyed => *index,
            _ => self.mount_empty(node),
        };
        // With neither setting, an empty directory would not be safe.
        let no_bootstrap = node.0 < self.forbidding && !self.world.log.is_empty();
        let rejoin = !no_bootstrap || self.world.rng.below(8) > 0;
        self.world.start(index, rejoin, no_bootstrap);
    }

    /// Restarts these nodes with empty directories, all in the same instant.
    fn lose(&mut self, nodes: &[NodeId], loss: Loss) {
        let others_are_intact =
            self.world.voters().iter().all(|voter| *voter == nodes[0] || self.is_intact(*voter));
        if self.is_careful && (nodes.len() > 1 || !others_are_intact) {
            return;
        }

        for node in nodes {
            self.world.crash(*node);
            if let Some(index) = self.mounted.remove(node) {
                self.world.directories[index].is_destroyed |= loss == Loss::Destroyed;
            }
            self.start(*node);
        }
    }

    /// Restarts a node with any of its directories that still exist.
    fn put_back(&mut self, node: NodeId) {
        let directories = self.world.directories.iter().enumerate();
        let existing = directories.filter(|(_, directory)| directory.node == node && !directory.is_destroyed);
        let indexes: Vec<usize> = existing.map(|(index, _)| index).collect();
        if indexes.len() < 2 {
            return;
        }

        self.world.crash(node);
        self.mounted.insert(node, self.world.pick(&indexes));
        self.start(node);
    }

    fn change_membership(&mut self, node: NodeId) {
        let voters = self.world.voters();
        if !voters.contains(&node) {
            self.submit_to_leader(Command::ChangeMembership(vec![add(node)]));
        } else if voters.len() > 3 {
            self.submit_to_leader(Command::ChangeMembership(vec![Change::Remove { id: node }]));
        }
    }

    fn leader(&self) -> Option<NodeId> {
        let mut processes = self.world.processes.iter();
        processes.find(|(_, process)| process.standing() == Standing::Leading).map(|(node, _)| *node)
    }

    fn submit_to_leader(&mut self, command: Command) {
        let Some(leader) = self.leader() else { return };
        self.commands += 1;
        self.world.step(leader, Input::Submit { tag: Tag(self.commands), command });
    }

    fn is_intact(&self, node: NodeId) -> bool {
        let Some(index) = self.world.latest(node) else { return false };
        let directory = &self.world.directories[index];
        !directory.is_destroyed && directory.is_complete()
    }

    /// Whether each voter has a leader and all committed entries.
    fn all_serve(&self) -> bool {
        let end = self.world.log.len() as u64;
        let serves = |node: &NodeId| {
            let Some(process) = self.world.processes.get(node) else { return false };
            let status = process.raft.status();
            !process.raft.is_rejoining() && status.leader.is_some() && status.committed.0 >= end
        };
        end > 0 && self.world.voters().iter().all(serves)
    }

    /// Whether the intact directories are a quorum in each membership that one of them has, committed or not.
    fn has_intact_quorum(&self) -> bool {
        let intact: Vec<NodeId> =
            self.world.voters().into_iter().filter(|node| self.is_intact(*node)).collect();
        let sees_quorum = |node: &NodeId| {
            let directory = &self.world.directories[self.world.latest(*node).unwrap()];
            directory.recovered().members().voters().has_quorum(|voter| intact.contains(&voter))
        };
        intact.len() * 2 > self.world.voters().len() && intact.iter().all(sees_quorum)
    }

    /// Follows the advice of an initial member that lists all nodes, after the cluster has shrunk again.
    fn correct_list(&mut self, node: NodeId) {
        let Some(process) = self.world.processes.get(&node) else { return };
        let reason = process.admission.rejoin.why_waiting().unwrap_or_default();
        if self.world.founders.contains(&node) && reason.contains("correct the list") {
            self.world.crash(node);
            self.mounted.remove(&node);
        }
    }

    /// Ends all faults, and restarts each node with its latest directory.
    fn expect_recovery(&mut self) {
        self.world.note("the faults end");
        self.repair_network();
        for node in self.nodes.clone() {
            self.world.crash(node);
        }

        // Directories that are lost before the first election can keep the cluster from ever starting.
        let has_lost = self.nodes.iter().any(|node| self.world.directories_of(*node).count() > 1);
        let may_recover = if self.world.has_had_leader { self.has_intact_quorum() } else { !has_lost };
        if self.world.is_over() || !may_recover {
            return;
        }

        self.mounted =
            self.nodes.iter().filter_map(|node| Some((*node, self.world.latest(*node)?))).collect();
        self.forbidding = 0;
        self.run_until("the recovery", |operator| {
            for node in operator.nodes.clone() {
                operator.correct_list(node);
                operator.start(node);
            }
            operator.all_serve()
        });
        self.world.marks.insert(Mark::Recovered);
    }
}

fn add(node: NodeId) -> Change {
    Change::AddVoter { id: node, address: "address".into() }
}
