//! The rules of the example `discovery`, under the simulator's random partitions, crashes and message loss.

use std::time::Duration;

use quorate_gossip as gossip;
use quorate_machine::Either::{First, Second};
use quorate_machine::NodeId;
use quorate_raft::{self as raft, Builder};
use quorate_sim::{
    Answers, App, Bounds, ConfigOf, Invariant, NodeSet, Plan, Rng, Subject, Tag, View, generate, invariant,
};
use quorate_sim::{depth, sweep};

use crate::discovery::map::Operation;
use crate::discovery::recipe::{Command, Event, Node};
use crate::discovery_rules::{Process, TICK, join, resolve};

/// Clients remove these nodes, so a cluster of three can shrink to one.
const REMOVABLE: [NodeId; 2] = [NodeId(1), NodeId(2)];

impl App<Node> for Process {
    type Op = ();

    fn on_start(&mut self, answers: &mut Answers<'_, Command, ()>) {
        *self = Self::new(answers.node(), &answers.node().to_string());
        answers.submit(join());
        // No disk is lost here, so a repeated command is rejected. A crash may have interrupted the first.
        if answers.node() == NodeId(1) {
            answers.submit(Second(raft::Command::NewCluster));
        }
        answers.later(TICK, 0);
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, ()>) {
        if let Some(command) = self.observe(event) {
            answers.submit(command);
        }

        // An `App` cannot stop its node. This at least ends the leader's broadcasts.
        if self.discovery.may_exit && matches!(event, First(gossip::Event::Told { .. })) {
            answers.submit(First(gossip::Command::Leave));
        }
    }

    fn on_timer(&mut self, _: u64, answers: &mut Answers<'_, Command, ()>) {
        for command in self.tick() {
            answers.submit(command);
        }
        answers.later(TICK, 0);
    }
}

struct Cluster;

impl Subject for Cluster {
    type Machine = Node;
    type App = Process;

    /// The log is short, so that nodes take snapshots.
    fn config(&self, id: NodeId, _: &Plan, _: &Process) -> ConfigOf<Self> {
        let raft =
            Builder::new(id, [(NodeId(1), "")]).unwrap().configure(|config| config.log_bytes_max = 4_000);
        (gossip::Config::new(id, id.to_string()), raft)
    }

    fn app(&self, id: NodeId, _: &Plan) -> Process {
        Process::new(id, &id.to_string())
    }

    fn command(&self, number: u64, rng: &mut Rng) -> Command {
        let operation = match rng.below(20) {
            0 => Operation::Remove { id: REMOVABLE[0] },
            1 => Operation::Remove { id: REMOVABLE[1] },
            key => Operation::Put { key: key.to_string(), value: number.to_string() },
        };
        Second(operation.propose().unwrap())
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag(gossip::Event::tag, raft::Event::tag)
    }

    fn resolve(&self, event: &Event) -> Option<(NodeId, NodeId)> {
        resolve(event)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![invariant("a node that may exit is no voter", |view, _| check_exits(view))]
    }

    /// By default only a majority is healed, which may lack the first node.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    /// The removed nodes may exit. All others are voters, and have the same map.
    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let map = &view.node(NodeId(3)).unwrap().app().map;
        let voters: Vec<_> = view.core().iter().filter(|id| !map.removed.contains(id)).collect();
        for node in view.nodes() {
            let id = node.id();
            if node.app().discovery.may_exit != map.removed.contains(&id) {
                return Err(format!("the removed nodes are {:?}, but {id} disagrees", map.removed));
            }
            if map.removed.contains(&id) {
                continue;
            }

            let members = node.machine().ok_or("a node is down")?.second().members();
            if members.are_changing() || members.target() != voters || node.app().map.values != map.values {
                return Err(format!("{id} has {members:?} and {:?}", node.app().map.values));
            }
        }
        Ok(())
    }
}

/// A leader with the highest term on any disk has every committed membership.
fn check_exits(view: &View<'_, Cluster>) -> Result<(), String> {
    let highest_term = view.nodes().iter().map(|node| node.image().1.term).max();
    for raft in view.nodes().iter().filter_map(|node| node.machine()).map(Node::second) {
        if raft.status().role != raft::Role::Leader || Some(raft.status().term) != highest_term {
            continue;
        }

        for id in raft.members().voters().ids() {
            if view.node(*id).unwrap().app().discovery.may_exit {
                return Err(format!("{id} is in {:?}", raft.members()));
            }
        }
    }
    Ok(())
}

#[test]
fn the_voters_become_the_nodes_that_are_not_removed() {
    // Gossip is slower than Raft, so both phases are longer than by default.
    let bounds = Bounds {
        nodes: 3..=5,
        safety: Duration::from_secs(10),
        liveness: Duration::from_secs(60),
        disks_lost_max: 0,
        ..Bounds::default()
    };
    let seeds = if depth::is_full() { 100 } else { 5 };
    if let Err(failure) = sweep(&Cluster, 0..seeds, |seed| generate::mix(seed, &bounds)) {
        panic!("{failure}");
    }
}
